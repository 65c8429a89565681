package engine

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/zeebo/xxh3"
)

// A saved index is a preamble and a sequence of pieces, of which only the last is empty. It has the values of the
// rows, from which Load builds the dictionaries again.
//
//	preamble: savedFormat, and the definition's fingerprint
//	piece:    the length of the rows, their checksum, a checksum of these two, and the rows
//
// Each of these numbers has eight bytes. The last checksum is seeded with the one before, or with the fingerprint, so
// pieces can't be dropped or exchanged.
const (
	// savedFormat must change whenever a document would yield other cells than before, or a row is encoded otherwise.
	savedFormat      = "dsrows01"
	preambleBytes    = len(savedFormat) + 8
	pieceHeaderBytes = 24
	pieceBytes       = 1 << 20
)

var (
	errOtherFormat     = errors.New("the saved index has another format")
	errOtherDefinition = errors.New("the saved index has another definition")
	errDamaged         = errors.New("the saved index is damaged")
)

// Saver encodes an index in pieces, so that the caller can release its lock between them. A row that changes meanwhile
// is saved in one of its versions, or not at all. A comparison after Load repairs that.
type Saver struct {
	index   *Index
	started bool
	next    uint32 // the first row of the next piece
	chain   uint64
	cell    cell
}

// NewSaver returns a Saver that begins with the first row.
func (x *Index) NewSaver() *Saver { return &Saver{index: x, chain: x.definition.fingerprint} }

// AppendNext appends the next piece, and reports whether another follows. It only reads the index.
func (s *Saver) AppendNext(b []byte) (_ []byte, more bool) {
	if !s.started {
		b = little.AppendUint64(append(b, savedFormat...), s.chain)
		s.started = true
	}
	start := len(b) + pieceHeaderBytes
	b = append(b, make([]byte, pieceHeaderBytes)...)
	for ; int(s.next) < len(s.index.marks) && len(b)-start < pieceBytes; s.next++ {
		if s.index.marks[s.next] != unused {
			b = s.appendRow(b, s.next)
		}
	}
	header, rows := b[start-pieceHeaderBytes:start], b[start:]
	little.PutUint64(header, uint64(len(rows)))
	little.PutUint64(header[8:], xxh3.Hash(rows))
	s.chain = xxh3.HashSeed(header[:16], s.chain)
	little.PutUint64(header[16:], s.chain)
	return b, len(rows) > 0
}

func (s *Saver) appendRow(b []byte, row uint32) []byte {
	x := s.index
	b = appendCounted(b, x.keys.text(row))
	b = little.AppendUint64(b, x.versions[row].Seq)
	b = little.AppendUint64(b, x.versions[row].Checksum)
	b = binary.AppendUvarint(b, uint64(x.expiry.get(row)))
	b = binary.AppendUvarint(b, uint64(x.fieldExpiry.get(row)))
	b = appendCounted(b, x.causes.get(row))
	for i, c := range x.columns {
		c.read(row, &s.cell)
		s.cell.present = x.present[i] != nil && x.present[i].Contains(row)
		b = s.cell.appendEncoded(b)
		s.cell.reset()
	}
	return b
}

// appendEncoded appends twice the number of elements, plus 1 if the cell is present, and then the elements.
func (c *cell) appendEncoded(b []byte) []byte {
	header := uint64(len(c.texts)+len(c.numbers)+len(c.vectors)) * 2
	if c.present {
		header++
	}
	b = binary.AppendUvarint(b, header)
	for _, text := range c.texts {
		b = appendCounted(b, text)
	}
	for _, number := range c.numbers {
		b = little.AppendUint64(b, math.Float64bits(number))
	}
	for _, element := range c.vectors {
		b = little.AppendUint32(b, math.Float32bits(element))
	}
	return b
}

// Load decodes what a Saver has written for an equal definition, and reads no byte beyond it. fill must fill its
// argument with the next bytes, like io.ReadFull. Load returns ErrTooLarge once the index exceeds maxMemory bytes.
// For maxRowBytes and shelf, see New.
func Load(d *Definition, fill func(b []byte) error, maxMemory, maxRowBytes int64, shelf Shelf) (*Index, error) {
	preamble := make([]byte, preambleBytes)
	if err := fill(preamble); err != nil {
		return nil, err
	}
	if string(preamble[:len(savedFormat)]) != savedFormat {
		return nil, errOtherFormat
	}
	if little.Uint64(preamble[len(savedFormat):]) != d.fingerprint {
		return nil, errOtherDefinition
	}
	x := New(d, maxRowBytes, shelf)
	if err := x.loadPieces(&pieceReader{fill: fill, chain: d.fingerprint}, maxMemory); err != nil {
		x.Close()
		return nil, err
	}
	return x, nil
}

