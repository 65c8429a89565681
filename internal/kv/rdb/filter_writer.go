package rdb

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/bloom"
)

// filterEncoder writes the fields of a Bloom filter, which filter_reader.go describes.
type filterEncoder struct {
	*encoder
	filter *bloom.Filter
	layer  int    // the index of the current one
	offset uint64 // of the next byte, among those of all layers
	end    uint64 // of the current layer
	// packed takes the bytes of the current layer if that is compressed.
	packed *lzfWriter
}

// EncodeLongFilter returns the payload of a Bloom filter, of at most limit bytes.
func EncodeLongFilter(chunks Members, limit int64, pace Pace) ([]byte, error) {
	return encodeBounded(typeModule, limit, pace, func(e *encoder) error {
		return e.encodeFilter(&Record{Type: kv.TypeBloom, Members: chunks})
	})
}

// encodeFilter holds no more than a chunk in memory, unless the encoder has no sink.
func (e *encoder) encodeFilter(r *Record) error {
	f := &filterEncoder{encoder: e}
	err := VisitFilter(r.Members, f.beginFilter, f.writeAt)
	if err != nil {
		return err
	}
	if f.filter == nil {
		return fmt.Errorf("the Bloom filter %.60q has no header", r.Key)
	}
	err = f.writeAt(f.filter.Bytes(), nil)
	e.b = append(e.b, moduleEnd)
	return err
}

func (f *filterEncoder) beginFilter(filter *bloom.Filter) error {
	f.filter = filter
	f.b = appendLength(f.b, filterWithGrowth)
	f.b = appendUnsignedFields(f.b, filter.Items(), uint64(len(filter.Layers)), uint64(filter.Options), uint64(filter.Growth))
	f.beginLayer()
	return nil
}

// isMostlyZero reports whether a layer is large, and its items can have set few of its bytes.
func isMostlyZero(l *bloom.Layer) bool {
	const minBytes, bytesPerBit = 64 << 10, 16
	return l.Bytes >= minBytes && l.Items < l.Bytes/bytesPerBit/uint64(l.Hashes)
}

func (f *filterEncoder) beginLayer() {
	l := &f.filter.Layers[f.layer]
	f.b = appendDoubleField(appendUnsignedFields(f.b, l.Capacity), l.Rate)
	f.b = appendDoubleField(appendUnsignedFields(f.b, uint64(l.Hashes)), l.BitsPerItem)
	f.b = append(appendUnsignedFields(f.b, l.Bits, 0), moduleString)
	f.end += l.Bytes
	if f.spill != nil && isMostlyZero(l) {
		f.packed = &lzfWriter{out: encoder{to: f.spill}}
	} else {
		f.b = appendLength(f.b, l.Bytes)
	}
}

// endLayer also begins the next one.
func (f *filterEncoder) endLayer() error {
	l := &f.filter.Layers[f.layer]
	if f.packed != nil {
		err := f.encodePacked(f.packed, l.Bytes)
		if err != nil {
			return err
		}
		f.packed = nil
	}
	f.b = appendUnsignedFields(f.b, l.Items)
	f.layer++
	if f.layer < len(f.filter.Layers) {
		f.beginLayer()
	}
	return nil
}

// writeAt writes zeros up to an offset, and then the bits.
func (f *filterEncoder) writeAt(offset uint64, bits []byte) (err error) {
	for f.offset < offset && err == nil {
		err = f.write(zeros[:min(offset-f.offset, uint64(len(zeros)))])
	}
	if err != nil {
		return err
	}
	return f.write(bits)
}

func (f *filterEncoder) write(bits []byte) (err error) {
	for len(bits) > 0 && err == nil {
		n := min(uint64(len(bits)), f.end-f.offset)
		if f.packed != nil {
			err = f.packed.write(bits[:n])
		} else {
			_, err = f.Write(bits[:n])
		}
		f.offset, bits = f.offset+n, bits[n:]
		if f.offset == f.end && err == nil {
			err = f.endLayer()
		}
	}
	return err
}

func appendUnsignedFields(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = appendLength(append(b, moduleUnsigned), n)
	}
	return b
}

func appendDoubleField(b []byte, x float64) []byte {
	return binary.LittleEndian.AppendUint64(append(b, moduleDouble), math.Float64bits(x))
}
