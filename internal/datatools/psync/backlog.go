package psync

import (
	"io"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/scratch"
)

// backlog keeps the part of a replication stream that has been received but not yet applied. It is on disk,
// so the source's output buffer stays empty however slow the store is. One goroutine writes, and another
// reads.
type backlog struct {
	queue *scratch.Queue
	start int64 // the replication offset of the queue's first byte

	mu       sync.Mutex
	arrivals []arrival
}

// arrival is a time by which the bytes up to an offset had been received.
type arrival struct {
	offset int64
	first  time.Time // when the first of those bytes arrived
	last   time.Time
}

// arrivalPrecision is the period that one arrival covers.
const arrivalPrecision = 50 * time.Millisecond

func newBacklog(offset int64) *backlog { return &backlog{queue: scratch.NewQueue(""), start: offset} }

// Write implements io.Writer.
func (b *backlog) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, err := b.queue.Write(p)
	_, written := b.offsets()
	now := time.Now()
	if i := len(b.arrivals) - 1; i >= 0 && now.Sub(b.arrivals[i].first) < arrivalPrecision {
		b.arrivals[i].offset, b.arrivals[i].last = written, now
	} else {
		b.arrivals = append(b.arrivals, arrival{written, now, now})
	}
	return n, err
}

// Read implements io.Reader. It does not wait for more bytes.
func (b *backlog) Read(p []byte) (int, error) {
	if read, written := b.offsets(); read == written {
		return 0, io.ErrUnexpectedEOF
	}
	return b.queue.Read(p)
}

// offsets returns the replication offsets up to which the backlog has been read and written.
func (b *backlog) offsets() (read, written int64) {
	read, written = b.queue.Offsets()
	return b.start + read, b.start + written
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

func (b *backlog) close() { b.queue.Close() }
