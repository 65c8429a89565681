package secret

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	lineEnds = "\r\n"
	longest  = 4 << 10 // bytes of a file
	// shortest is for what proves that others know it too, in bytes: who sees a proof can try out
	// short ones.
	shortest = 16
)

// inCompose names the lines that a Compose file of before lacks.
const inCompose = "in a Compose file add the line \"- secret:/secret\" to the volumes of the router and of each server, and \"secret:\" to those of the file"

// Read returns the password or secret that a file holds. An empty file is an error: without a password the
// store would be open.
//
// One line of plain text may have any form in which editors save it: with a byte order mark, in UTF-16, with
// any line endings and empty lines. Any other content counts byte for byte, without the final line ending.
func Read(path string) (string, error) {
	content, err := readContent(path)
	if err != nil {
		return "", err
	}
	return decode(content, 1), nil
}

// readContent returns the bytes of a file that is neither empty nor too long.
func readContent(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("%w; give a file that this user (uid %d) may read", err, os.Getuid())
	}
	defer file.Close()
	b, err := io.ReadAll(io.LimitReader(file, longest+1))
	switch {
	case err != nil:
		return "", err
	case len(b) > longest:
		return "", fmt.Errorf("%s is longer than %d bytes", path, longest)
	case strings.TrimRight(string(b), lineEnds) == "":
		return "", fmt.Errorf("%s is empty", path)
	}
	return string(b), nil
}

// decode returns the only line of content, if it is plain text of at least minLength bytes. Otherwise it
// returns the content as release 0.1.0 reads it.
func decode(content string, minLength int) string {
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), content)
	lines := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(lineEnds, r) })
	lines = slices.DeleteFunc(lines, func(l string) bool { return strings.TrimSpace(l) == "" })
	if err == nil && len(lines) == 1 && len(lines[0]) >= minLength && Check(lines[0]) == nil {
		return lines[0]
	}
	return strings.TrimRight(content, lineEnds)
}

// Shared reads the secret that a router and its servers share. Without a path it is empty. The
// error is fs.ErrNotExist if there is no such file.
func Shared(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	content, err := readContent(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the secret %s is not there (yet): a router makes it at its first start; on another host, copy the router's; %s: %w", path, inCompose, fs.ErrNotExist)
	}
	content, _ = cutPassword(content)
	text := decode(content, shortest)
	if err == nil && len(text) < shortest {
		err = fmt.Errorf("%s is shorter than %d bytes: make one with openssl rand -hex 32", path, shortest)
	}
	return []byte(text), err
}

// Password returns the password for clients from the file of the shared secret, or "". Shared reports a file
// that can't be read.
func Password(path string) string {
	content, _ := readContent(path)
	_, password := cutPassword(content)
	return password
}

// cutPassword separates the line "requirepass PASSWORD", which may follow a shared secret. With it one Swarm
// secret carries both, so that applying the stack file again neither adds nor removes a password.
func cutPassword(content string) (shared, password string) {
	shared, password, found := strings.Cut(content, "\nrequirepass ")
	if password = strings.TrimSpace(password); !found || password == "" {
		return content, ""
	}
	return shared, password
}

// Make is Shared, and makes the file if it is not there.
func Make(path string) ([]byte, error) {
	text, err := Shared(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return text, err
	}
	if err := create(path); err != nil {
		return nil, fmt.Errorf("the secret can't be made: %w; give a file in a folder that this user (uid %d) may write; %s", err, os.Getuid(), inCompose)
	}
	return Shared(path)
}

// create writes a new secret, unless there is one by then. It is there whole or not at all: servers
// may look for it at any time.
func create(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	random := make([]byte, 32)
	rand.Read(random) // never fails
	return writeWhole(path, hex.EncodeToString(random)+"\n", func(made, path string) error {
		// A link replaces nothing, unlike a renaming: another program may have been quicker.
		err := os.Link(made, path)
		if err == nil || errors.Is(err, fs.ErrExist) {
			return nil
		}
		return os.Rename(made, path) // a file system without links
	})
}

// Replace puts a file that only this user may read in the place of an older one. It is there whole or not at
// all. A symbolic link stays, and its target is replaced.
func Replace(path, text string) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return writeWhole(path, text, os.Rename)
}

// writeWhole makes a file beside the path, and has it placed there once it is on the disk.
func writeWhole(path, text string, place func(made, path string) error) error {
	file, err := os.CreateTemp(filepath.Dir(path), ".new-") // which only this user may read
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	_, err = file.WriteString(text)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := place(file.Name(), path); err != nil {
		return err
	}
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_ = dir.Sync() // some file systems can't sync a folder
		dir.Close()
	}
	return nil
}
