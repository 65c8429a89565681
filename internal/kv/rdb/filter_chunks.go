package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/distributedstorage/ds/internal/kv/bloom"
)

// In a Record, a Bloom filter is a collection of chunks, as BF.SCANDUMP returns them: the Name of a member is its
// cursor in decimal, and the Value its bytes. The first one is the header. The others follow by ascending offset.
// They may have any size, and the bytes between them are zero.

// HeaderCursor is the cursor of a filter's header. That of any other chunk is the offset of its end plus 1.
const HeaderCursor = "1"

// ErrInvalidFilter means that the store would refuse the chunks of a filter.
var ErrInvalidFilter = errors.New("is not a supported Bloom filter")

// VisitFilter checks the chunks of a filter. It calls begin with the header, and add with each other chunk.
func VisitFilter(chunks Members, begin func(*bloom.Filter) error, add func(offset uint64, bits []byte) error) error {
	var size, end uint64 // of all bits, and of those so far
	return chunks(func(m *Member) error {
		if size == 0 {
			f, err := parseHeaderChunk(m)
			if err != nil {
				return fmt.Errorf("%w: %w", ErrInvalidFilter, err)
			}
			size = f.Bytes()
			return begin(&f)
		}
		cursor, err := strconv.ParseUint(string(m.Name), 10, 64)
		if err != nil || cursor <= end+uint64(len(m.Value)) || cursor > size+1 {
			return fmt.Errorf("%w: the chunk with the cursor %.30q is out of order or out of range", ErrInvalidFilter, m.Name)
		}
		end = cursor - 1
		return add(end-uint64(len(m.Value)), m.Value)
	})
}

func parseHeaderChunk(m *Member) (bloom.Filter, error) {
	if string(m.Name) != HeaderCursor {
		return bloom.Filter{}, errors.New("its first chunk is not the header, whose cursor is " + HeaderCursor)
	}
	return bloom.ParseHeader(m.Value)
}

// HeaderChunk returns the first member of a filter.
func HeaderChunk(f *bloom.Filter) *Member {
	return &Member{Name: []byte(HeaderCursor), Value: f.AppendHeader(nil)}
}

// CountFilterItems returns the number of a filter's items if the chunk is its header, and otherwise 0.
func CountFilterItems(m *Member) int64 {
	if string(m.Name) != HeaderCursor {
		return 0
	}
	f, _ := bloom.ParseHeader(m.Value)
	return int64(f.Items())
}

// ChunkLimit says which bytes a Chunker joins.
type ChunkLimit struct {
	Bytes uint64 // of a chunk
	Zeros uint64 // that it fills in between two blocks
}

// SparseChunks has about the bytes that the store keeps of a filter.
var SparseChunks = ChunkLimit{Bytes: 4 << 10}

// blockBytes is the unit in which a Chunker leaves out zeros.
const blockBytes = 64

// zeros is read-only.
var zeros [4 << 10]byte

// Chunker turns the bits of a filter into chunks that BF.LOADCHUNK accepts: each stays within its layer.
type Chunker struct {
	filter *bloom.Filter
	size   uint64 // of its bits
	limit  ChunkLimit
	visit  func(*Member) error

	pending       Member
	start, maxEnd uint64 // of the pending chunk
}

// NewChunker returns a Chunker that passes the chunks after the header to visit.
func NewChunker(f *bloom.Filter, limit ChunkLimit, visit func(*Member) error) *Chunker {
	return &Chunker{filter: f, size: f.Bytes(), limit: limit, visit: visit}
}

// Add takes bytes that follow those of the previous call. It ignores any beyond the end of the filter.
func (c *Chunker) Add(offset uint64, bits []byte) error {
	bits = bits[:min(uint64(len(bits)), c.size-min(offset, c.size))]
	for len(bits) > 0 {
		n := min(uint64(len(bits)), blockBytes)
		if !bytes.Equal(bits[:n], zeros[:n]) {
			err := c.extendTo(offset)
			if err != nil {
				return err
			}
			n = min(n, c.maxEnd-offset)
			c.pending.Value = append(c.pending.Value, bits[:n]...)
		}
		offset, bits = offset+n, bits[n:]
	}
	return nil
}

// extendTo makes the pending chunk end at an offset, with room for more. It starts a new one if necessary.
func (c *Chunker) extendTo(offset uint64) error {
	gap := offset - c.start - uint64(len(c.pending.Value))
	if offset < c.maxEnd && gap <= c.limit.Zeros {
		c.pending.Value = append(c.pending.Value, make([]byte, gap)...)
		return nil
	}
	err := c.Flush()
	c.start, c.maxEnd = offset, c.filter.ChunkEnd(offset, c.limit.Bytes)
	return err
}

// Flush passes on the pending chunk.
func (c *Chunker) Flush() error {
	m := &c.pending
	if len(m.Value) == 0 {
		return nil
	}
	m.Name = strconv.AppendUint(m.Name[:0], c.start+uint64(len(m.Value))+1, 10)
	err := c.visit(m)
	m.Value, c.maxEnd = m.Value[:0], 0
	return err
}

// Rechunk checks the chunks of a key, and returns the same filter in chunks of another size.
func Rechunk(key []byte, chunks Members, limit ChunkLimit) Members {
	return func(visit func(*Member) error) error {
		var c Chunker
		begin := func(f *bloom.Filter) error {
			c = *NewChunker(f, limit, visit)
			return visit(HeaderChunk(f))
		}
		err := VisitFilter(chunks, begin, c.Add)
		if errors.Is(err, ErrInvalidFilter) {
			return fmt.Errorf("the value of %.60q %w", key, err)
		}
		if err != nil {
			return err
		}
		return c.Flush()
	}
}
