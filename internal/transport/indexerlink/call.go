package indexerlink

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Call is a request that awaits its reply.
type Call struct {
	Request
	// Context ends when the client has left, the link has failed, or Reply has returned.
	Context context.Context
	// Verify may be set before Reply, which calls it between copying each slice from the pieces and sending it.
	Verify func()

	child      *Child
	id         uint64
	cancel     context.CancelFunc
	fetched    chan struct{}
	waitsSince atomic.Pointer[time.Time] // nil unless Reply waits for a fetch
}

// sliceBuffers spares each call a buffer of its own, which it would hold while its client does not read.
var sliceBuffers = sync.Pool{New: func() any { return new([SliceBytes]byte) }}

// Reply sends one complete value in the request's protocol, which may be an error. The value is the concatenation of
// pieces, which may have any lengths. Call it at most once. Above SliceBytes, it blocks until the client has read
// most of the value or the call's context ends. It does not use the pieces after it returns. A failure of the link
// is reported by Serve.
func (c *Call) Reply(pieces ...[]byte) {
	defer c.cancel()
	defer c.child.removeCall(c.id)
	rest := pieceReader{later: pieces}
	for c.sendSlice(&rest) == kindSlice {
		if !c.awaitFetch() {
			_ = c.child.frames.write(kindAbort, c.id, nil)
			return
		}
	}
}

// sendSlice returns the kind of its frame. It copies the pieces first, because those in a mapped file could block the
// link while the disk stalls.
func (c *Call) sendSlice(rest *pieceReader) kind {
	buffer := sliceBuffers.Get().(*[SliceBytes]byte)
	defer sliceBuffers.Put(buffer)
	n := rest.fill(buffer[:])
	if c.Verify != nil {
		c.Verify()
	}
	k := kindReply
	if rest.advance() {
		k = kindSlice
	}
	_ = c.child.frames.write(k, c.id, buffer[:n])
	return k
}

// awaitFetch reports whether the router wants the next slice.
func (c *Call) awaitFetch() bool {
	c.waitsSince.Store(new(time.Now()))
	defer c.waitsSince.Store(nil)
	select {
	case <-c.fetched:
		return true
	case <-c.Context.Done():
		return false
	}
}

// AbortIfStalled ends a Reply that has waited for its client for longer than limit. The router then closes that
// client's connection. Any goroutine may call it.
func (c *Call) AbortIfStalled(limit time.Duration) {
	if since := c.waitsSince.Load(); since != nil && time.Since(*since) > limit {
		c.cancel()
	}
}

// pieceReader reads the concatenation of pieces, and does not modify their list.
type pieceReader struct {
	current []byte
	later   [][]byte
}

// advance skips the empty pieces, and reports whether a byte is left.
func (r *pieceReader) advance() bool {
	for len(r.current) == 0 && len(r.later) > 0 {
		r.current = r.later[0]
		r.later = r.later[1:]
	}
	return len(r.current) > 0
}

func (r *pieceReader) fill(b []byte) (n int) {
	for n < len(b) && r.advance() {
		copied := copy(b[n:], r.current)
		r.current = r.current[copied:]
		n += copied
	}
	return n
}
