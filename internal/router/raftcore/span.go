package raftcore

import "errors"

var errSpanEnded = errors.New("the step is truncated")

// Span is a range of a step's bytes, which may continue over several chunks. It refers to the chunks, so a large step
// can be read without joining it.
type Span struct {
	chunks         Chunks // from the one in which the range begins
	offset, length int    // offset is in chunks[0]
}

// Span returns the range of the whole step.
func (c Chunks) Span() Span { return Span{chunks: c, offset: 1, length: c.Size()} }

// Len returns the length of the range in bytes.
func (s *Span) Len() int { return s.length }

// Cut removes the first n bytes from the range, and returns them. n must not exceed Len.
func (s *Span) Cut(n int) Span {
	front := Span{s.chunks, s.offset, n}
	s.offset += n
	s.length -= n
	for s.length > 0 && s.offset >= len(s.chunks[0]) {
		s.offset -= len(s.chunks[0]) - 1
		s.chunks = s.chunks[1:]
	}
	return front
}

// ReadByte implements io.ByteReader.
func (s *Span) ReadByte() (byte, error) {
	if s.length == 0 {
		return 0, errSpanEnded
	}
	b := s.chunks[0][s.offset]
	s.Cut(1)
	return b, nil
}

// CopyTo copies the range into dst, which has its length.
func (s *Span) CopyTo(dst []byte) {
	for i, offset := 0, s.offset; len(dst) > 0; i, offset = i+1, 1 {
		copied := copy(dst, s.chunks[i][offset:])
		dst = dst[copied:]
	}
}

// Bytes returns the range, which the caller must not change. Only a range over several chunks is copied.
func (s *Span) Bytes() []byte {
	if s.length == 0 {
		return nil
	}
	if first := s.chunks[0][s.offset:]; len(first) >= s.Len() {
		return first[:s.length]
	}
	joined := make([]byte, s.length)
	s.CopyTo(joined)
	return joined
}
