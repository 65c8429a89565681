package link

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// roundBytes is roughly how much large-frame data follows the small frames in one write. It bounds the
// head-of-line blocking of a small frame.
const roundBytes = 2 * wire.ChunkSize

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
func (s *streams) appendRound(dst []byte, ended []uint64) ([]byte, []uint64) {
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
		s.list = append(s.list[:s.next], s.list[s.next+1:]...)
		clear(s.list[len(s.list):cap(s.list)])
	}
	return dst, ended
}
