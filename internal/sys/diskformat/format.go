package diskformat

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// Format is a way in which volumes are written.
type Format struct {
	Number  int
	Release string // the first that reads it
}

// Kind is one of the two kinds of volumes.
type Kind struct {
	Of string
	// Formats are those that this program can read, the oldest first. None is ever taken away. A
	// volume that has no file is in the first of them, or empty.
	//
	// A new one is for what an earlier release would misread. Its file has to be on the disk before
	// anything else of it is. embed/stories has a sample of each.
	Formats []Format
}

// The kinds.
var (
	Server = Kind{"server", []Format{{1, "0.1.0"}, {2, "0.2.0"}}} // the latter: its copies have moved once
	Router = Kind{"router", []Format{{2, "0.1.0"}, {3, "0.2.0"}}} // the latter: likewise, or one of three routers
)

// ErrDamaged means that the file can't be understood.
var ErrDamaged = errors.New("its file " + name + " is damaged: delete that file, unless a later release has run here")

const name = "format"

// Newest is the last one that this program reads.
func (k *Kind) Newest() Format { return k.Formats[len(k.Formats)-1] }

// text is what the file says. The checksum tells damage from a format that is not known yet.
func text(of string, f Format) string {
	line := fmt.Sprintf("%s %d %s", of, f.Number, f.Release)
	return fmt.Sprintf("%s %08x\n", line, crc32.ChecksumIEEE([]byte(line)))
}

// Check comes before anything else of a volume is read. An error says what to do, but for
// ErrDamaged and those of the disk.
func (k *Kind) Check(files vfs.FS, dir string) error {
	found, err := read(files, files.PathJoin(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var of string
	var f Format
	_, _ = fmt.Sscan(found, &of, &f.Number, &f.Release) // what is missing shows in the text
	switch {
	case text(of, f) != found:
		return ErrDamaged
	case of != k.Of:
		return fmt.Errorf("it is the volume of a %s: mount that of this %s", of, k.Of)
	case f.Number > k.Newest().Number:
		return fmt.Errorf("it was written by release %s or later: start that", f.Release)
	}
	return nil
}

// Mark has the file of a volume that was opened say its format. On a full disk it does so another
// time.
func (k *Kind) Mark(files vfs.FS, dir string, f Format) error {
	path := files.PathJoin(dir, name)
	found, err := read(files, path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) || found == text(k.Of, f) {
		return err
	}
	err = write(files, path+".new", text(k.Of, f))
	if err == nil {
		err = files.Rename(path+".new", path)
	}
	if hostfs.IsFull(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return hostfs.SyncDir(files, dir)
}

func read(files vfs.FS, path string) (string, error) {
	file, err := files.Open(path)
	if err != nil {
		return "", err
	}
	found, err := io.ReadAll(io.LimitReader(file, 1<<10))
	return string(found), errors.Join(err, file.Close())
}

func write(files vfs.FS, path, text string) error {
	file, err := files.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write([]byte(text))
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
