package command

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/distributedstorage/ds/internal/kv/tree"
)

// pieces is an open paged string. Each item of tree 0 is a piece:
//
//	key    | offset in the string, 4 bytes, big-endian |
//	value  | at least one byte of the string |
//
// Pieces do not overlap, and the last one ends where the string does. The bytes between two pieces are zero, so
// a write at a high offset costs no more than any other. New pieces are aligned to tree.Config.PieceBytes, which
// is not part of the format.
//
// Up to --max-value, SET writes one record without a read, and only a partial write cuts a long string into pieces.
// Rejected: paging every long string, which would make cached files depend on all partitions; pieces addressed by
// rank, with which one bit at a high offset writes all zeros before it; larger pieces, which do not fit into the
// tree's buffers.
//
// Above --max-value a string is always paged, so that limit still bounds every record. The transaction budget bounds
// a command that needs the whole string, and the parser discards a longer value as it arrives. GET streams a
// snapshot, because new keys can lower that budget after the write. BITOP works in windows. Rejected: letting BITOP
// fail at that budget, because an append-only file or a replication stream may contain it.
type pieces struct {
	c    *tree.Collection
	e    *Env
	size int // of a new piece

	length  int // of the string, or unknownLength
	scratch []byte
}

const (
	unknownLength = -1
	pieceKeySize  = 4
)

// zeros is a read-only block that stands for the gaps between pieces.
var zeros [4 << 10]byte

func openPieces(record []byte, e *Env) *pieces {
	return &pieces{c: e.Trees.Open(record), e: e, size: e.Trees.Cache.PieceBytes(), length: unknownLength}
}

// ReadPieces returns the bytes [from, to) of a collection whose tree 0 has the format of a paged string. It reserves
// their memory as for a reply.
func ReadPieces(c *tree.Collection, from, to int, e *Env) []byte {
	return (&pieces{c: c, e: e}).copyRange(from, to)
}

// WritePieces writes b at an offset of such a collection. New pieces are aligned to pieceBytes.
func WritePieces(c *tree.Collection, pieceBytes int, b []byte, offset int, e *Env) {
	(&pieces{c: c, e: e, size: pieceBytes, length: unknownLength}).writeAt(b, offset)
}

// PieceOffset returns the offset of a piece in its string.
func PieceOffset(it tree.Item) int { return int(binary.BigEndian.Uint32(it.Key)) }

// len returns the length of the string. It needs the last leaf, so commands ask only if they must.
func (p *pieces) len() int {
	if p.length == unknownLength {
		start, last := p.at(p.c.Len(0) - 1)
		p.length = start + len(last)
	}
	return p.length
}

// at returns the piece of a rank with its offset, or an empty one at offset 0.
func (p *pieces) at(rank int) (start int, piece []byte) {
	it, ok := p.c.At(0, rank)
	if !ok {
		return 0, nil
	}
	return PieceOffset(it), it.Value
}

// countBefore returns the number of pieces that start before an offset.
func (p *pieces) countBefore(offset int) int {
	var key [pieceKeySize]byte
	binary.BigEndian.PutUint32(key[:], uint32(offset))
	rank, _, _ := p.c.Find(0, key[:])
	return rank
}

// visit yields the stored parts of the bytes [from, to) with their offsets.
func (p *pieces) visit(from, to int, yield func(int, []byte) bool) {
	if from >= to {
		return
	}
	first, end := p.countBefore(from+1), p.countBefore(to)
	if !p.e.Trees.Lacks() { // otherwise the rank before may be in a leaf that is not needed
		first--
	}
	for it := range p.c.Items(0, first, end) {
		start := PieceOffset(it)
		low, high := max(from, start), min(to, start+len(it.Value))
		if low < high && !yield(low, it.Value[low-start:high-start]) {
			return
		}
	}
}

// visitWithZeros is like visit, but also yields the gaps.
func (p *pieces) visitWithZeros(from, to int, yield func(int, []byte) bool) {
	more := true
	fillUntil := func(end int) {
		for more && from < end && !p.e.Trees.Lacks() {
			gap := zeros[:min(len(zeros), end-from)]
			p.e.ChargeBytes(len(gap))
			more = yield(from, gap)
			from += len(gap)
		}
	}
	p.visit(from, to, func(start int, part []byte) bool {
		fillUntil(start)
		more = more && yield(start, part)
		from = start + len(part)
		return more
	})
	fillUntil(to)
}

// copyTo copies the bytes from an offset on to b, which must be zeroed.
func (p *pieces) copyTo(b []byte, offset int) {
	p.visit(offset, offset+len(b), func(start int, part []byte) bool {
		copy(b[start-offset:], part)
		return true
	})
}

// copyRange returns the bytes [from, to) in new memory, which it reserves as for a reply.
func (p *pieces) copyRange(from, to int) []byte {
	p.e.ReserveReply(to - from)
	p.e.Trees.Charge((to - from) / len(zeros)) // the gaps are not free either
	p.e.Heap.MakeRoom(to - from)
	b := make([]byte, to-from)
	p.copyTo(b, from)
	return b
}

