package valuelog

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// backgroundTask is work that is done beside the store, a piece at a time.
type backgroundTask struct {
	inline bool        // it is done at once, so that the same calls leave the same files
	done   chan func() // what is left to do by the store
	busy   bool
}

func newErrand(inline bool) backgroundTask {
	return backgroundTask{inline: inline, done: make(chan func(), 1)}
}

func (e *backgroundTask) start(work func() (then func())) {
	e.busy = true
	if e.inline {
		e.done <- work()
		return
	}
	done := e.done // e may move meanwhile
	go func() { done <- work() }()
}

// finish ends a piece of work that is done, or waits until it is.
func (e *backgroundTask) finish(wait bool) {
	if !e.busy {
		return
	}
	var then func()
	if wait {
		then = <-e.done
	} else {
		select {
		case then = <-e.done:
		default:
			return
		}
	}
	e.busy = false
	then()
}

// files makes the files of segments before they are needed, and removes those that are not any
// more.
type files struct {
	fs    vfs.FS
	dir   string
	logf  func(format string, args ...any)
	least int64 // size of a segment
	loose int64 // what segments may have that is not needed, however little is

	errand     backgroundTask
	generation uint32     // of the latest that was made
	next       *segment   // nil if there is no room for one
	spare      []*segment // what they hold is not needed
	failed     error      // why there is no next one, or no reserve
	tried      time.Time
	syncs      atomic.Int32 // of the log, since a new file was begun
}

// retryPause is from one attempt to make a segment to the next, on a disk that has no room.
const retryPause = 250 * time.Millisecond

// reserve is how many spare segments are for a disk without room. There the log needs one for what is
// deleted or replaced, and one to empty others.
const reserve = 2

// upkeep makes the next segment if that failed, and sees to it that there is the reserve. It removes
// what else is spare, but for one to use again.
func (f *files) upkeep(size int64) {
	f.errand.finish(false)
	if f.next != nil && len(f.spare) >= reserve && hostfs.IsFull(f.failed) {
		f.failed = nil
	}
	again := f.failed == nil || f.errand.inline || time.Since(f.tried) > retryPause
	switch n := len(f.spare); {
	case f.errand.busy:
	case f.next == nil && (again || f.reusable(size, 0) >= 0):
		f.prepare(size, 0)
	case n < reserve && again:
		f.begin(size, nil, func(made *segment) { f.spare = append(f.spare, made) })
	case n > reserve+1 || n > 0 && !f.suits(f.spare[0], size):
		gone := f.spare[0]
		f.spare = f.spare[1:]
		f.errand.start(func() func() {
			_ = gone.file.Close()
			_ = f.fs.Remove(f.name(gone.generation)) // else the next opening does
			return func() {}
		})
	}
}

// settle waits for what is under way, and for what a full disk has left.
func (f *files) settle(size int64) {
	if f.failed != nil {
		f.errand.finish(true)
		f.upkeep(size)
		f.errand.finish(true)
	}
}

// suits tells whether a spare segment can become the next one, if that is to be of about such a size.
// On a disk without room any can.
func (f *files) suits(s *segment, size int64) bool {
	return f.failed != nil || s.size >= size/2 && s.size <= 2*size
}

// reusable is the index of a spare segment that can become the next one, with no less than room; -1
// if there is none. The reserve is not touched unless a segment could not be made.
func (f *files) reusable(size, room int64) int {
	if len(f.spare) <= reserve && f.failed == nil {
		return -1
	}
	return slices.IndexFunc(f.spare, func(s *segment) bool { return s.size >= room && f.suits(s, size) })
}

func (f *files) name(generation uint32) string {
	return f.fs.PathJoin(f.dir, fmt.Sprintf("%010d%s", generation, logSuffix))
}

// logSuffix is that of the names of segments.
const logSuffix = ".log"

