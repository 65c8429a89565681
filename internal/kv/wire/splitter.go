package wire

import (
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
)

const (
	// MaxStreams is the maximum number of chunked frames in flight in each direction of a connection.
	// Further large frames wait until one completes.
	MaxStreams = 2
	// maxBody is the maximum length of a chunked body: the largest value, the longest key and the fixed
	// part.
	maxBody = MaxRecord + kv.MaxKey + maxFixed
	// maxFixed bounds the header and the fixed part of an Apply or ReadReply, in bytes.
	maxFixed = 128
	// initialCapacity is the initial size of a reassembly buffer in bytes.
	initialCapacity = 4 * ChunkSize
	// assemblyGrowth is the factor by which that buffer grows. Its earlier copies add a seventh to a frame.
	assemblyGrowth = 8
)

// Splitter splits a connection's byte stream into frames and reassembles chunked frames. A chunked frame is
// delivered at the position of its last chunk. The zero value is ready for the start of a connection.
//
// Memory use grows with the bytes received, not with the length that a chunk announces.
type Splitter struct {
	// Heap learns of the buffers of chunked frames.
	Heap kv.Heap

	seq, chunks uint32 // sequence numbers of the last frame and the last chunk
	partial     [MaxStreams]assembly
}

type assembly struct {
	requestID uint64
	piece     ChunkHeader
	frame     []byte // nil if the slot is free
}

// Chunked reports whether buf begins with a chunk.
func Chunked(buf []byte) bool { return len(buf) >= HeaderSize && Type(buf[12]) == Chunk }

// Next extracts the first frame from buf. n is the number of bytes consumed; 0 means that more input is
// needed. An empty frame with n > 0 means that a chunk was consumed but its frame is still incomplete.
// After an error the connection must be closed.
//
// The frame aliases buf, unless it was reassembled from chunks (Frame.Own).
func (s *Splitter) Next(buf []byte) (frame []byte, n int, err error) {
	chunk := Chunked(buf)
	want := s.seq + 1
	if chunk {
		want = s.chunks + 1
	}
	frame, err = Split(buf, want)
	switch n = len(frame); {
	case err != nil || n == 0:
		return nil, 0, err
	case !chunk:
		s.seq++
		if t := Type(frame[12]); (t == Apply || t == ReadReply) && n > maxUnchunked {
			return nil, 0, fmt.Errorf("frame of type %d and %d bytes is too large to be sent unchunked", t, n)
		}
		return frame, n, nil
	}
	s.chunks++
	frame, err = s.addChunk(frame)
	return frame, n, err
}

// maxUnchunked is the maximum length of an Apply or ReadReply that is not chunked: a value of LargeValue
// bytes and a key of LargeKey bytes.
const maxUnchunked = LargeValue + LargeKey + maxFixed

// Frames returns the number of unchunked frames received.
func (s *Splitter) Frames() uint32 { return s.seq }

// addChunk appends a chunk to its frame and returns the frame once it is complete.
func (s *Splitter) addChunk(frame []byte) ([]byte, error) {
	var f Frame
	if err := Decode(frame, &f); err != nil {
		return nil, err
	}
	p := f.Piece
	if p.Type != Apply && p.Type != ReadReply || p.Total > maxBody || len(f.Value) == 0 ||
		uint64(p.Offset)+uint64(len(f.Value)) > uint64(p.Total) {
		return nil, fmt.Errorf("chunk of type %d at offset %d of %d is invalid", p.Type, p.Offset, p.Total)
	}
	a, err := s.findAssembly(f.RequestID, p)
	if err != nil {
		return nil, err
	}
	a.add(f.Value, s.Heap)
	if len(a.frame)-HeaderSize < int(p.Total) {
		return nil, nil
	}
	whole := a.frame
	*a = assembly{}
	return whole, nil
}

// findAssembly returns the incomplete frame with this request ID, or starts a new one.
func (s *Splitter) findAssembly(requestID uint64, p ChunkHeader) (*assembly, error) {
	var free *assembly
	for i := range s.partial {
		a := &s.partial[i]
		if a.frame == nil {
			free = a
			continue
		}
		if a.requestID != requestID {
			continue
		}
		if a.piece != p.withOffset(0) || int(p.Offset) != len(a.frame)-HeaderSize {
			return nil, errors.New("chunk is out of order or inconsistent with its frame")
		}
		return a, nil
	}
	if free == nil || p.Offset != 0 {
		return nil, fmt.Errorf("chunk at offset %d belongs to no open frame, or too many chunked frames are in flight", p.Offset)
	}
	*free = assembly{requestID: requestID, piece: p, frame: make([]byte, HeaderSize, min(HeaderSize+int(p.Total), initialCapacity))}
	free.frame[12], free.frame[13], free.frame[14], free.frame[ownAt] = byte(p.Type), p.Code, p.Flags, 1
	le.PutUint64(free.frame[16:], requestID)
	return free, nil
}

func (p ChunkHeader) withOffset(offset uint32) ChunkHeader {
	p.Offset = offset
	return p
}

func (a *assembly) add(b []byte, heap kv.Heap) {
	if need := len(a.frame) + len(b); need > cap(a.frame) {
		capacity := ChooseCapacity(need, HeaderSize+int(a.piece.Total), assemblyGrowth)
		heap.MakeRoom(capacity)
		bigger := make([]byte, len(a.frame), capacity)
		copy(bigger, a.frame)
		a.frame = bigger
	}
	a.frame = append(a.frame, b...)
}

// ChooseCapacity returns the next size of a buffer that needs need bytes now, and total bytes in the end. The
// size is less than factor times need. It is derived from total, so that the last step copies little.
func ChooseCapacity(need, total, factor int) int {
	capacity := total
	for capacity/factor >= need {
		capacity /= factor
	}
	return capacity
}
