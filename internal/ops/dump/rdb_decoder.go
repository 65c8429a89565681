package dump

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
)

// rdbDecoder reads the primitives of RDB. After the first error all its methods return zero values.
type rdbDecoder struct {
	r      *bufio.Reader
	sum    uint64
	offset int64 // bytes read
	err    error
	b      [16]byte
	lzf    lzfReader
}

func (s *rdbDecoder) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format+", at byte %d", append(args, s.offset)...)
	}
}

func (s *rdbDecoder) recordError(err error) {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		s.fail("it is truncated")
	} else if s.err == nil {
		s.err = err
	}
}

// Read implements io.Reader.
func (s *rdbDecoder) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.r.Read(p)
	s.sum, s.offset = checksum(s.sum, p[:n]), s.offset+int64(n)
	if err != nil { // callers request only bytes that the file has declared, so io.EOF is an error too
		s.recordError(err)
	}
	return n, s.err
}

// readFixed returns the next n bytes, at most 16. They are valid until the next call.
func (s *rdbDecoder) readFixed(n int) []byte {
	b := s.b[:n]
	if _, err := io.ReadFull(s, b); err != nil {
		s.recordError(err)
		clear(b)
	}
	return b
}

func (s *rdbDecoder) readByte() byte { return s.readFixed(1)[0] }

// readLength returns a length or, if packed, the number of a special string encoding.
func (s *rdbDecoder) readLength() (n uint64, packed bool) {
	first := s.readByte()
	switch {
	case first < 0x40:
		return uint64(first), false
	case first < 0x80:
		return uint64(first&0x3f)<<8 | uint64(s.readByte()), false
	case first == 0x80:
		return uint64(binary.BigEndian.Uint32(s.readFixed(4))), false
	case first == 0x81:
		return binary.BigEndian.Uint64(s.readFixed(8)), false
	case first < 0xc0:
		s.fail("invalid length prefix %#x", first)
		return 0, false
	}
	return uint64(first & 0x3f), true
}

func (s *rdbDecoder) readCount() uint64 {
	n, packed := s.readLength()
	if packed {
		s.fail("expected a length, but found an encoded string")
		return 0
	}
	return n
}

// maxStringBytes is the maximum length of a string in Redis.
const maxStringBytes = 512 << 20

// readString returns the length of a string and a reader for it.
func (s *rdbDecoder) readString() (int64, io.Reader) {
	n, packed := s.readLength()
	if !packed {
		if n > maxStringBytes {
			s.fail("a string has %d bytes, which is more than Redis allows", n)
			n = 0
		}
		return int64(n), io.LimitReader(s, int64(n))
	}
	var b []byte
	switch n {
	case 0:
		b = strconv.AppendInt(nil, int64(int8(s.readByte())), 10)
	case 1:
		b = strconv.AppendInt(nil, int64(int16(binary.LittleEndian.Uint16(s.readFixed(2)))), 10)
	case 2:
		b = strconv.AppendInt(nil, int64(int32(binary.LittleEndian.Uint32(s.readFixed(4)))), 10)
	case 3:
		return s.readLZFString()
	default:
		s.fail("a string has an unknown encoding (%d)", n)
	}
	return int64(len(b)), bytes.NewReader(b)
}

// readBytes reads a whole string into buf, which it overwrites.
func (s *rdbDecoder) readBytes(buf []byte) []byte {
	size, r := s.readString()
	buf, err := readGrowing(buf, r, size)
	if err != nil {
		s.recordError(err)
	}
	return buf
}

// readGrowing reads size bytes into buf, which it overwrites. It enlarges buf only as the bytes arrive.
func readGrowing(buf []byte, r io.Reader, size int64) ([]byte, error) {
	for buf = buf[:0]; int64(len(buf)) < size; {
		have := len(buf)
		more := int(min(size-int64(have), int64(max(have, 64<<10))))
		buf = slices.Grow(buf, more)[:have+more]
		if _, err := io.ReadFull(r, buf[have:]); err != nil {
			return buf[:0], err
		}
	}
	return buf, nil
}

// readLZFString is readString for an LZF-compressed string.
func (s *rdbDecoder) readLZFString() (int64, io.Reader) {
	packed, size := s.readCount(), s.readCount()
	if max(packed, size) > maxStringBytes {
		s.fail("a string has %d bytes, which is more than Redis allows", max(packed, size))
		packed, size = 0, 0
	}
	s.lzf.reset(s, int64(packed), int64(size))
	return int64(size), &s.lzf
}

func (s *rdbDecoder) skip(n int64) {
	if _, err := io.CopyN(io.Discard, s, n); err != nil {
		s.recordError(err)
	}
}

func (s *rdbDecoder) skipString() {
	n, packed := s.readLength()
	switch {
	case !packed && n > maxStringBytes:
		s.fail("a string has %d bytes, which is more than Redis allows", n)
	case !packed:
		s.skip(int64(n))
	case n < 3:
		s.readFixed(1 << n)
	case n == 3:
		packed := s.readCount()
		s.readCount()
		s.skip(int64(min(packed, maxStringBytes)))
	default:
		s.fail("a string has an unknown encoding (%d)", n)
	}
}
