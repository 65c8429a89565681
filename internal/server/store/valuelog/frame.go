package valuelog

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/zeebo/xxh3"
)

// position is a place in the log: the generation of a segment above the offset in it.
type position uint64

func at(generation uint32, offset int64) position {
	return position(generation)<<32 | position(offset)
}

func (p position) generation() uint32 { return uint32(p >> 32) }
func (p position) offset() uint32     { return uint32(p) }

// header begins a frame.
type header struct {
	values    uint32   // bytes
	entries   uint32   // bytes
	valuesSum uint64   // the hash of each value, seeded with that of the one before
	lsn       uint64   // the apply sequence that the frame leaves
	synced    position // everything before was on the disk when the frame was written
	state     uint64   // sum of all that the volume holds then
}

// A header has the checksum of what follows of it and of the entries, a mark of the segment's
// generation, and the fields.
const headerSize = 8 + 4 + 4 + 4 + 8 + 8 + 8 + 8

// mark tells the frames of a generation from anything else that a file has: it is looked for behind
// a damaged one.
func mark(generation uint32) uint32 {
	return uint32(xxh3.HashSeed(nil, uint64(generation)+0x76616c7565)) | 1
}

// seal writes the header, for entries that begin a frame at a position.
func (h *header) seal(dst, entries []byte, p position) {
	h.entries = uint32(len(entries))
	le := binary.LittleEndian
	le.PutUint32(dst[8:], mark(p.generation()))
	le.PutUint32(dst[12:], h.values)
	le.PutUint32(dst[16:], h.entries)
	le.PutUint64(dst[20:], h.valuesSum)
	le.PutUint64(dst[28:], h.lsn)
	le.PutUint64(dst[36:], uint64(h.synced))
	le.PutUint64(dst[44:], h.state)
	le.PutUint64(dst, sumOf(dst, entries, p))
}

func sumOf(head, entries []byte, p position) uint64 {
	return xxh3.HashSeed(entries, xxh3.HashSeed(head[8:headerSize], uint64(p)))
}

func decodeHeader(b []byte) header {
	le := binary.LittleEndian
	return header{
		values: le.Uint32(b[12:]), entries: le.Uint32(b[16:]), valuesSum: le.Uint64(b[20:]),
		lsn: le.Uint64(b[28:]), synced: position(le.Uint64(b[36:])), state: le.Uint64(b[44:]),
	}
}

// frame is one that was read. What it refers to is valid until the next one is.
type frame struct {
	header
	start int64
	body  []byte // the values, then the entries
}

// values are those of the records, one after the other; valuesAt is where they begin in the file.
func (f *frame) values() []byte { return f.body[:f.header.values] }

func (f *frame) valuesAt() int64 { return f.start + headerSize }

func (f *frame) entries() entries { return entries{rest: f.body[f.header.values:]} }

// reader reads the frames of a file.
type reader struct {
	file       vfs.File
	generation uint32
	size       int64
	at         int64 // of the next frame

	window []byte // of the file
	from   int64  // where it begins
}

// windowSize is how much of a file is read at a time, in bytes.
const windowSize = 1 << 20

// errNoFrame: there is none, or only a part of one.
var errNoFrame = errors.New("no frame")

// bytes gives a piece of the file, valid until the next call.
func (r *reader) bytes(from, length int64) ([]byte, error) {
	if from < 0 || length < 0 || from+length > r.size {
		return nil, errNoFrame
	}
	if from < r.from || from+length > r.from+int64(len(r.window)) {
		if err := r.fill(from, max(length, windowSize)); err != nil {
			return nil, err
		}
	}
	if from+length > r.from+int64(len(r.window)) { // the file is shorter than it was
		return nil, errNoFrame
	}
	return r.window[from-r.from : from-r.from+length], nil
}

func (r *reader) fill(from, length int64) error {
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

// hasNext reports whether the next frame is in the window already.
func (r *reader) hasNext() bool {
	left := r.window[min(max(r.at-r.from, 0), int64(len(r.window))):]
	if len(left) < headerSize {
		return false
	}
	h := decodeHeader(left)
	return headerSize+int64(h.values)+int64(h.entries) <= int64(len(left))
}

// next reads the frame at r.at. Whether its values are whole, valuesSum tells.
func (r *reader) next(f *frame) error {
	b, err := r.bytes(r.at, headerSize)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(b[8:]) != mark(r.generation) {
		return errNoFrame
	}
	head := [headerSize]byte(b)
	*f = frame{header: decodeHeader(b), start: r.at}
	length := int64(f.header.values) + int64(f.header.entries)
	if f.body, err = r.bytes(r.at+headerSize, length); err != nil {
		return err
	}
	if sumOf(head[:], f.body[f.header.values:], at(r.generation, r.at)) != binary.LittleEndian.Uint64(head[:]) {
		return errNoFrame
	}
	r.at += headerSize + length
	return nil
}
