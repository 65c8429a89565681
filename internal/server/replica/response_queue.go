package replica

import (
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

const (
	maxRetainedBytes = 1 << 20 // larger buffers are not kept for reuse
	maxFreeBuffers   = 2       // all free groups together have as many bytes as that many of the longest buffers
	maxFreeGroups    = 64
)

// Queue holds a session's responses until their LSN is durable, so that one group commit releases many. It
// also assigns the session's frame sequence numbers in send order.
//
// Invariants:
//  1. Groups are in strictly increasing LSN order, and none is empty.
//  2. Release returns a response only if its LSN is durable.
type Queue struct {
	seq        uint32 // sequence number of the latest frame
	groups     []*group
	free       []*group
	freeBytes  int             // capacity of their buffers
	reuseBytes int             // see LimitReuse; 0 = maxRetainedBytes
	large      []LargeResponse // released, waiting for TakeLarge
	count      int
	bytes      int
	largeBytes int // total length of the large values
}

// group holds the responses that wait for the same LSN, in insertion order.
type group struct {
	lsn  LSN
	buf  []byte
	ends []int

	large []LargeResponse
}

// Len returns the number of queued responses.
func (q *Queue) Len() int { return q.count }

// Bytes returns the length of the queued responses, excluding large values. The router limits those itself,
// by requesting no more than it has memory for.
func (q *Queue) Bytes() int { return q.bytes }

// LargeBytes returns the length of the queued large values.
func (q *Queue) LargeBytes() int { return q.largeBytes }

// PendingLSN returns the highest LSN that a response waits for, or 0 if none waits.
func (q *Queue) PendingLSN() LSN {
	if len(q.groups) == 0 {
		return 0
	}
	return q.groups[len(q.groups)-1].lsn
}

// Add moves the responses into the queue and empties a.
func (q *Queue) Add(a *Responses) {
	from := 0
	for _, item := range a.items {
		g := q.groupFor(item.lsn)
		g.buf = append(g.buf, a.buf[from:item.end]...)
		g.ends = append(g.ends, len(g.buf))
		from = item.end
	}
	for _, l := range a.large {
		g := q.groupFor(l.lsn)
		g.large = append(g.large, l.LargeResponse)
		q.largeBytes += len(l.Value)
	}
	q.count += len(a.items) + len(a.large)
	q.bytes += len(a.buf)
	a.resetKeeping(q.countReuseBytes())
}

// Release appends to dst the responses whose LSN is at most durable. Those with large values are returned
// by TakeLarge instead.
func (q *Queue) Release(durable LSN, dst []byte) []byte {
	n := 0
	for _, g := range q.groups {
		if g.lsn > durable {
			break
		}
		dst = q.seal(g, dst)
		for _, l := range g.large {
			q.large = append(q.large, l)
			q.largeBytes -= len(l.Value)
		}
		q.count -= len(g.ends) + len(g.large)
		q.bytes -= len(g.buf)
		q.recycle(g)
		n++
	}
	q.groups = slices.Delete(q.groups, 0, n)
	return dst
}

// TakeLarge returns the released large responses, in order.
func (q *Queue) TakeLarge() []LargeResponse {
	l := q.large
	q.large = nil
	return l
}

// nextSeq allocates the sequence number for a frame that is sent now.
func (q *Queue) nextSeq() uint32 {
	q.seq++
	return q.seq
}

func (q *Queue) seal(g *group, dst []byte) []byte {
	start := len(dst)
	dst = append(dst, g.buf...)
	from := start
	for _, end := range g.ends {
		wire.Seal(dst[from:start+end], q.nextSeq())
		from = start + end
	}
	return dst
}

// groupFor returns the group for an LSN, creating it if necessary. It is nearly always the last one.
func (q *Queue) groupFor(lsn LSN) *group {
	i := len(q.groups)
	for i > 0 && q.groups[i-1].lsn > lsn {
		i--
	}
	if i > 0 && q.groups[i-1].lsn == lsn {
		return q.groups[i-1]
	}
	g := q.allocGroup()
	g.lsn = lsn
	q.groups = slices.Insert(q.groups, i, g)
	return g
}

// LimitReuse sets the length of the longest buffer that is kept for reuse, by the queue and by the batches that it adds.
func (q *Queue) LimitReuse(bytes int) {
	q.reuseBytes = bytes
	if q.freeBytes > maxFreeBuffers*bytes {
		q.free, q.freeBytes = nil, 0
	}
}

func (q *Queue) countReuseBytes() int { return cmp.Or(q.reuseBytes, maxRetainedBytes) }

func (q *Queue) allocGroup() *group {
	n := len(q.free)
	if n == 0 {
		return &group{}
	}
	g := q.free[n-1]
	q.free = slices.Delete(q.free, n-1, n)
	q.freeBytes -= cap(g.buf)
	return g
}

func (q *Queue) recycle(g *group) {
	longest := q.countReuseBytes()
	if cap(g.buf) > min(longest, maxFreeBuffers*longest-q.freeBytes) || len(q.free) == maxFreeGroups {
		return
	}
	q.freeBytes += cap(g.buf)
	g.buf, g.ends, g.large = g.buf[:0], g.ends[:0], nil
	q.free = append(q.free, g)
}
