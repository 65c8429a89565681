package journal

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// fence is a fail-stop file system for one opening of the volume. The first mutating call that fails raises
// the fence: that call never returns, nor does any later mutation or file read. This keeps Pebble from
// retrying, which it does immediately and forever (also after reading corrupt data), from panicking, from
// mistaking a later successful sync for the failed one, and from touching files that the next opening
// reads. The blocked goroutines keep their resources (see maxAbandoned) unless the journal is dismantled.
type fence struct {
	vfs.FS
	failed     func(error)   // called once
	up         atomic.Bool   // lock-free copy of mu.up, for reads
	dismantled chan struct{} // closed by Dismantle; blocked calls then return an error

	mu struct {
		sync.Mutex
		up       bool
		inFlight int           // calls in progress
		idle     chan struct{} // closed once the fence is up and no call is in progress
	}
}

func newFence(fs vfs.FS, failed func(error)) *fence {
	f := &fence{FS: fs, failed: failed, dismantled: make(chan struct{})}
	f.mu.idle = make(chan struct{})
	return f
}

// raise blocks all further calls.
func (f *fence) raise() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.up {
		return
	}
	f.mu.up = true
	f.up.Store(true)
	f.signalIdleLocked()
}

// idle returns a channel that is closed once the fence is up and the last admitted call has returned.
func (f *fence) idle() <-chan struct{} { return f.mu.idle }

func (f *fence) signalIdleLocked() {
	if f.mu.up && f.mu.inFlight == 0 {
		close(f.mu.idle)
	}
}

// mutate runs a call that changes the disk, and raises the fence if it fails. It returns an error only
// after the journal is dismantled.
func (f *fence) mutate(op, name string, call func() error) error {
	f.mu.Lock()
	if f.mu.up {
		f.mu.Unlock()
		return f.blockUntilDismantled()
	}
	f.mu.inFlight++
	f.mu.Unlock()
	err := call()
	f.mu.Lock()
	first := err != nil && !f.mu.up
	f.mu.up = f.mu.up || err != nil
	up := f.mu.up
	f.up.Store(up)
	f.mu.inFlight--
	f.signalIdleLocked()
	f.mu.Unlock()
	if first {
		f.failed(fmt.Errorf("%s of %s: %w", op, name, err))
	}
	if up {
		return f.blockUntilDismantled()
	}
	return nil
}

// mutateBestEffort runs a call whose failure is harmless and does not raise the fence.
func (f *fence) mutateBestEffort(op, name string, call func() error) (err error) {
	held := f.mutate(op, name, func() error { err = call(); return nil })
	return cmp.Or(held, err)
}

// blockUntilDismantled blocks a Pebble goroutine until the journal is dismantled, which may be never.
func (f *fence) blockUntilDismantled() error {
	<-f.dismantled
	return errDismantled
}

// holdReads blocks the caller if the fence is up.
func (f *fence) holdReads() error {
	if f.up.Load() {
		return f.blockUntilDismantled()
	}
	return nil
}

func (f *fence) openFile(op, name string, c vfs.DiskWriteCategory, open func() (vfs.File, error)) (file vfs.File, err error) {
	err = f.mutate(op, name, func() (err error) {
		file, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return &fencedFile{File: file, fence: f, name: name, isCompaction: c == compactionWrites}, nil
}

// Create implements vfs.FS.
func (f *fence) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return f.openFile("creation", name, c, func() (vfs.File, error) { return f.FS.Create(name, c) })
}

// Open implements vfs.FS.
func (f *fence) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, o...)
	if err != nil {
		return nil, err
	}
	return &fencedFile{File: file, fence: f, name: name}, nil
}

// OpenReadWrite implements vfs.FS.
func (f *fence) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return f.openFile("opening", name, c, func() (vfs.File, error) { return f.FS.OpenReadWrite(name, c, o...) })
}

// ReuseForWrite implements vfs.FS.
func (f *fence) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return f.openFile("reuse", name, c, func() (vfs.File, error) { return f.FS.ReuseForWrite(old, name, c) })
}

// OpenDir implements vfs.FS. Directories are opened to be synced, so they are fenced too.
func (f *fence) OpenDir(name string) (vfs.File, error) {
	file, err := f.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &fencedFile{File: file, fence: f, name: name}, nil
}

// Rename implements vfs.FS.
func (f *fence) Rename(old, name string) error {
	return f.mutate("renaming", name, func() error { return f.FS.Rename(old, name) })
}

// Link implements vfs.FS.
func (f *fence) Link(old, name string) error {
	return f.mutateBestEffort("linking", name, func() error { return f.FS.Link(old, name) })
}

// Remove implements vfs.FS.
func (f *fence) Remove(name string) error {
	return f.mutateBestEffort("removal", name, func() error { return f.FS.Remove(name) })
}

// RemoveAll implements vfs.FS.
func (f *fence) RemoveAll(name string) error {
	return f.mutateBestEffort("removal", name, func() error { return f.FS.RemoveAll(name) })
}

// MkdirAll implements vfs.FS.
func (f *fence) MkdirAll(dir string, perm os.FileMode) error {
	return f.mutateBestEffort("making", dir, func() error { return f.FS.MkdirAll(dir, perm) })
}

// Lock does nothing: the journal holds the volume's lock across all openings.
func (f *fence) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// Unwrap implements vfs.FS.
func (f *fence) Unwrap() vfs.FS { return f.FS }

// fencedFile is a file whose I/O goes through the fence.
type fencedFile struct {
	vfs.File
	fence *fence
	name  string

	isCompaction bool
}

// compactionWrites is the category that Pebble gives to a compaction's output files.
const compactionWrites vfs.DiskWriteCategory = "pebble-compaction"

// mutate runs a call that changes the file. A full disk during a compaction does not raise the fence:
// Pebble removes the partial output and retries (see compactions.Scheduler.Backoff).
func (f *fencedFile) mutate(op string, call func() error) error {
	var full error
	err := f.fence.mutate(op, f.name, func() error {
		err := call()
		if f.isCompaction && hostfs.IsFull(err) {
			full, err = err, nil
		}
		return err
	})
	return cmp.Or(err, full)
}

func (f *fencedFile) Read(b []byte) (int, error) {
	if err := f.fence.holdReads(); err != nil {
		return 0, err
	}
	return f.File.Read(b)
}

func (f *fencedFile) ReadAt(b []byte, at int64) (int, error) {
	if err := f.fence.holdReads(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(b, at)
}

func (f *fencedFile) Write(b []byte) (n int, _ error) {
	err := f.mutate("write", func() (err error) {
		n, err = f.File.Write(b)
		return err
	})
	return n, err
}

func (f *fencedFile) WriteAt(b []byte, at int64) (n int, _ error) {
	err := f.mutate("write", func() (err error) {
		n, err = f.File.WriteAt(b, at)
		return err
	})
	return n, err
}

// Preallocate ignores errors, since preallocation is only an optimization.
func (f *fencedFile) Preallocate(offset, length int64) error {
	_ = f.fence.mutateBestEffort("preallocation", f.name, func() error { return f.File.Preallocate(offset, length) })
	return nil
}

func (f *fencedFile) Sync() error {
	return f.mutate("sync", f.File.Sync)
}

func (f *fencedFile) SyncData() error {
	return f.mutate("sync", f.File.SyncData)
}

func (f *fencedFile) SyncTo(length int64) (full bool, _ error) {
	err := f.mutate("sync", func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, err
}
