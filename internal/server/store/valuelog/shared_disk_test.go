//go:build !race

package valuelog_test

import (
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// sharedDisk is an in-memory disk of fixed size, part of which other processes use.
type sharedDisk struct {
	*vfs.MemFS
	size        int64
	used        int64 // bytes in files; a hard link counts again
	others      int64
	unknownSize bool        // GetDiskUsage fails
	before      func(int64) // called with the length before each preallocation
}

func (d *sharedDisk) free() int64 { return max(0, d.size-d.others-d.used) }

// length returns a file's size, or 0 if it does not exist.
func (d *sharedDisk) length(name string) int64 {
	info, err := d.Stat(name)
	if err != nil {
		return 0
	}
	return info.Size()
}

// Remove implements vfs.FS.
func (d *sharedDisk) Remove(name string) error {
	d.used -= d.length(name)
	return d.MemFS.Remove(name)
}

// Rename implements vfs.FS.
func (d *sharedDisk) Rename(from, to string) error {
	d.used -= d.length(to)
	return d.MemFS.Rename(from, to)
}

// Truncate implements hostfs.Truncater.
func (d *sharedDisk) Truncate(name string, size int64) error {
	d.used -= d.length(name) - size
	return truncateFile(d.MemFS, name, size)
}

// truncateFile durably shortens a file. A MemFS cannot do that, so the name gets a new file. Open handles keep the old
// content, which suffices for a file that is only read.
func truncateFile(mem *vfs.MemFS, name string, size int64) error {
	return crashfs.Replace(mem, mem.PathDir(name), name, crashfs.Content(mem, name)[:size])
}

// Link implements vfs.FS.
func (d *sharedDisk) Link(from, to string) error {
	err := d.MemFS.Link(from, to)
	if err == nil {
		d.used += d.length(to)
	}
	return err
}

func (d *sharedDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if d.unknownSize {
		return vfs.DiskUsage{}, syscall.ENOSYS
	}
	return vfs.DiskUsage{AvailBytes: uint64(d.free()), TotalBytes: uint64(d.size)}, nil
}

// Create creates a file that uses space only as it is written.
func (d *sharedDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.used -= d.length(name)
	f, err := d.MemFS.Create(name, category)
	return &sharedFile{f, d}, err
}

// OpenReadWrite implements vfs.FS.
func (d *sharedDisk) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.MemFS.OpenReadWrite(name, category, options...)
	if err != nil {
		return nil, err
	}
	return &sharedFile{f, d}, nil
}

type sharedFile struct {
	vfs.File
	disk *sharedDisk
}

// grow returns the space needed to extend the file to length, and ENOSPC if that is not available.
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

// Preallocate only checks for space. The write that follows accounts for it.
func (f *sharedFile) Preallocate(offset, length int64) error {
	if f.disk.before != nil {
		f.disk.before(length)
	}
	_, err := f.grow(offset + length)
	return err
}

// WriteAt implements vfs.File.
func (f *sharedFile) WriteAt(p []byte, offset int64) (int, error) {
	by, err := f.grow(offset + int64(len(p)))
	if err != nil {
		return 0, err
	}
	f.disk.used += by
	return f.File.WriteAt(p, offset)
}
