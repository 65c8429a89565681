//go:build !race

package valuelog_test

import (
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// shared is a disk of a fixed size, of which others have a part.
type shared struct {
	*vfs.MemFS
	size   int64
	used   int64 // by files; one of two names counts twice
	others int64
	untold bool        // nobody can tell its size
	before func(int64) // is called before room is allocated: for so many bytes
}

func (d *shared) free() int64 { return max(0, d.size-d.others-d.used) }

// length is that of a file; 0 if there is none.
func (d *shared) length(name string) int64 {
	info, err := d.Stat(name)
	if err != nil {
		return 0
	}
	return info.Size()
}

// Remove is that of vfs.FS.
func (d *shared) Remove(name string) error {
	d.used -= d.length(name)
	return d.MemFS.Remove(name)
}

// Rename is that of vfs.FS.
func (d *shared) Rename(from, to string) error {
	d.used -= d.length(to)
	return d.MemFS.Rename(from, to)
}

// Link is that of vfs.FS.
func (d *shared) Link(from, to string) error {
	err := d.MemFS.Link(from, to)
	if err == nil {
		d.used += d.length(to)
	}
	return err
}

func (d *shared) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if d.untold {
		return vfs.DiskUsage{}, syscall.ENOSYS
	}
	return vfs.DiskUsage{AvailBytes: uint64(d.free()), TotalBytes: uint64(d.size)}, nil
}

// Create makes a file that takes room only as it is written.
func (d *shared) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.used -= d.length(name)
	f, err := d.MemFS.Create(name, category)
	return &sharedFile{f, d}, err
}

// OpenReadWrite is that of vfs.FS.
func (d *shared) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.MemFS.OpenReadWrite(name, category, options...)
	if err != nil {
		return nil, err
	}
	return &sharedFile{f, d}, nil
}

type sharedFile struct {
	vfs.File
	disk *shared
}

// grow fails if the disk has no room for a file of such a length.
func (f *sharedFile) grow(length int64) (by int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if by = max(0, length-info.Size()); by > f.disk.free() {
		err = syscall.ENOSPC
	}
	return by, err
}

// Preallocate only tells whether there is room: a write follows that takes it.
func (f *sharedFile) Preallocate(offset, length int64) error {
	if f.disk.before != nil {
		f.disk.before(length)
	}
	_, err := f.grow(offset + length)
	return err
}

// WriteAt is that of vfs.File.
func (f *sharedFile) WriteAt(p []byte, offset int64) (int, error) {
	by, err := f.grow(offset + int64(len(p)))
	if err != nil {
		return 0, err
	}
	f.disk.used += by
	return f.File.WriteAt(p, offset)
}
