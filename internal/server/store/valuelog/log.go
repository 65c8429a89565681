package valuelog

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// segment is a file of the log.
type segment struct {
	generation uint32
	index      uint16 // in the places of values
	file       vfs.File
	size       int64
	end        int64    // of what is written
	live       int64    // bytes of what is held of it
	wrapping   int64    // bytes that are no use, and that writing all of it again would not save
	unreadable bool     // it can't be emptied
	blocks     []uint16 // how many values begin in each that are held: see mayHold
	image      []byte   // all of it in memory: see recall
}

// log is the segments of a volume. One goroutine appends; sync may run beside it.
//
// Invariants:
//  1. active is the segment of the highest generation.
//  2. live of a segment is the sum of weight over what the directory has there, and blocks counts
//     where that begins; used and live of the log are the sums over its segments.
type log struct {
	files    *files
	segments []*segment // by index; the first is never one, for values that have no length
	active   *segment
	used     int64 // bytes written to them
	live     int64

	frame   writing
	entries encoder
	lsn     uint64 // of the latest frame
	state   uint64
	turned  bool // a segment was begun since the last upkeep
	told    bool // the latest frame is one of tell

	mu      sync.Mutex
	unsaved []*segment // written since they were synced
	end     position   // of what is written
	synced  atomic.Uint64
}

// writing is a frame that is being made. Its values come first, so that their places are known at
// once.
type writing struct {
	header
	start int64
	buf   []byte // what is not in the file yet
	from  int64  // where that belongs
	err   error
}

// direct is from which length on a value, in bytes, is written from where it is.
const direct = 32 << 10

// nextSize is what is left free of each segment for the frame that leads to the next one.
const nextSize = headerSize + 16

// weight is what a record takes of a segment at least, in bytes, as long as its value is needed there.
func weight(key []byte, h kv.Head) int64 {
	if h.Length == 0 {
		return 0
	}
	w := int64(len(key)) + int64(h.Length) + 17
	if h.Expiry != 0 {
		w += 8
	}
	return w
}

// begin begins a frame of at most so many bytes.
func (l *log) begin(most int64) error {
	most += headerSize
	if l.active.end+most+nextSize > l.active.size {
		if err := l.turn(most + nextSize); err != nil {
			return err
		}
	}
	l.frame.header, l.frame.err = header{}, nil
	l.frame.start, l.frame.from = l.active.end, l.active.end
	l.frame.buf = append(l.frame.buf[:0], make([]byte, headerSize)...)
	l.entries.reset()
	return nil
}

// value adds a value to the frame, and tells where it lies.
func (l *log) value(v []byte) keydir.Place {
	f := &l.frame
	if len(v) == 0 {
		return keydir.Place{}
	}
	place := keydir.Place{Segment: l.active.index, Offset: uint32(f.from) + uint32(len(f.buf))}
	f.valuesSum = xxh3.HashSeed(v, f.valuesSum)
	f.values += uint32(len(v))
	if len(v) < direct {
		f.buf = append(f.buf, v...)
		return place
	}
	l.write(f.buf)
	f.buf = f.buf[:0]
	l.write(v)
	return place
}

// latest is the value of this length that was added last; nil if it was written from where it is. It
// stays as it is until the next frame is begun, or such a value is added.
func (l *log) latest(length int) []byte {
	if length >= direct {
		return nil
	}
	return l.frame.buf[len(l.frame.buf)-length:]
}

// write adds to what is in the file.
func (l *log) write(b []byte) {
	if l.frame.err == nil {
		_, l.frame.err = l.active.file.WriteAt(b, l.frame.from)
	}
	l.frame.from += int64(len(b))
}

// commit ends the frame: from here on it outlives the process.
func (l *log) commit(lsn, state uint64) error {
	f := &l.frame
	f.lsn, f.state, f.synced = lsn, state, position(l.synced.Load())
	l.lsn, l.state, l.told = lsn, state, false
	p := at(l.active.generation, f.start)
	if f.from == f.start {
		f.seal(f.buf, l.entries.buf, p)
		f.buf = append(f.buf, l.entries.buf...)
		l.write(f.buf)
	} else {
		var head [headerSize]byte
		f.seal(head[:], l.entries.buf, p)
		f.buf = append(f.buf, l.entries.buf...)
		l.write(f.buf)
		end := f.from
		f.from = f.start
		l.write(head[:])
		f.from = end
	}
	if cap(f.buf) > windowSize {
		f.buf = nil
	}
	if f.err != nil {
		return fmt.Errorf("writing segment %d: %w", l.active.generation, f.err)
	}
	l.wrote(l.active, f.from)
	return nil
}