// prepare makes the next segment. One that is spare is used again: its blocks are in place, and a sync
// of them writes nothing but them.
func (f *files) prepare(size, room int64) {
	var reuse *segment
	if i := f.reusable(size, room); i >= 0 {
		reuse = f.spare[i]
		f.spare = slices.Delete(f.spare, i, i+1)
	}
	f.begin(size, reuse, func(made *segment) { f.next = made })
}

// begin begins to make a segment, and has it put where it belongs.
func (f *files) begin(size int64, reuse *segment, put func(*segment)) {
	f.tried = time.Now()
	f.generation++
	generation, filled := f.generation, reuse == nil && f.syncs.Swap(0) >= syncsWorthFilling
	f.errand.start(func() func() {
		made, err := f.make(generation, size, reuse, filled)
		if hostfs.IsFull(err) {
			f.logf("volume %s: new records are refused until there is room for another segment: %v", f.dir, err)
		}
		return func() {
			if f.failed = err; err != nil {
				f.generation-- // it was not made: the first segment of a volume is that of firstGeneration
				return
			}
			put(made)
		}
	})
}

// make leaves a name in the folder before anything is written under it: what is there later and was
// not once is lost.
func (f *files) make(generation uint32, size int64, reuse *segment, filled bool) (*segment, error) {
	name := f.name(generation)
	if reuse != nil {
		_ = reuse.file.Close()
		if err := f.fs.Rename(f.name(reuse.generation), name); err != nil {
			return nil, err
		}
		size = reuse.size
	}
	file, err := f.fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	if reuse == nil {
		err = allocate(file, 0, size, filled)
	}
	if err = errors.Join(err, hostfs.SyncDir(f.fs, f.dir)); err != nil {
		_ = file.Close()
		_ = f.fs.Remove(name) // the first error is the one to tell
		return nil, err
	}
	return &segment{generation: generation, file: file, size: size}, nil
}

// syncsWorthFilling is how often the log must have been synced while a segment was written, for the
// next one to be filled.
const syncsWorthFilling = 16

// hugePage is the size of a large page of memory, in bytes. What is written at once, and begins where
// one would, Linux keeps in one, which takes it the least time.
const hugePage = 2 << 20

var zeros [hugePage]byte

// allocate gives a file its blocks. Filled, they are written with zeros, and saved: a sync of blocks
// that were written before writes nothing but them, one of new blocks has to wait for the file
// system's own journal. The system begins to save them at once, so that no sync of the log has to
// wait for all. A log that is hardly ever synced would only be written twice.
//
// What the file has up to from stays as it is.
func allocate(file vfs.File, from, size int64, filled bool) error {
	err := file.Preallocate(from, size-from)
	if hostfs.IsFull(err) {
		return err
	}
	at := from
	if err == nil && !filled {
		at = size - 1 // the last byte gives the file its size
	}
	for ; at < size; at += hugePage {
		if _, err := file.WriteAt(zeros[:min(size-at, hugePage)], at); err != nil {
			return err
		}
		if _, err := file.SyncTo(at); err != nil {
			return err
		}
	}
	return file.Sync()
}

// take gives the next segment, and waits for it if need be. One that is smaller than room is of no
// use.
func (f *files) take(size, room int64) (*segment, error) {
	f.errand.finish(true)
	if f.next != nil && f.next.size < room {
		f.spare, f.next = append(f.spare, f.next), nil
	}
	if f.next == nil {
		f.prepare(size, room)
		f.errand.finish(true)
	}
	if f.next == nil && hostfs.IsFull(f.failed) { // there may be something spare
		f.prepare(size, room)
		f.errand.finish(true)
	}
	next := f.next
	f.next = nil
	if next == nil {
		return nil, f.failed
	}
	return next, nil
}

// close ends what is under way, and closes the files.
func (f *files) close() {
	f.errand.finish(true)
	for _, s := range append(f.spare, f.next) {
		if s != nil {
			_ = s.file.Close() // nothing of it is needed
		}
	}
}
