package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

const (
	// partPrefix begins the name of a file that is being written. Such files are in the root.
	partPrefix = ".dsctl-part-"
	// abandonedAfter is the time without a write after which such a file has no writer.
	abandonedAfter = 12 * time.Hour
)

// directory keeps each object in a file.
type directory struct {
	root     string
	prepared atomic.Bool
}

// NewDirectory returns the store in a directory, which the first write creates if necessary.
func NewDirectory(root string) Store { return &directory{root: filepath.Clean(root)} }

// FindDirectory returns the path of a store that is a directory, and otherwise "".
func FindDirectory(s Store) string {
	d, isDirectory := s.(*directory)
	if !isDirectory {
		return ""
	}
	return d.root
}

func (d *directory) String() string { return d.root }

func (d *directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

func (d *directory) Create(ctx context.Context, name string, body Body) error {
	return d.write(ctx, name, body, func(from, to string) error {
		err := os.Link(from, to)
		if errors.Is(err, syscall.EPERM) || errors.Is(err, errors.ErrUnsupported) {
			return renameExclusive(from, to)
		}
		return err
	})
}

func (d *directory) Put(ctx context.Context, name string, body Body) error {
	return d.write(ctx, name, body, os.Rename)
}

// write syncs a temporary file, to which publish then gives its name.
func (d *directory) write(ctx context.Context, name string, body Body, publish func(from, to string) error) error {
	if err := cmp.Or(ctx.Err(), CheckName(name)); err != nil {
		return err
	}
	if err := d.prepare(); err != nil {
		return classify(err)
	}
	f, err := os.CreateTemp(d.root, partPrefix+"*")
	if err != nil {
		return classify(err)
	}
	defer os.Remove(f.Name())
	hostfs.InheritOwner(d.root, f.Name())
	_, err = io.CopyN(f, io.NewSectionReader(body, 0, body.Size()), body.Size())
	target := d.path(name)
	if err = cmp.Or(err, f.Sync(), f.Close(), d.makeDir(filepath.Dir(target))); err != nil {
		return classify(err)
	}
	if err = publish(f.Name(), target); errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%s: %w", target, ErrExists)
	} else if err != nil {
		return classify(err)
	}
	// An existing object is synced too: its writer may have crashed before this step.
	return cmp.Or(classify(hostfs.SyncDir(hostfs.FS, filepath.Dir(target))), err)
}

// prepare creates the root and removes abandoned files, once. A root that disappears later may be on a volume
// that was unmounted, so it is not created again.
func (d *directory) prepare() error {
	if d.prepared.Load() {
		return nil
	}
	if err := d.makeDir(d.root); err != nil {
		return err
	}
	d.prepared.Store(true)
	return forEachEntry(d.root, func(e fs.DirEntry) error {
		if strings.HasPrefix(e.Name(), partPrefix) {
			if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
				_ = os.Remove(d.path(e.Name()))
			}
		}
		return nil
	})
}

// makeDir durably creates a directory and its parents.
func (d *directory) makeDir(dir string) error {
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return err
	}
	if err := d.makeDir(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	hostfs.InheritOwner(d.root, dir)
	return hostfs.SyncDir(hostfs.FS, parent)
}

func (d *directory) Read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if err := cmp.Or(ctx.Err(), CheckName(name)); err != nil {
		return nil, err
	}
	f, err := os.Open(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cmp.Or(d.checkRoot(), fmt.Errorf("%s: %w", d.path(name), ErrNotFound))
	} else if err != nil {
		return nil, classify(err)
	}
	if length == ToEnd {
		length = math.MaxInt64 - offset
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, offset, length), f}, nil
}

// checkRoot fails if the root has disappeared since the first write.
func (d *directory) checkRoot() error {
	if !d.prepared.Load() {
		return nil
	}
	_, err := os.Stat(d.root)
	return classify(err)
}

func (d *directory) List(ctx context.Context, prefix string, visit func(Object) error) error {
	if err := cmp.Or(ctx.Err(), d.checkRoot()); err != nil {
		return err
	}
	dir, _ := path.Split(prefix)
	return forEachEntry(d.path(dir), func(e fs.DirEntry) error {
		name := dir + e.Name()
		if !strings.HasPrefix(name, prefix) || strings.HasPrefix(name, partPrefix) || name == "lost+found" {
			return nil
		} else if e.IsDir() {
			return d.List(ctx, name+"/", visit)
		}
		info, err := os.Stat(d.path(name))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return classify(err)
		}
		return visit(Object{Name: name, Size: info.Size(), Modified: info.ModTime()})
	})
}

// forEachEntry reads a directory in bounded memory. A missing directory is empty.
func forEachEntry(dir string, visit func(fs.DirEntry) error) error {
	f, err := os.Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return classify(err)
	}
	defer f.Close()
	for {
		entries, err := f.ReadDir(1000)
		if err == io.EOF || errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return classify(err)
		}
		for _, e := range entries {
			if err := visit(e); err != nil {
				return err
			}
		}
	}
}

func (d *directory) Delete(ctx context.Context, name string) error {
	if err := cmp.Or(ctx.Err(), CheckName(name)); err != nil {
		return err
	}
	if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return classify(err)
	}
	// Empty directories would slow down every listing. Unlike os.Remove, Rmdir spares a symbolic link.
	for dir := path.Dir(name); dir != "." && syscall.Rmdir(d.path(dir)) == nil; {
		dir = path.Dir(dir)
	}
	return d.checkRoot()
}

// classify adds the cause to an error of the file system. A full or missing volume is transient.
func classify(err error) error {
	switch {
	case err == nil, errors.Is(err, syscall.ENOTDIR), errors.Is(err, ErrNoConditionalWrites):
		return err
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: %w", ErrDenied, err)
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}
