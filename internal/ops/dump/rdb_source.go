package dump

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
)

// source reads the parts of RDB. After the first error all that it gives is empty.
type source struct {
	r   *bufio.Reader
	sum uint64
	at  int64 // bytes read
	err error
	b   [16]byte
	lzf lzfReader
}

func (s *source) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format+", at byte %d", append(args, s.at)...)
	}
}

func (s *source) failed(err error) {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		s.fail("it ends too early")
	} else if s.err == nil {
		s.err = err
	}
}

// Read implements io.Reader.
func (s *source) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.r.Read(p)
	s.sum, s.at = checksum(s.sum, p[:n]), s.at+int64(n)
	if err != nil { // callers ask only for bytes that the file has announced, so io.EOF is an error too
		s.failed(err)
	}
	return n, s.err
}

// take returns the next n bytes, 16 at most. They are valid until the next call.
func (s *source) take(n int) []byte {
	b := s.b[:n]
	if _, err := io.ReadFull(s, b); err != nil {
		s.failed(err)
		clear(b)
	}
	return b
}

func (s *source) byte() byte { return s.take(1)[0] }

// length returns a length, or how a text is packed.
func (s *source) length() (n uint64, packed bool) {
	first := s.byte()
	switch {
	case first < 0x40:
		return uint64(first), false
	case first < 0x80:
		return uint64(first&0x3f)<<8 | uint64(s.byte()), false
	case first == 0x80:
		return uint64(binary.BigEndian.Uint32(s.take(4))), false
	case first == 0x81:
		return binary.BigEndian.Uint64(s.take(8)), false
	case first < 0xc0:
		s.fail("no length begins with %#x", first)
		return 0, false
	}
	return uint64(first & 0x3f), true
}

func (s *source) count() uint64 {
	n, packed := s.length()
	if packed {
		s.fail("a number is missing")
		return 0
	}
	return n
}

// longest is the longest text that Redis has, in bytes.
const longest = 512 << 20

// text returns a text as a stream.
func (s *source) text() (int64, io.Reader) {
	n, packed := s.length()
	if !packed {
		if n > longest {
			s.fail("a text has %d bytes, which is more than Redis allows", n)
			n = 0
		}
		return int64(n), io.LimitReader(s, int64(n))
	}
	var b []byte
	switch n {
	case 0:
		b = strconv.AppendInt(nil, int64(int8(s.byte())), 10)
	case 1:
		b = strconv.AppendInt(nil, int64(int16(binary.LittleEndian.Uint16(s.take(2)))), 10)
	case 2:
		b = strconv.AppendInt(nil, int64(int32(binary.LittleEndian.Uint32(s.take(4)))), 10)
	case 3:
		return s.compressed()
	default:
		s.fail("a text is packed in an unknown way (%d)", n)
	}
	return int64(len(b)), bytes.NewReader(b)
}

// compressed returns a text that was compressed by LZF, as a stream.
func (s *source) compressed() (int64, io.Reader) {
	packed, size := s.count(), s.count()
	if max(packed, size) > longest {
		s.fail("a text has %d bytes, which is more than Redis allows", max(packed, size))
		packed, size = 0, 0
	}
	s.lzf.reset(s, int64(packed), int64(size))
	return int64(size), &s.lzf
}

func (s *source) skip(n int64) {
	if _, err := io.CopyN(io.Discard, s, n); err != nil {
		s.failed(err)
	}
}

func (s *source) skipText() {
	n, packed := s.length()
	switch {
	case !packed && n > longest:
		s.fail("a text has %d bytes, which is more than Redis allows", n)
	case !packed:
		s.skip(int64(n))
	case n < 3:
		s.take(1 << n)
	case n == 3:
		packed := s.count()
		s.count()
		s.skip(int64(min(packed, longest)))
	default:
		s.fail("a text is packed in an unknown way (%d)", n)
	}
}
