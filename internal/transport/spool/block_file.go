package spool

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxBytes = 1 << 30
	// freeShare is the fraction of the disk's free space that the file may take.
	freeShare = 4
	// A queue leaves 1/leftShare of its own size to the others, so that long queues do not shut out short ones.
	leftShare = 8
	// patience is how long a released block awaits its reuse, a failed disk its next write, and a call the disk's answer.
	patience = time.Second
)

// blockFile allocates the blocks of the spool's file, which exists only while any is in use. Only the Spool's goroutine
// allocates, writes and frees.
type blockFile struct {
	disk       Disk
	blockBytes int64
	size       atomic.Int64              // bytes of the blocks that are in use or released
	limit      atomic.Int64              // bytes that may be in use, as of measuredAt
	busySince  atomic.Pointer[time.Time] // nil unless the goroutine awaits the disk

	holes                []int64 // offsets of the blocks that take no space
	room                 int64   // bytes that data could take without the file
	measuredAt, failedAt time.Time

	mu struct {
		sync.Mutex
		file     File
		released []releasedBlock // oldest first
	}
}

// releasedBlock is unused, and still takes space. Its reuse is cheaper than a hole, for which older kernels first write
// the block back.
type releasedBlock struct {
	offset int64
	since  time.Time
}

// watchDisk marks the start of calls that may block. Its result marks their end.
func (f *blockFile) watchDisk() (end func()) {
	f.busySince.Store(new(time.Now()))
	return func() { f.busySince.Store(nil) }
}

func (f *blockFile) isFrozen() bool {
	since := f.busySince.Load()
	return since != nil && time.Since(*since) >= patience
}

func (f *blockFile) hasJustFailed() bool { return time.Since(f.failedAt) < patience }

// measureRoom returns a recent value of room, and keeps limit as recent.
func (f *blockFile) measureRoom() int64 {
	if f.disk != nil && time.Since(f.measuredAt) >= Tick {
		defer f.watchDisk()()
		f.room = f.disk.MeasureFree() + f.size.Load()
		f.limit.Store(min(maxBytes, f.room/freeShare))
		f.measuredAt = time.Now()
	}
	return f.room
}

// isInTheWay reports whether the file takes most of the space that is left for data. It is false for a disk that would
// be full anyway.
func (f *blockFile) isInTheWay() bool {
	size := f.size.Load()
	return size > 0 && f.measureRoom() > 0 && size > f.room/3*2
}

func (f *blockFile) resize(bytes int64) {
	f.size.Add(bytes)
	f.disk.Borrow(bytes)
}

func (f *blockFile) usedLocked() int64 { return f.size.Load() - int64(len(f.mu.released))*f.blockBytes }

// allocate returns the offset of a block for a queue that has this many.
func (f *blockFile) allocate(owned int) (offset int64, allocated bool) {
	f.measureRoom()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.usedLocked()+int64(1+owned/leftShare)*f.blockBytes > f.limit.Load() {
		return 0, false
	}
	if n := len(f.mu.released); n > 0 {
		offset = f.mu.released[n-1].offset
		f.mu.released = f.mu.released[:n-1]
		return offset, true
	}
	offset = f.size.Load()
	if n := len(f.holes); n > 0 {
		offset = f.holes[n-1]
		f.holes = f.holes[:n-1]
	}
	f.resize(f.blockBytes)
	return offset, true
}

func (f *blockFile) release(offset int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.released = append(f.mu.released, releasedBlock{offset, time.Now()})
}

func (f *blockFile) getFile() File {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.file
}

func (f *blockFile) write(b []byte, offset int64) (err error) {
	defer f.watchDisk()()
	file := f.getFile()
	if file == nil {
		file, err = f.disk.Create()
		f.mu.Lock()
		f.mu.file = file
		f.mu.Unlock()
	}
	if err == nil {
		_, err = file.WriteAt(b, offset)
	}
	if err != nil {
		f.failedAt = time.Now()
	}
	return err
}

func (f *blockFile) read(b []byte, offset int64) error {
	file := f.getFile()
	if file == nil {
		return errClosed
	}
	_, err := file.ReadAt(b, offset)
	return err
}

// shrink returns the space of released blocks to the disk. Unless data needs it, that takes at most half a tick.
func (f *blockFile) shrink() {
	if f.size.Load() == 0 {
		return
	}
	isUrgent := f.isInTheWay()
	defer f.watchDisk()()
	for began := time.Now(); ; {
		f.mu.Lock()
		file, released, used := f.mu.file, f.mu.released, f.usedLocked()
		f.mu.Unlock()
		if used == 0 {
			f.remove()
			return
		}
		if len(released) == 0 {
			return
		}
		isDue := time.Since(released[0].since) >= patience && time.Since(began) < Tick/2
		if !isUrgent && !isDue {
			return
		}
		err := file.PunchHole(released[0].offset, f.blockBytes)
		if err != nil {
			return // the space returns with the whole file
		}
		f.mu.Lock()
		f.mu.released = f.mu.released[1:]
		f.mu.Unlock()
		f.holes = append(f.holes, released[0].offset)
		f.resize(-f.blockBytes)
	}
}

func (f *blockFile) remove() {
	f.mu.Lock()
	file := f.mu.file
	f.mu.file, f.mu.released = nil, nil
	f.mu.Unlock()
	if file != nil {
		_ = file.Close() // its contents no longer matter
	}
	f.holes = nil
	f.resize(-f.size.Load())
}