// tell writes an empty frame behind what was synced last, if none came since. It says so: else
// damage to the latest batch of a store that is idle would be taken for the end of the log.
func (l *log) tell() error {
	l.mu.Lock()
	synced := uint64(l.end) == l.synced.Load()
	l.mu.Unlock()
	if !synced || l.told {
		return nil
	}
	err := l.begin(0)
	if err == nil {
		err = l.commit(l.lsn, l.state)
	}
	l.told = true
	return err
}

// wrote notes what the next sync has to do.
func (l *log) wrote(s *segment, end int64) {
	l.used += end - s.end
	s.end = end
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end = at(s.generation, end)
	if n := len(l.unsaved); n == 0 || l.unsaved[n-1] != s {
		l.unsaved = append(l.unsaved, s)
	}
}

// sync makes durable what was written before. One at a time.
func (l *log) sync() error {
	l.mu.Lock()
	list, end := l.unsaved, l.end
	l.unsaved = nil
	l.mu.Unlock()
	l.files.syncs.Add(1)
	for _, s := range list {
		if err := s.file.SyncData(); err != nil {
			return fmt.Errorf("syncing segment %d: %w", s.generation, err)
		}
	}
	l.synced.Store(uint64(end))
	return nil
}

// errNoSegment: nothing was written, for there is no room for the next segment.
var errNoSegment = errors.New("there is no room for another segment")

// turn goes on in the next segment, which has room for so many bytes.
func (l *log) turn(room int64) error {
	if room > math.MaxUint32/2 {
		return fmt.Errorf("a batch of %d bytes is too large", room)
	}
	next, err := l.files.take(l.segmentSize(room), room)
	if hostfs.IsFull(err) {
		return fmt.Errorf("%w: %w", errNoSegment, err)
	} else if err != nil {
		return err
	}
	if l.active != nil {
		if err := l.lead(next.generation); err != nil {
			return err
		}
	}
	l.add(next)
	l.active, l.turned = next, true
	l.files.prepare(l.segmentSize(room), 0)
	return nil
}

// lead ends the active segment with a frame that tells which one is next.
func (l *log) lead(next uint32) error {
	s, entries := l.active, encoder{}
	entries.add(&entry{op: opNext, next: next})
	h := header{lsn: l.lsn, state: l.state, synced: position(l.synced.Load())}
	buf := make([]byte, headerSize)
	h.seal(buf, entries.buf, at(s.generation, s.end))
	if _, err := s.file.WriteAt(append(buf, entries.buf...), s.end); err != nil {
		return fmt.Errorf("ending segment %d: %w", s.generation, err)
	}
	l.wrote(s, s.end+headerSize+int64(len(entries.buf)))
	return nil
}

// add gives a segment an index.
func (l *log) add(s *segment) {
	i := 1 + slices.Index(l.segments[1:], nil)
	if i == 0 {
		i = len(l.segments)
		l.segments = append(l.segments, nil)
	}
	if i > math.MaxUint16 {
		panic("valuelog: too many segments")
	}
	s.index, l.segments[i] = uint16(i), s
	s.blocks = make([]uint16, s.size/blockSize+1)
	l.used += s.end
}

// remove takes a segment out of the log.
func (l *log) remove(s *segment) {
	l.segments[s.index] = nil
	l.used -= s.end
}

// hold counts what is held of a segment, or, if the weight is negative, not any more.
func (l *log) hold(p keydir.Place, weight int64) {
	if p.Segment == 0 {
		return
	}
	s := l.segments[p.Segment]
	s.live += weight
	l.live += weight
	if count := l.block(p); count != nil {
		*count += uint16(weight>>63 | 1)
	}
}

// block is the count of the block in which a value begins; nil if there is none, or its file is gone or
// cut off.
func (l *log) block(p keydir.Place) *uint16 {
	if s, i := l.segments[p.Segment], int(p.Offset/blockSize); s != nil && i < len(s.blocks) {
		return &s.blocks[i]
	}
	return nil
}

// blockSize is that of a segment's blocks, in bytes. Their counts take a 500th of the segment.
const blockSize = 1 << 10

// mayHold tells whether a value that begins there may be held. Most were replaced when a segment is
// emptied: the count spares a look into the directory for each.
func (s *segment) mayHold(offset uint32) bool { return s.blocks[offset/blockSize] > 0 }

// segmentMost is how large a segment becomes, in bytes, but for a batch that needs more.
const segmentMost = 128 << 20

// segmentSize is that of the next segment, if batches are of so many bytes: a 128th of what is live,
// for there are always one or two with room that is not used yet. A batch that would leave half of
// it empty has one of its own.
func (l *log) segmentSize(room int64) int64 {
	size := max(l.files.least, min(l.live/128, segmentMost))
	if 2*room > size {
		return room
	}
	return size
}
