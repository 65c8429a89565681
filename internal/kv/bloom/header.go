package bloom

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// The sizes of the parts of a header, in bytes.
const (
	countsSize   = 12
	settingsSize = 8
	layerSize    = 53
)

var order = binary.LittleEndian

// AppendHeader appends the filter's header.
func (f *Filter) AppendHeader(b []byte) []byte {
	b = order.AppendUint64(b, f.Items())
	b = order.AppendUint32(b, uint32(len(f.Layers)))
	b = f.Settings.Append(b)
	for i := range f.Layers {
		b = f.Layers[i].Append(b)
	}
	return b
}

// ParseHeader decodes and validates a header.
func ParseHeader(b []byte) (Filter, error) {
	if len(b) < countsSize+settingsSize {
		return Filter{}, errors.New("the filter's header is too short")
	}
	count, layers := uint64(order.Uint32(b[8:])), b[countsSize+settingsSize:]
	if count > MaxLayers || uint64(len(layers)) != count*layerSize {
		return Filter{}, fmt.Errorf("the filter's header has %d bytes for %d layers", len(b), count)
	}
	f := Filter{Settings: DecodeSettings(b[countsSize:])}
	for layer := range slices.Chunk(layers, layerSize) {
		if layer[layerSize-1] != 0 {
			return Filter{}, errors.New("the filter's size is given as a power of two, which is not supported")
		}
		f.Layers = append(f.Layers, DecodeLayer(layer))
	}
	return f, f.Validate()
}

// Append appends the settings as a header has them.
func (s Settings) Append(b []byte) []byte {
	return order.AppendUint32(order.AppendUint32(b, s.Options), s.Growth)
}

// DecodeSettings is the inverse of Settings.Append.
func DecodeSettings(b []byte) Settings { return Settings{order.Uint32(b), order.Uint32(b[4:])} }

// Append appends the layer as a header has it.
func (l *Layer) Append(b []byte) []byte {
	b = slices.Grow(b, layerSize)
	for _, n := range [...]uint64{l.Bytes, l.Bits, l.Items, math.Float64bits(l.Rate), math.Float64bits(l.BitsPerItem)} {
		b = order.AppendUint64(b, n)
	}
	b = order.AppendUint32(b, l.Hashes)
	return append(order.AppendUint64(b, l.Capacity), 0)
}

// EncodeItems returns the bytes of Layer.Append that hold l.Items, and their offset. No other field changes.
func (l *Layer) EncodeItems() (offset int, b []byte) { return 16, order.AppendUint64(nil, l.Items) }

// DecodeLayer is the inverse of Layer.Append.
func DecodeLayer(b []byte) Layer {
	return Layer{
		Bytes: order.Uint64(b), Bits: order.Uint64(b[8:]), Items: order.Uint64(b[16:]),
		Rate: math.Float64frombits(order.Uint64(b[24:])), BitsPerItem: math.Float64frombits(order.Uint64(b[32:])),
		Hashes: order.Uint32(b[40:]), Capacity: order.Uint64(b[44:]),
	}
}
