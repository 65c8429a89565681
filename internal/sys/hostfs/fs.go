package hostfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// FS is the host's file system.
var FS vfs.FS = fileSystem{vfs.Default}

type fileSystem struct{ vfs.FS }

// finish makes a call again for as long as signals interrupt it. An interrupted sync has saved
// nothing for certain, and lost nothing either.
func finish(call func() error) error {
	for {
		if err := call(); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

func opened(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

// Create is that of vfs.FS.
func (s fileSystem) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return opened(s.FS.Create(name, c))
}

// OpenReadWrite is that of vfs.FS.
func (s fileSystem) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return opened(s.FS.OpenReadWrite(name, c, o...))
}

// ReuseForWrite is that of vfs.FS.
func (s fileSystem) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return opened(s.FS.ReuseForWrite(old, name, c))
}

// OpenDir is that of vfs.FS.
func (s fileSystem) OpenDir(name string) (vfs.File, error) {
	f, err := s.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return folder{f}, nil
}

// Truncate makes a file shorter, and frees its room at once: some file systems keep it until a sync.
func (s fileSystem) Truncate(name string, size int64) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = finish(func() error { return f.Truncate(size) })
	if err == nil {
		err = finish(f.Sync)
	}
	return errors.Join(err, f.Close())
}

// IsFull tells that an error goes away once there is room on the disk. Any other is one of a disk that fails.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// errNoSize: some file systems have no blocks to count. That does not make them full.
var errNoSize = errors.New("the file system does not tell its size")

// GetDiskUsage is that of vfs.FS.
func (s fileSystem) GetDiskUsage(path string) (u vfs.DiskUsage, err error) {
	err = finish(func() (err error) {
		u, err = s.FS.GetDiskUsage(path)
		return err
	})
	if err == nil && u.TotalBytes == 0 {
		err = errNoSize
	}
	return u, err
}

// Lock is that of vfs.FS. The error has the path unless somebody else holds the lock.
func (s fileSystem) Lock(name string) (lock io.Closer, err error) {
	err = finish(func() (err error) {
		lock, err = s.FS.Lock(name)
		return err
	})
	var errno syscall.Errno
	if errors.As(err, new(*fs.PathError)) || !errors.As(err, &errno) || errno == syscall.EAGAIN || errno == syscall.EACCES {
		return lock, err
	}
	return nil, &fs.PathError{Op: "lock", Path: name, Err: fmt.Errorf("%w: the file system must have locks (NFS: run its lock service, or mount it with nolock)", errno)}
}

// Unwrap is that of vfs.FS.
func (s fileSystem) Unwrap() vfs.FS { return s.FS }

// file is one that is written.
type file struct{ vfs.File }

func (f file) Preallocate(offset, length int64) error {
	return finish(func() error { return f.File.Preallocate(offset, length) })
}

func (f file) Sync() error     { return finish(f.File.Sync) }
func (f file) SyncData() error { return finish(f.File.SyncData) }

func (f file) SyncTo(length int64) (full bool, err error) {
	err = finish(func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, err
}

// Close closes the file even if it is interrupted.
func (f file) Close() error {
	if err := f.File.Close(); !errors.Is(err, syscall.EINTR) {
		return err
	}
	return nil
}

// folder is one that is opened to be synced.
type folder struct{ vfs.File }

// Sync does nothing where folders can't be synced.
func (f folder) Sync() error {
	_, err := f.sync()
	return err
}

// sync tells whether it had an effect. Where folders can't be synced the system says EINVAL.
func (f folder) sync() (kept bool, err error) {
	if err = finish(f.File.Sync); errors.Is(err, syscall.EINVAL) {
		return false, nil
	}
	return err == nil, err
}
