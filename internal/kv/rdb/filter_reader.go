package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/bloom"
)

// A Bloom filter is a value of the module type MBbloom--. Its fields are these:
//
//	filter  | items | number of layers | options | growth | layer | layer | …
//	layer   | capacity | rate | hashes | bits per item | bits | 0 | bytes | items |
const (
	filterModuleID = 0x3016e5a289bef800 // without a version

	filterWithGrowth = filterModuleID | 4 // RedisBloom 2 and Redis 8
)

func init() {
	codecs[kv.TypeBloom] = codec{code: typeModule, encode: (*encoder).encodeFilter}

	moduleTypes[filterWithGrowth] = keyType{
		layout: "m", kind: kv.TypeBloom, begin: (*Reader).beginFilter, read: (*memberDecoder).readFilter,
	}
	otherEncodings[filterModuleID] = "Bloom filter of another version of RedisBloom"
}

// filterState has the fields of a filter that precede its layers.
type filterState struct {
	bloom.Settings
	items, layers uint64
	key           []byte // for errors
}

// ErrFilterTooLarge means that the layers of a Bloom filter exceed the limit of their reader.
var ErrFilterTooLarge = errors.New("exceeds the store's limit")

// beginFilter reads those fields. If the store can't use the filter's bits, it returns the reason.
func (d *Reader) beginFilter() (problem string) {
	s := &d.members.filter
	s.key = d.record.Key
	s.items, s.layers = d.readUnsignedField(), d.readUnsignedField()
	options, growth := d.readUnsignedField(), d.readUnsignedField()
	s.Settings = bloom.Settings{Options: uint32(options), Growth: uint32(growth)}
	if d.err == nil && options != bloom.Scaling && options != bloom.NonScaling {
		return fmt.Sprintf("with the options %d (Bloom filter of an early RedisBloom)", options)
	}
	return ""
}

// readFilter reads the layers. The header, which comes first in a Record, describes them all. So the bits of all
// but the last wait in the spill.
func (m *memberDecoder) readFilter() {
	bits := &filterSink{decoder: m.decoder}
	f, last := m.readUpToLastBits()
	if m.err == nil {
		m.err = m.visit(HeaderChunk(f))
	}
	bits.chunks = NewChunker(f, SparseChunks, m.visit)
	m.recordError(m.spill.MoveTo(bits)) // after an error this only empties it
	if m.err != nil {
		return
	}
	m.copyBits(bits, last, f.Last().Bytes)
	if m.readUnsignedField() != f.Last().Items || m.readCount() != moduleEnd {
		m.fail("the layers of the Bloom filter %.60q do not agree with its totals", m.filter.key)
	}
	if m.err == nil {
		m.err = bits.chunks.Flush()
	}
}

// readUpToLastBits returns the filter, and the source of its last layer's bytes.
func (m *memberDecoder) readUpToLastBits() (f *bloom.Filter, last Source) {
	s := &m.filter
	f = &bloom.Filter{Settings: s.Settings}
	if s.layers == 0 || s.layers > bloom.MaxLayers {
		m.fail("the Bloom filter %.60q has %d layers", s.key, s.layers)
	}
	for m.err == nil {
		if uint64(len(f.Layers)) == s.layers-1 {
			layer, bits := m.beginLayer(f.Bytes(), m.maxFilter)
			layer.Items = s.items - f.Items()
			f.Layers, last = append(f.Layers, layer), bits
			break
		}
		layer, bits := m.beginLayer(f.Bytes(), m.maxSpill)
		m.copyBits(m.spill, bits, layer.Bytes)
		layer.Items = m.readUnsignedField()
		f.Layers = append(f.Layers, layer)
	}
	if err := f.Validate(); err != nil {
		m.fail("the Bloom filter %.60q is invalid: %w", s.key, err)
	}
	return f, last
}

// beginLayer reads a layer up to its bytes, which begin at start and may not end beyond limit.
func (m *memberDecoder) beginLayer(start, limit uint64) (layer bloom.Layer, bits Source) {
	layer.Capacity = m.readUnsignedField()
	layer.Rate = m.readDoubleField()
	layer.Hashes = uint32(min(m.readUnsignedField(), math.MaxUint32))
	layer.BitsPerItem = m.readDoubleField()
	layer.Bits = m.readUnsignedField()
	if m.readUnsignedField() != 0 {
		m.fail("the size of the Bloom filter %.60q is given as a power of two, which is not supported", m.filter.key)
	}
	m.expectField(moduleString)
	size, bits := m.readLongString()
	if uint64(size) > limit-start {
		m.fail("the Bloom filter %.60q %w of %d bytes", m.filter.key, ErrFilterTooLarge, limit)
	}
	layer.Bytes = uint64(size)
	return layer, bits
}

func (m *memberDecoder) copyBits(to Sink, from Source, size uint64) {
	for size > 0 && m.err == nil {
		n := min(size, skipBytes)
		if m.pace != nil { // few bytes of a payload can expand to many
			m.pace(int(n))
		}
		m.entry = m.readGrowing(m.entry, from, int64(n))
		_, err := to.Write(m.entry)
		m.recordError(err)
		size -= n
	}
}

// filterSink takes all bytes of a filter in order, until its decoder has failed.
type filterSink struct {
	decoder *decoder
	chunks  *Chunker
	offset  uint64
}

func (s *filterSink) Write(p []byte) (int, error) {
	if s.decoder.err == nil {
		s.decoder.err = s.chunks.Add(s.offset, p)
	}
	s.offset += uint64(len(p))
	return len(p), s.decoder.err
}

func (d *decoder) expectField(tag uint64) {
	if found := d.readCount(); found != tag {
		d.fail("a module's value has a field of kind %d instead of %d", found, tag)
	}
}

func (d *decoder) readUnsignedField() uint64 {
	d.expectField(moduleUnsigned)
	return d.readCount()
}

func (d *decoder) readDoubleField() float64 {
	d.expectField(moduleDouble)
	return math.Float64frombits(binary.LittleEndian.Uint64(d.readFixed(8)))
}
