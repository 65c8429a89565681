package psync

import (
	"io"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/scratch"
)

// segmentBytes is the size of a backlog's files. Each one is freed once it has been read.
const segmentBytes = 64 << 20

// backlog keeps the part of a replication stream that has been received but not yet applied. It is on disk,
// so the source's output buffer stays empty however slow the store is. One goroutine writes, and another
// reads.
type backlog struct {
	mu            sync.Mutex
	segments      []segment
	arrivals      []arrival
	read, written int64 // replication offsets
}

type segment struct {
	*scratch.File
	start, end int64 // replication offsets
}

// arrival is a time by which the bytes up to an offset had been received.
type arrival struct {
	offset int64
	first  time.Time // when the first of those bytes arrived
	last   time.Time
}

// arrivalPrecision is the period that one arrival covers.
const arrivalPrecision = 50 * time.Millisecond

func newBacklog(offset int64) *backlog { return &backlog{read: offset, written: offset} }

// Write implements io.Writer.
func (b *backlog) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.segments); n == 0 || b.written-b.segments[n-1].start >= segmentBytes {
		f, err := scratch.New("")
		if err != nil {
			return 0, err
		}
		b.segments = append(b.segments, segment{f, b.written, b.written})
	}
	last := &b.segments[len(b.segments)-1]
	n, err := last.Write(p)
	b.written += int64(n)
	last.end = b.written
	now := time.Now()
	if i := len(b.arrivals) - 1; i >= 0 && now.Sub(b.arrivals[i].first) < arrivalPrecision {
		b.arrivals[i].offset, b.arrivals[i].last = b.written, now
	} else {
		b.arrivals = append(b.arrivals, arrival{b.written, now, now})
	}
	return n, err
}

// Read implements io.Reader. It does not wait for more bytes.
func (b *backlog) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.read == b.written {
		return 0, io.ErrUnexpectedEOF
	}
	if b.read == b.segments[0].end {
		_ = b.segments[0].Close()
		b.segments = b.segments[1:]
	}
	s := b.segments[0]
	n, err := s.ReadAt(p[:min(int64(len(p)), s.end-b.read)], b.read-s.start)
	b.read += int64(n)
	return n, err
}

// offsets returns the replication offsets up to which the backlog has been read and written.
func (b *backlog) offsets() (read, written int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.read, b.written
}

// arrivalOf returns when the byte before an offset was received. The offsets of successive calls must rise.
func (b *backlog) arrivalOf(offset int64) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.arrivals[0].offset < offset {
		b.arrivals = b.arrivals[1:]
	}
	return b.arrivals[0].last
}

func (b *backlog) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.segments {
		_ = s.Close()
	}
	b.segments, b.read = nil, b.written
}
