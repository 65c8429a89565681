package wire

import (
	"errors"
	"fmt"
)

const (
	// MaxStreams is how many large frames may be on their way at a time, in each direction of a
	// connection. The next one begins when one of them has ended.
	MaxStreams = 2
	// maxBody is the longest body that may come in chunks: the largest value, the longest key and
	// the fixed part.
	maxBody = MaxValue + 2<<20
	// firstRoom is how much memory a body gets at first, in bytes.
	firstRoom = 4 * ChunkSize
)

// Splitter cuts the bytes that arrive on a connection into frames. It also puts together frames
// that came in chunks; such a frame appears where its last chunk was. The zero value is ready for
// the first byte of a connection.
//
// Memory grows with the bytes that arrive, not with the length that a chunk announces.
type Splitter struct {
	seq, chunks uint32 // sequence numbers of the latest frame and the latest chunk
	partial     [MaxStreams]assembly
}

type assembly struct {
	ticket uint64
	piece  Piece
	frame  []byte // nil: free
}

// Chunked reports whether buf begins with a chunk.
func Chunked(buf []byte) bool { return len(buf) >= HeaderSize && Type(buf[12]) == Chunk }

// Next cuts the first frame off buf. n is how many bytes of buf it used; 0 means that it needs
// more. An empty frame with n > 0 was a chunk that does not complete its frame. After an error the
// connection must be closed.
//
// A frame lies in buf, unless it came in chunks (Frame.Own): then it has memory of its own.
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
		if t := Type(frame[12]); (t == Apply || t == ReadReply) && n > maxWhole {
			return nil, 0, fmt.Errorf("frame of type %d and %d bytes is not in chunks", t, n)
		}
		return frame, n, nil
	}
	s.chunks++
	frame, err = s.chunk(frame)
	return frame, n, err
}

// maxWhole is the longest Apply or ReadReply that may come outside chunks: a value that is not
// large, and the longest key.
const maxWhole = LargeValue + 2<<20

// Frames is how many frames came outside chunks.
func (s *Splitter) Frames() uint32 { return s.seq }

// chunk adds a piece to its frame, and returns the frame once it is complete.
func (s *Splitter) chunk(frame []byte) ([]byte, error) {
	var f Frame
	if err := Decode(frame, &f); err != nil {
		return nil, err
	}
	p := f.Piece
	if p.Type != Apply && p.Type != ReadReply || p.Total > maxBody || len(f.Value) == 0 ||
		uint64(p.Offset)+uint64(len(f.Value)) > uint64(p.Total) {
		return nil, fmt.Errorf("chunk of type %d at %d of %d does not fit", p.Type, p.Offset, p.Total)
	}
	a, err := s.assembly(f.RequestID, p)
	if err != nil {
		return nil, err
	}
	a.add(f.Value)
	if len(a.frame)-HeaderSize < int(p.Total) {
		return nil, nil
	}
	whole := a.frame
	*a = assembly{}
	return whole, nil
}

// assembly finds the unfinished frame with this ticket, or begins it.
func (s *Splitter) assembly(ticket uint64, p Piece) (*assembly, error) {
	var free *assembly
	for i := range s.partial {
		a := &s.partial[i]
		if a.frame == nil {
			free = a
			continue
		}
		if a.ticket != ticket {
			continue
		}
		if a.piece != p.at(0) || int(p.Offset) != len(a.frame)-HeaderSize {
			return nil, errors.New("chunk is not the next one of its frame")
		}
		return a, nil
	}
	if free == nil || p.Offset != 0 {
		return nil, fmt.Errorf("chunk at %d of a frame that has not begun, or one frame in chunks too many", p.Offset)
	}
	*free = assembly{ticket: ticket, piece: p, frame: make([]byte, HeaderSize, min(HeaderSize+int(p.Total), firstRoom))}
	free.frame[12], free.frame[13], free.frame[14], free.frame[ownAt] = byte(p.Type), p.Code, p.Flags, 1
	le.PutUint64(free.frame[16:], ticket)
	return free, nil
}

func (p Piece) at(offset uint32) Piece {
	p.Offset = offset
	return p
}

func (a *assembly) add(b []byte) {
	if need := len(a.frame) + len(b); need > cap(a.frame) {
		bigger := make([]byte, len(a.frame), min(HeaderSize+int(a.piece.Total), max(need, 2*cap(a.frame))))
		copy(bigger, a.frame)
		a.frame = bigger
	}
	a.frame = append(a.frame, b...)
}
