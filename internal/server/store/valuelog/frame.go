package valuelog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/zeebo/xxh3"
)

// This file defines the on-disk format of frames, and a buffered reader for them.
// position is a log position: a segment's generation in the upper 32 bits, and an offset in the lower 32.
type position uint64

func makePosition(generation uint32, offset int64) position {
	return position(generation)<<32 | position(offset)
}

func (p position) generation() uint32 { return uint32(p >> 32) }
func (p position) offset() uint32     { return uint32(p) }

// header is the header of a frame.
type header struct {
	values    uint32   // length of the values, in bytes
	entries   uint32   // length of the entries, in bytes
	valuesSum uint64   // chained hash of the values: each is seeded with the previous result
	lsn       uint64   // LSN after this frame
	synced    position // the log was durable up to here when the frame was written
	state     uint64   // checksum of the volume's state after this frame
}

// An encoded header consists of a checksum over the rest of the header and the entries, the generation's
// magic number, and the fields.
const headerSize = 8 + 4 + 4 + 4 + 8 + 8 + 8 + 8

// frameMagic returns the number that distinguishes a generation's frames from any other bytes in the file.
// Recovery searches for it after an invalid frame.
func frameMagic(generation uint32) uint32 {
	return uint32(xxh3.HashSeed(nil, uint64(generation)+0x76616c7565)) | 1
}

// seal encodes the header into dst, for a frame at position p with the given entries.
func (h *header) seal(dst, entries []byte, p position) {
	h.entries = uint32(len(entries))
	le := binary.LittleEndian
	le.PutUint32(dst[8:], frameMagic(p.generation()))
	le.PutUint32(dst[12:], h.values)
	le.PutUint32(dst[16:], h.entries)
	le.PutUint64(dst[20:], h.valuesSum)
	le.PutUint64(dst[28:], h.lsn)
	le.PutUint64(dst[36:], uint64(h.synced))
	le.PutUint64(dst[44:], h.state)
	le.PutUint64(dst, frameChecksum(dst, entries, p))
}

func frameChecksum(head, entries []byte, p position) uint64 {
	return xxh3.HashSeed(entries, xxh3.HashSeed(head[8:headerSize], uint64(p)))
}

func decodeHeader(b []byte) header {
	le := binary.LittleEndian
	return header{
		values: le.Uint32(b[12:]), entries: le.Uint32(b[16:]), valuesSum: le.Uint64(b[20:]),
		lsn: le.Uint64(b[28:]), synced: position(le.Uint64(b[36:])), state: le.Uint64(b[44:]),
	}
}

// frame is a decoded frame. Its body is valid until the next read.
type frame struct {
	header
	start int64
	body  []byte // the values, then the entries
}

// values returns the concatenated values of the frame's records. They start at file offset valuesAt.
func (f *frame) values() []byte { return f.body[:f.header.values] }

func (f *frame) valuesAt() int64 { return f.start + headerSize }

func (f *frame) entries() decoder { return decoder{rest: f.body[f.header.values:]} }

// frameReader reads the frames of a file.
type frameReader struct {
	file       vfs.File
	generation uint32
	size       int64
	at         int64 // offset of the next frame

	window []byte // buffered part of the file
	from   int64  // file offset of window
}

// windowSize is the read buffer size, in bytes.
const windowSize = 1 << 20

// errNoFrame means that there is no complete, valid frame at an offset.
var errNoFrame = errors.New("no frame")

func ignoreNoFrame(err error) error {
	if err == errNoFrame {
		return nil
	}
	return err
}

// bytes returns a range of the file, valid until the next call.
func (r *frameReader) bytes(from, length int64) ([]byte, error) {
	if from < 0 || length < 0 || from+length > r.size {
		return nil, errNoFrame
	}
	if from < r.from || from+length > r.from+int64(len(r.window)) {
		if err := r.fill(from, max(length, windowSize)); err != nil {
			return nil, err
		}
	}
	if from+length > r.from+int64(len(r.window)) { // the file has shrunk
		return nil, errNoFrame
	}
	return r.window[from-r.from : from-r.from+length], nil
}

func (r *frameReader) fill(from, length int64) error {
	length = min(length, r.size-from)
	if int64(cap(r.window)) < length {
		r.window = make([]byte, length)
	}
	r.window, r.from = r.window[:length], from
	n, err := r.file.ReadAt(r.window, from)
	r.window = r.window[:n]
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// hasNext reports whether the next frame is fully buffered.
func (r *frameReader) hasNext() bool {
	left := r.window[min(max(r.at-r.from, 0), int64(len(r.window))):]
	if len(left) < headerSize {
		return false
	}
	h := decodeHeader(left)
	return headerSize+int64(h.values)+int64(h.entries) <= int64(len(left))
}

// next reads the frame at r.at and verifies its header and entries. The caller can verify the values
// against valuesSum.
func (r *frameReader) next(f *frame) error {
	b, err := r.bytes(r.at, headerSize)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(b[8:]) != frameMagic(r.generation) {
		return errNoFrame
	}
	head := [headerSize]byte(b)
	*f = frame{header: decodeHeader(b), start: r.at}
	length := int64(f.header.values) + int64(f.header.entries)
	if f.body, err = r.bytes(r.at+headerSize, length); err != nil {
		return err
	}
	if frameChecksum(head[:], f.body[f.header.values:], makePosition(r.generation, r.at)) != binary.LittleEndian.Uint64(head[:]) {
		return errNoFrame
	}
	r.at += headerSize + length
	return nil
}

// findNext is like next, but skips any bytes before the next valid frame.
func (r *frameReader) findNext(f *frame) error {
	const magicOffset, searchBytes = 8, 32 << 10
	magic := binary.LittleEndian.AppendUint32(nil, frameMagic(r.generation))
	for r.at+headerSize <= r.size {
		b, err := r.bytes(r.at, min(searchBytes, r.size-r.at))
		if err != nil {
			return err
		}
		i := bytes.Index(b[magicOffset:], magic)
		if i < 0 {
			r.at += int64(len(b) - magicOffset - len(magic) + 1)
			continue
		}
		r.at += int64(i)
		if err := r.next(f); err != errNoFrame {
			return err
		}
		r.at++
	}
	return errNoFrame
}
