package replica

import "github.com/distributedstorage/ds/internal/kv/wire"

// Answers is a batch of encoded answers. Each may be sent only once a certain LSN is on disk. The
// caller of Handle owns the batch and reuses it.
type Answers struct {
	buf   []byte // encoded frames, still without sequence numbers
	items []answer
	large []largeAnswer
	bytes int // length of the values in large
}

// LargeAnswer is an answer that travels in chunks. Head is its encoded frame without the value.
type LargeAnswer struct{ Head, Value []byte }

type largeAnswer struct {
	LargeAnswer
	lsn LSN
}

type answer struct {
	lsn LSN // must be on disk before the answer is sent; 0: no need to wait
	end int // where the answer ends in buf
}

// Bytes is the length of all answers.
func (a *Answers) Bytes() int { return len(a.buf) + a.bytes }

// Len is the number of answers.
func (a *Answers) Len() int { return len(a.items) + len(a.large) }

// Reset empties a. It keeps the memory for reuse, unless that has grown large.
func (a *Answers) Reset() {
	if cap(a.buf) > keepBytes {
		a.buf = nil
	}
	clear(a.large)
	a.buf, a.items, a.large, a.bytes = a.buf[:0], a.items[:0], a.large[:0], 0
}

func (a *Answers) add(lsn LSN, f *wire.Frame) {
	a.buf = wire.AppendUnsealed(a.buf, f)
	a.close(lsn)
}

// addLarge adds an answer with a large value, which is not copied. Nobody may change the value any
// more.
func (a *Answers) addLarge(lsn LSN, f *wire.Frame, value []byte) {
	a.large = append(a.large, largeAnswer{LargeAnswer{wire.AppendUnsealed(nil, f), value}, lsn})
	a.bytes += len(value)
}

// close ends the answer that was just appended to buf.
func (a *Answers) close(lsn LSN) { a.items = append(a.items, answer{lsn: lsn, end: len(a.buf)}) }
