package spooldisk

import (
	"os"
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/transport/spool"
)

// Disk implements spool.Disk. Set its hooks before its first use.
type Disk struct {
	// The hooks may block. An error from them fails the call.
	BeforeWrite, BeforeRead func() error

	Room     atomic.Int64 // free bytes without the spool
	Borrowed atomic.Int64
	Writes   atomic.Int64
	Corrupts atomic.Bool // reads return a wrong byte
}

// New returns a healthy disk with that many free bytes.
func New(room int64) *Disk {
	succeed := func() error { return nil }
	d := &Disk{BeforeWrite: succeed, BeforeRead: succeed}
	d.Room.Store(room)
	return d
}

// Create implements spool.Disk.
func (d *Disk) Create() (spool.File, error) { return &file{disk: d}, nil }

// MeasureFree implements spool.Disk.
func (d *Disk) MeasureFree() int64 { return d.Room.Load() - d.Borrowed.Load() }

// Borrow implements spool.Disk.
func (d *Disk) Borrow(bytes int64) { d.Borrowed.Add(bytes) }

type file struct {
	disk *Disk
	mu   struct {
		sync.Mutex
		bytes  []byte
		closed bool
	}
}

// access passes a range of the file to use, after it has extended the file that far.
func (f *file) access(offset int64, length int, use func([]byte)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.closed {
		return os.ErrClosed
	}
	end := int(offset) + length
	f.mu.bytes = append(f.mu.bytes, make([]byte, max(0, end-len(f.mu.bytes)))...)
	use(f.mu.bytes[offset:end])
	return nil
}

func (f *file) WriteAt(b []byte, offset int64) (int, error) {
	f.disk.Writes.Add(1)
	if err := f.disk.BeforeWrite(); err != nil {
		return 0, err
	}
	return len(b), f.access(offset, len(b), func(to []byte) { copy(to, b) })
}

func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	if err := f.disk.BeforeRead(); err != nil {
		return 0, err
	}
	return len(b), f.access(offset, len(b), func(from []byte) {
		copy(b, from)
		if f.disk.Corrupts.Load() {
			b[len(b)-1]++
		}
	})
}

func (f *file) PunchHole(offset, length int64) error {
	return f.access(offset, int(length), func(hole []byte) { clear(hole) })
}

func (f *file) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.bytes, f.mu.closed = nil, true
	return nil
}
