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

// retryEINTR repeats call for as long as it fails with EINTR. Retrying a sync is safe, because an
// interrupted one has lost nothing.
func retryEINTR(call func() error) error {
	for {
		if err := call(); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

func wrapFile(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

// Create implements vfs.FS.
func (s fileSystem) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return wrapFile(s.FS.Create(name, c))
}

// OpenReadWrite implements vfs.FS.
func (s fileSystem) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return wrapFile(s.FS.OpenReadWrite(name, c, o...))
}

// ReuseForWrite implements vfs.FS.
func (s fileSystem) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return wrapFile(s.FS.ReuseForWrite(old, name, c))
}

// OpenDir implements vfs.FS.
func (s fileSystem) OpenDir(name string) (vfs.File, error) {
	f, err := s.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return directory{f}, nil
}

// Truncater is a file system that can shrink a file, which frees the space immediately.
type Truncater interface {
	Truncate(name string, size int64) error
}

// Truncate shortens a file and syncs it, because some file systems free the space only then.
func (s fileSystem) Truncate(name string, size int64) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = retryEINTR(func() error { return f.Truncate(size) })
	if err == nil {
		err = retryEINTR(f.Sync)
	}
	return errors.Join(err, f.Close())
}

// IsFull reports whether err means that the disk or the quota is full, as opposed to a disk failure.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// errNoSize is returned for a file system that reports zero blocks, which must not be mistaken for a full
// one.
var errNoSize = errors.New("the file system does not report its size")

// GetDiskUsage implements vfs.FS. A tmpfs is no larger than MemoryForFiles, and a disk without inodes is full.
func (s fileSystem) GetDiskUsage(path string) (u vfs.DiskUsage, err error) {
	err = retryEINTR(func() (err error) {
		u, err = s.FS.GetDiskUsage(path)
		return err
	})
	if err == nil && u.TotalBytes == 0 {
		err = errNoSize
	}
	share := uint64(MemoryForFiles(path))
	if err == nil && share > 0 && share < u.TotalBytes {
		u = limitUsage(u, share, readChargedBytes())
	}
	if err == nil && CountInodes(path).IsExhausted() {
		u.AvailBytes, u.UsedBytes = 0, u.TotalBytes
	}
	return u, err
}

// Lock implements vfs.FS. The error is a *fs.PathError unless another process holds the lock.
func (s fileSystem) Lock(name string) (lock io.Closer, err error) {
	err = retryEINTR(func() (err error) {
		lock, err = s.FS.Lock(name)
		return err
	})
	var errno syscall.Errno
	if errors.As(err, new(*fs.PathError)) || !errors.As(err, &errno) || errno == syscall.EAGAIN || errno == syscall.EACCES {
		return lock, err
	}
	return nil, &fs.PathError{Op: "lock", Path: name, Err: fmt.Errorf("%w: the file system must support locks (NFS: run its lock service, or mount it with nolock)", errno)}
}

// Unwrap implements vfs.FS.
func (s fileSystem) Unwrap() vfs.FS { return s.FS }

// file is a writable file that retries interrupted calls.
type file struct{ vfs.File }

func (f file) Preallocate(offset, length int64) error {
	return retryEINTR(func() error { return f.File.Preallocate(offset, length) })
}

func (f file) Sync() error     { return retryEINTR(f.File.Sync) }
func (f file) SyncData() error { return retryEINTR(f.File.SyncData) }

func (f file) SyncTo(length int64) (full bool, err error) {
	err = retryEINTR(func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, err
}

// Close ignores EINTR, because the descriptor is closed regardless.
func (f file) Close() error {
	if err := f.File.Close(); !errors.Is(err, syscall.EINTR) {
		return err
	}
	return nil
}

// directory is a directory opened for syncing.
type directory struct{ vfs.File }

// Sync does nothing if the file system cannot sync directories.
func (f directory) Sync() error {
	_, err := f.sync()
	return err
}

// sync reports whether it took effect. File systems that cannot sync directories return EINVAL.
func (f directory) sync() (synced bool, err error) {
	if err = retryEINTR(f.File.Sync); errors.Is(err, syscall.EINVAL) {
		return false, nil
	}
	return err == nil, err
}