func (x *Index) loadPieces(pieces *pieceReader, maxMemory int64) error {
	for {
		rows, err := pieces.readNext()
		if err != nil || len(rows) == 0 {
			return err
		}
		if err := x.loadRows(rows); err != nil {
			return err
		}
		if x.Memory() > maxMemory {
			return ErrTooLarge
		}
	}
}

// Compact returns a copy without the memory that the index keeps for removed rows. All its rows are confirmed.
// Compact only reads the index. It returns ErrTooLarge once the copy exceeds maxMemory bytes, or the error of stop.
func (x *Index) Compact(maxMemory int64, stop func() error) (*Index, error) {
	compacted := New(x.definition, x.maxRowBytes, x.shelf)
	if err := x.copyRows(compacted, maxMemory, stop); err != nil {
		compacted.Close()
		return nil, err
	}
	return compacted, nil
}

func (x *Index) copyRows(to *Index, maxMemory int64, stop func() error) error {
	saver := x.NewSaver()
	var encoded []byte
	for row, m := range x.marks {
		if m == unused {
			continue
		}
		encoded = saver.appendRow(encoded[:0], uint32(row))
		if err := cmp.Or(stop(), to.loadRows(encoded)); err != nil {
			return err
		}
		if x.missing.Contains(uint32(row)) { // the encoding omits that, because a comparison follows each Load
			to.missing.Add(to.lastFailed)
		}
		if to.Memory() > maxMemory {
			return ErrTooLarge
		}
	}
	return nil
}

type pieceReader struct {
	fill   func(b []byte) error
	chain  uint64
	buffer []byte
}

// readNext returns the rows of the next piece, which are valid until the next call.
func (r *pieceReader) readNext() ([]byte, error) {
	header := make([]byte, pieceHeaderBytes)
	if err := r.fill(header); err != nil {
		return nil, err
	}
	r.chain = xxh3.HashSeed(header[:16], r.chain)
	if little.Uint64(header[16:]) != r.chain {
		return nil, errDamaged
	}
	// The buffer grows with the bytes that arrive, so a wrong length allocates nothing.
	r.buffer = r.buffer[:0]
	for missing := little.Uint64(header); missing > 0; {
		have, step := len(r.buffer), int(min(missing, pieceBytes))
		r.buffer = slices.Grow(r.buffer, step)[:have+step]
		if err := r.fill(r.buffer[have:]); err != nil {
			return nil, err
		}
		missing -= uint64(step)
	}
	if little.Uint64(header[8:]) != xxh3.Hash(r.buffer) {
		return nil, errDamaged
	}
	return r.buffer, nil
}

func (x *Index) loadRows(rows []byte) error {
	for r := (rowDecoder{rest: rows}); len(r.rest) > 0; {
		key := r.nextCounted()
		var header rowHeader
		header.version.Seq = r.nextFixed()
		header.version.Checksum = r.nextFixed()
		header.expiry = int64(r.nextVarint())
		header.fieldExpiry = int64(r.nextVarint())
		header.cause = string(r.nextCounted())
		for i, f := range x.definition.fields {
			r.decodeCell(f, &x.cells[i])
		}
		if r.damaged {
			return errDamaged
		}
		x.store(key, header)
	}
	return nil
}

// rowDecoder reads untrusted bytes. After it has found damage, it returns zero values.
type rowDecoder struct {
	rest    []byte
	damaged bool
}

// require notes damage unless a condition holds, and returns the condition.
func (r *rowDecoder) require(ok bool) bool {
	if !ok {
		*r = rowDecoder{damaged: true}
	}
	return ok
}

func (r *rowDecoder) nextBytes(n uint64) []byte {
	if !r.require(n <= uint64(len(r.rest))) {
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *rowDecoder) nextFixed() uint64 {
	b := r.nextBytes(8)
	if r.damaged {
		return 0
	}
	return little.Uint64(b)
}

func (r *rowDecoder) nextVarint() uint64 {
	n, size := binary.Uvarint(r.rest)
	if !r.require(size > 0) {
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *rowDecoder) nextCounted() []byte { return r.nextBytes(r.nextVarint()) }

func (r *rowDecoder) decodeCell(f *field, c *cell) {
	header := r.nextVarint()
	c.present = header%2 == 1
	count := header / 2
	if !r.require(count <= uint64(len(r.rest))) {
		return
	}
	switch f.kind {
	case tagField, textField:
		for range count {
			c.texts = append(c.texts, r.nextCounted())
		}
	case numericField, geoField:
		r.require(f.kind == numericField || count%2 == 0)
		for b := range slices.Chunk(r.nextBytes(8*count), 8) {
			c.numbers = append(c.numbers, math.Float64frombits(little.Uint64(b)))
		}
		r.require(!slices.ContainsFunc(c.numbers, math.IsNaN))
	case vectorField:
		r.require(count%uint64(f.space.width()) == 0)
		for b := r.nextBytes(4 * count); len(b) > 0; b = b[4:] {
			c.vectors = append(c.vectors, math.Float32frombits(little.Uint32(b)))
		}
	}
}
