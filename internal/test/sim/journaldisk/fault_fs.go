package journaldisk

import (
	"errors"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// disk is the file system of a volume. It injects faults.
type disk struct {
	crashfs.TwoStepReuse

	mu     sync.Mutex
	faults faults
}

// faults are the injected faults of a disk.
type faults struct {
	syncFails bool // a log sync fails without syncing
	syncLies  bool // a log sync succeeds, but returns an error
	full      bool // writes fail, except for freeBytes more bytes of logs
	freeBytes int
}

var errSync = errors.New("sim: the sync failed")

func newDisk(mem *vfs.MemFS) *disk { return &disk{TwoStepReuse: crashfs.TwoStepReuse{MemFS: mem}} }

func (d *disk) setFaults(f faults) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults = f
}

// reserve returns how many of n bytes can be written to a file, and deducts them from the free space.
func (d *disk) reserve(log bool, n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch f := &d.faults; {
	case !f.full:
		return n
	case !log:
		return 0
	default:
		n = min(n, f.freeBytes)
		f.freeBytes -= n
		return n
	}
}

// sync runs a log sync under the current faults.
func (d *disk) sync(call func() error) error {
	d.mu.Lock()
	f := d.faults
	d.mu.Unlock()
	if f.syncFails {
		return errSync
	}
	err := call()
	if f.syncLies {
		return errSync
	}
	return err
}

func (d *disk) file(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err != nil {
			return nil, err
		}
		return &file{File: f, disk: d, log: crashfs.IsLog(name), probe: d.PathBase(name) == "probe"}, nil
	}
}

// Create implements vfs.FS.
func (d *disk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.file(name)(d.TwoStepReuse.Create(name, c))
}

// OpenReadWrite implements vfs.FS.
func (d *disk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return d.file(name)(d.TwoStepReuse.OpenReadWrite(name, c, o...))
}

// ReuseForWrite implements vfs.FS.
func (d *disk) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.file(name)(d.TwoStepReuse.ReuseForWrite(old, name, c))
}

// file is a file on a disk with faults.
type file struct {
	vfs.File
	disk *disk

	log   bool
	probe bool // the journal writes it only to test for free space, so its content is dropped
}

func (f *file) Write(b []byte) (int, error) {
	fits := f.disk.reserve(f.log, len(b))
	n, err := fits, error(nil)
	if !f.probe {
		n, err = f.File.Write(b[:fits])
	}
	if err == nil && fits < len(b) {
		err = syscall.ENOSPC
	}
	return n, err
}

func (f *file) Sync() error {
	if !f.log {
		return f.File.Sync()
	}
	return f.disk.sync(f.File.Sync)
}

func (f *file) SyncData() error {
	if !f.log {
		return f.File.SyncData()
	}
	return f.disk.sync(f.File.SyncData)
}

func (f *file) SyncTo(length int64) (full bool, _ error) {
	if !f.log {
		return f.File.SyncTo(length)
	}
	return full, f.disk.sync(func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
}
