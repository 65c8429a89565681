package replica

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

const (
	keepBytes  = 1 << 20 // larger buffers are not kept for reuse
	keepGroups = 64
)

// Queue holds the answers of a session until they may be sent. It also numbers the frames of the
// session in the order in which they are sent.
//
// Invariants:
//  1. Each group has a higher LSN than the one before it, and none is empty.
//  2. Release lets an answer go only if the LSN that it waits for is on disk.
type Queue struct {
	seq    uint32 // sequence number of the latest frame
	groups []*group
	free   []*group
	large  []LargeAnswer // answers that may be sent: see TakeLarge
	count  int
	bytes  int
	larges int // length of the large values
}

// group has the answers that wait for the same LSN, in the order in which they were added.
type group struct {
	lsn  LSN
	buf  []byte
	ends []int

	large []LargeAnswer
}

// Len is the number of answers in the queue.
func (q *Queue) Len() int { return q.count }

// Bytes is the length of the answers without large values. The router limits those itself: it asks
// for no more than it has room for.
func (q *Queue) Bytes() int { return q.bytes }

// Large is the length of the large values.
func (q *Queue) Large() int { return q.larges }

// Waits is the highest LSN that an answer waits for; 0 if none waits.
func (q *Queue) Waits() LSN {
	if len(q.groups) == 0 {
		return 0
	}
	return q.groups[len(q.groups)-1].lsn
}

// Add moves the answers into the queue and empties a.
func (q *Queue) Add(a *Answers) {
	from := 0
	for _, item := range a.items {
		g := q.group(item.lsn)
		g.buf = append(g.buf, a.buf[from:item.end]...)
		g.ends = append(g.ends, len(g.buf))
		from = item.end
	}
	for _, l := range a.large {
		g := q.group(l.lsn)
		g.large = append(g.large, l.LargeAnswer)
		q.larges += len(l.Value)
	}
	q.count += len(a.items) + len(a.large)
	q.bytes += len(a.buf)
	a.Reset()
}

// Release appends the answers that wait for nothing above durable to dst. TakeLarge returns those
// with large values.
func (q *Queue) Release(durable LSN, dst []byte) []byte {
	n := 0
	for _, g := range q.groups {
		if g.lsn > durable {
			break
		}
		dst = q.seal(g, dst)
		for _, l := range g.large {
			q.large = append(q.large, l)
			q.larges -= len(l.Value)
		}
		q.count -= len(g.ends) + len(g.large)
		q.bytes -= len(g.buf)
		q.recycle(g)
		n++
	}
	q.groups = slices.Delete(q.groups, 0, n)
	return dst
}

// TakeLarge returns the large answers that Release has let go, in that order.
func (q *Queue) TakeLarge() []LargeAnswer {
	l := q.large
	q.large = nil
	return l
}

// next is the sequence number for a frame that is sent now.
func (q *Queue) next() uint32 {
	q.seq++
	return q.seq
}

func (q *Queue) seal(g *group, dst []byte) []byte {
	start := len(dst)
	dst = append(dst, g.buf...)
	from := start
	for _, end := range g.ends {
		wire.Seal(dst[from:start+end], q.next())
		from = start + end
	}
	return dst
}

// group returns the group of an LSN, and makes it if necessary. It is nearly always the last one.
func (q *Queue) group(lsn LSN) *group {
	i := len(q.groups)
	for i > 0 && q.groups[i-1].lsn > lsn {
		i--
	}
	if i > 0 && q.groups[i-1].lsn == lsn {
		return q.groups[i-1]
	}
	g := q.spare()
	g.lsn = lsn
	q.groups = slices.Insert(q.groups, i, g)
	return g
}

func (q *Queue) spare() *group {
	n := len(q.free)
	if n == 0 {
		return &group{}
	}
	g := q.free[n-1]
	q.free = q.free[:n-1]
	return g
}

func (q *Queue) recycle(g *group) {
	if cap(g.buf) > keepBytes || len(q.free) == keepGroups {
		return
	}
	g.buf, g.ends, g.large = g.buf[:0], g.ends[:0], nil
	q.free = append(q.free, g)
}
