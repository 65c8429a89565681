package link

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// roundBytes is roughly how much large-frame data follows the small frames in one write. It bounds the
// head-of-line blocking of a small frame.
const roundBytes = 2 * wire.ChunkSize

// OnLargeSent registers f to be called with the request ID of each large frame, once the socket has
// accepted its last chunk. Call it before the first Flush. f must not block.
func (o *Outbox) OnLargeSent(f func(requestID uint64)) { o.onLargeSent = f }

// AppendLarge queues a frame that is sent in chunks, interleaved with other frames. head is the frame's
// encoding without the value, and is copied. value is not copied, and must no longer be modified. Pending
// does not count the frame.
func (o *Outbox) AppendLarge(head, value []byte) {
	c := wire.NewChunker(append([]byte(nil), head...), value)
	o.mu.Lock()
	if !o.mu.closed {
		o.mu.streams.add(c)
		o.large.Add(int64(c.Remaining()))
	}
	o.mu.Unlock()
}

// Withdraw removes a request's large frame if none of it has been sent, and reports whether it did.
func (o *Outbox) Withdraw(requestID uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := o.mu.streams.withdraw(requestID)
	o.large.Add(-int64(n))
	return n > 0
}

// RecycleLarge registers f to be called with the value of each large frame, once the outbox has no more use
// for it. Call it before the first Flush. f runs under the outbox's lock.
func (o *Outbox) RecycleLarge(f func(value []byte)) { o.recycle = f }

// streams multiplexes large frames round robin. The first wire.MaxStreams share the connection chunk by
// chunk; the rest wait for one of them to finish. Rejected: storing each chunk as a separate write, since
// half a value would be visible.
type streams struct {
	list []wire.Chunker
	next int
	seq  uint32 // of the latest chunk
	left int64  // bytes not yet cut
}

func (s *streams) empty() bool { return len(s.list) == 0 }

func (s *streams) add(c wire.Chunker) {
	s.list = append(s.list, c)
	s.left += int64(c.Remaining())
}

// withdraw removes a frame that has not started, and returns its size. It returns 0 if the frame has
// started or is not queued.
func (s *streams) withdraw(requestID uint64) (bytes int) {
	i := slices.IndexFunc(s.list, func(c wire.Chunker) bool { return c.RequestID() == requestID && !c.Started() })
	if i < 0 {
		return 0
	}
	bytes = s.list[i].Remaining()
	s.left -= int64(bytes)
	s.list = slices.Delete(s.list, i, i+1)
	return bytes
}

// appendRound appends one round of chunks to dst, and the request IDs of the completed frames to ended.
// Their values go to recycle, unless that is nil.
func (s *streams) appendRound(dst []byte, ended []uint64, recycle func([]byte)) ([]byte, []uint64) {
	for begin := len(dst); len(dst)-begin < roundBytes && !s.empty(); {
		if s.next >= min(len(s.list), wire.MaxStreams) {
			s.next = 0
		}
		c := &s.list[s.next]
		before := c.Remaining()
		s.seq++
		dst = c.AppendNext(dst, s.seq)
		s.left -= int64(before - c.Remaining())
		if c.Remaining() > 0 {
			s.next++
			continue
		}
		ended = append(ended, c.RequestID())
		if recycle != nil {
			recycle(c.Value())
		}
		s.list = append(s.list[:s.next], s.list[s.next+1:]...)
		clear(s.list[len(s.list):cap(s.list)])
	}
	return dst, ended
}
