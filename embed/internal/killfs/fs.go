package killfs

import (
	"errors"
	"os"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// FS passes through to the host file system until Kill is called. After that, writes appear to succeed but
// are discarded, so a store can be closed without changing its files. Earlier writes remain, synced or not,
// as after kill -9.
//
// No write may be acknowledged after Kill, so close the store's connections first.
type FS struct {
	vfs.FS
	discarded vfs.FS // holds files created after Kill
	killed    atomic.Bool
	broken    atomic.Bool
}

// New returns an FS with no fault injected.
func New() *FS { return &FS{FS: hostfs.FS, discarded: vfs.NewMem()} }

// Kill discards all subsequent writes.
func (f *FS) Kill() { f.killed.Store(true) }

// Break sets whether syncs fail.
func (f *FS) Break(broken bool) { f.broken.Store(broken) }

// Create creates a file, in memory after Kill.
func (f *FS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if f.killed.Load() {
		return f.createDiscarded(name, category)
	}
	return f.wrap(f.FS.Create(name, category))
}

func (f *FS) createDiscarded(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.discarded.MkdirAll(f.discarded.PathDir(name), 0o755); err != nil {
		return nil, err
	}
	return f.discarded.OpenReadWrite(name, category)
}

// Open opens a file for reading, including one that was created after Kill.
func (f *FS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	if f.killed.Load() {
		if file, err := f.discarded.Open(name, options...); err == nil {
			return file, nil
		}
	}
	return f.wrap(f.FS.Open(name, options...))
}

// OpenReadWrite opens a file for reading and writing. A missing file is created, in memory after Kill.
func (f *FS) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	if f.killed.Load() {
		if _, err := f.FS.Stat(name); err != nil {
			return f.createDiscarded(name, category)
		}
	}
	return f.wrap(f.FS.OpenReadWrite(name, category, options...))
}

// OpenDir opens a directory for syncing.
func (f *FS) OpenDir(name string) (vfs.File, error) { return f.wrap(f.FS.OpenDir(name)) }

// ReuseForWrite renames and overwrites a file.
func (f *FS) ReuseForWrite(old, new string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if f.killed.Load() {
		return f.createDiscarded(new, category)
	}
	return f.wrap(f.FS.ReuseForWrite(old, new, category))
}

// Link creates a hard link. It does nothing after Kill.
func (f *FS) Link(old, new string) error {
	return f.unlessKilled(func() error { return f.FS.Link(old, new) })
}

// Remove removes a file. It does nothing after Kill.
func (f *FS) Remove(name string) error {
	return f.unlessKilled(func() error { return f.FS.Remove(name) })
}

// RemoveAll removes a directory tree. It does nothing after Kill.
func (f *FS) RemoveAll(name string) error {
	return f.unlessKilled(func() error { return f.FS.RemoveAll(name) })
}

// Rename renames a file. It does nothing after Kill.
func (f *FS) Rename(old, new string) error {
	return f.unlessKilled(func() error { return f.FS.Rename(old, new) })
}

// MkdirAll creates a directory and its parents. It does nothing after Kill.
func (f *FS) MkdirAll(dir string, perm os.FileMode) error {
	return f.unlessKilled(func() error { return f.FS.MkdirAll(dir, perm) })
}

// Unwrap returns the underlying file system.
func (f *FS) Unwrap() vfs.FS { return f.FS }

func (f *FS) unlessKilled(do func() error) error {
	if f.killed.Load() {
		return nil
	}
	return do()
}

func (f *FS) wrap(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &killableFile{File: file, fs: f}, nil
}

// killableFile is a file whose writes are discarded after Kill.
type killableFile struct {
	vfs.File
	fs *FS
}

func (m *killableFile) Write(p []byte) (int, error) {
	if m.fs.killed.Load() {
		return len(p), nil
	}
	return m.File.Write(p)
}

func (m *killableFile) WriteAt(p []byte, at int64) (int, error) {
	if m.fs.killed.Load() {
		return len(p), nil
	}
	return m.File.WriteAt(p, at)
}

func (m *killableFile) Preallocate(offset, length int64) error {
	if m.fs.killed.Load() {
		return nil
	}
	return m.File.Preallocate(offset, length)
}

var errBroken = errors.New("the disk is broken")

func (m *killableFile) unlessBroken(do func() error) error {
	if m.fs.broken.Load() {
		return errBroken
	}
	return do()
}

// Sync fails while the disk is broken.
func (m *killableFile) Sync() error { return m.unlessBroken(m.File.Sync) }

// SyncData fails while the disk is broken.
func (m *killableFile) SyncData() error { return m.unlessBroken(m.File.SyncData) }

// SyncTo fails while the disk is broken.
func (m *killableFile) SyncTo(length int64) (full bool, err error) {
	err = m.unlessBroken(func() error {
		full, err = m.File.SyncTo(length)
		return err
	})
	return full, err
}

// Fd hides the file descriptor, so that no write can bypass this wrapper.
func (m *killableFile) Fd() uintptr { return vfs.InvalidFd }