// writeAt implements stringValue.WriteAt.
func (p *pieces) writeAt(b []byte, offset int) {
	if len(b) > p.size {
		p.e.ReserveForPieces(len(b))
		p.visit(offset, offset+len(b), func(int, []byte) bool { return true }) // requests all pages at once
	}
	for len(b) > 0 {
		rank := p.countBefore(offset + 1)
		if p.e.Trees.Lacks() {
			return
		}
		start, piece := p.at(rank - 1)
		if rank == p.c.Len(0) && start+len(piece) <= p.alignDown(offset) {
			p.appendAt(b, offset)
			return
		}
		n := p.writePiece(rank, start, piece, b, offset)
		b, offset = b[n:], offset+n
	}
}

// ReserveForPieces gets the memory for writing this many bytes of pieces, as for a reply.
func (e *Env) ReserveForPieces(bytes int) {
	const copies = 2 // until a checkpoint, the bytes are in the log and in the changed nodes
	e.ReserveReply(copies * min(bytes, e.Trees.Cache.LongLogBytes()))
}

func (p *pieces) alignDown(offset int) int { return offset - offset%p.size }

// writePiece writes the beginning of b to one piece, and returns the number of bytes written. rank pieces start
// at or before the offset, and old at start is the last of them.
func (p *pieces) writePiece(rank, start int, old, b []byte, offset int) int {
	end := start + len(old)
	limit, cell := end, p.alignDown(offset)
	if offset >= end {
		limit = min(cell+p.size, p.startOf(rank))
	}
	b = b[:min(len(b), limit-offset)]
	needsNewPiece := offset >= end && (old == nil || start < cell)
	if needsNewPiece {
		p.c.Insert(0, rank, p.newItem(max(cell, end), nil, b, offset))
	} else {
		p.c.Replace(0, rank-1, p.newItem(start, old, b, offset))
	}
	p.length = unknownLength
	return len(b)
}

// startOf returns the offset of the piece of a rank, or math.MaxInt if there is none.
func (p *pieces) startOf(rank int) int {
	start, piece := p.at(rank)
	if piece == nil {
		return math.MaxInt
	}
	return start
}

// appendAt writes b to new pieces behind the last one. It leaves out those that are zero, except at the end.
func (p *pieces) appendAt(b []byte, offset int) {
	p.length = offset + len(b)
	for len(b) > 0 {
		cell := p.alignDown(offset)
		part := b[:min(len(b), cell+p.size-offset)]
		if len(part) == len(b) || !bytes.Equal(part, zeros[:len(part)]) {
			p.c.Insert(0, p.c.Len(0), p.newItem(cell, nil, part, offset))
		} else {
			p.e.Trees.Charge(1)
		}
		b, offset = b[len(part):], offset+len(part)
	}
}

// beginLongString returns a new string to which a long run will append windows, up to a length.
func beginLongString(length int, e *Env) *pieces {
	e.Trees.RequireLongRun()
	e.ReserveForPieces(length)
	return openPieces(nil, e)
}

func (p *pieces) windowBytes() int {
	const piecesPerWindow = 256
	return piecesPerWindow * p.size
}

// appendWindow is appendAt for a part of a string of this length. It leaves out one that is zero, except at the end.
func (p *pieces) appendWindow(window []byte, offset, length int) {
	p.e.ChargeBytes(len(window))
	isLast := offset+len(window) == length
	if isLast || bytes.Count(window, []byte{0}) < len(window) {
		p.appendAt(window, offset)
	}
}

// newItem returns the piece at start that results from writing b over old. It is valid until the next call.
func (p *pieces) newItem(start int, old, b []byte, offset int) tree.Item {
	p.scratch = append(binary.BigEndian.AppendUint32(p.scratch[:0], uint32(start)), old...)
	growth := max(0, offset+len(b)-start-len(old))
	p.scratch = append(p.scratch, make([]byte, growth)...)
	it := tree.Item{Key: p.scratch[:pieceKeySize], Value: p.scratch[pieceKeySize:]}
	copy(it.Value[offset-start:], b)
	return it
}

// streamString returns the reply of GET for a paged string of that length, as a Stream. It first reads all pages,
// because a damaged one in the middle of the reply could only close the connection.
func (r *Record) streamString(length int, e *Env) Reply {
	r.openString(e).pieces.visit(0, length, func(int, []byte) bool { return true })
	sliceBytes := e.Trees.Cache.StreamBytes
	all := Range{Kind: Bulk, To: length, Bytes: func(c *tree.Collection, from, to int) []byte {
		p, b := pieces{c: c}, make([]byte, min(to-from, sliceBytes))
		for it := range c.Items(0, max(0, p.countBefore(from+1)-1), p.countBefore(from+len(b))) {
			start := PieceOffset(it) - from
			if low, high := max(0, start), min(len(b), start+len(it.Value)); low < high {
				copy(b[low:high], it.Value[low-start:])
			}
		}
		return b
	}}
	return r.LookedUp(Reply{Kind: Bulk, N: int64(length), Stream: &Stream{all, bytes.Clone(r.Value)}})
}
