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
	lineEnds    = "\r\n"
	maxFileSize = 4 << 10 // bytes
	// minSharedLength is the minimum length of a shared secret, in bytes. An eavesdropper could brute-force
	// a shorter one from the authentication handshake.
	minSharedLength = 16
)

// composeAdvice names the lines that older Compose files lack.
const composeAdvice = "in a Compose file, add the line \"- secret:/secret\" to the volumes of the router and of each server, and \"secret:\" to the top-level volumes"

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
		return "", fmt.Errorf("%w; use a file that this user (uid %d) can read", err, os.Getuid())
	}
	defer file.Close()
	b, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	switch {
	case err != nil:
		return "", err
	case len(b) > maxFileSize:
		return "", fmt.Errorf("%s is longer than %d bytes", path, maxFileSize)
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

// Shared reads the secret shared by a router and its servers. It returns nil for an empty path. The error
// wraps fs.ErrNotExist if the file is missing.
func Shared(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	content, err := readContent(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the secret file %s does not exist yet: the router creates it when it first starts; on another host, copy it from the router; %s: %w", path, composeAdvice, fs.ErrNotExist)
	}
	content, _ = cutPassword(content)
	text := decode(content, minSharedLength)
	if err == nil && len(text) < minSharedLength {
		err = fmt.Errorf("%s is shorter than %d bytes: generate one with openssl rand -hex 32", path, minSharedLength)
	}
	return []byte(text), err
}

// Password returns the client password from the shared secret's file, or "". It ignores read errors, which
// Shared reports.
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

// LoadOrCreate is like Shared, but generates the file if it is missing.
func LoadOrCreate(path string) ([]byte, error) {
	text, err := Shared(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return text, err
	}
	if err := create(path); err != nil {
		return nil, fmt.Errorf("cannot create the secret file: %w; use a directory that this user (uid %d) can write to; %s", err, os.Getuid(), composeAdvice)
	}
	return Shared(path)
}

// create writes a new random secret, unless the file exists by then. The write is atomic, because servers
// may read the file at any time.
func create(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	random := make([]byte, 32)
	rand.Read(random) // never fails
	return writeAtomically(path, hex.EncodeToString(random)+"\n", func(made, path string) error {
		// Unlike a rename, a link does not replace a file that another process created first.
		err := os.Link(made, path)
		if err == nil || errors.Is(err, fs.ErrExist) {
			return nil
		}
		return os.Rename(made, path) // the file system has no hard links
	})
}

// Replace atomically replaces a file with one that only this user can read. If path is a symbolic link, its
// target is replaced.
func Replace(path, text string) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return writeAtomically(path, text, os.Rename)
}

// writeAtomically writes and syncs a temporary file next to path, and calls place to move it there.
func writeAtomically(path, text string, place func(made, path string) error) error {
	file, err := os.CreateTemp(filepath.Dir(path), ".new-") // mode 0600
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
		_ = dir.Sync() // some file systems cannot sync a directory
		dir.Close()
	}
	return nil
}
