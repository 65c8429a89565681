package bloom

import (
	"errors"
	"fmt"
	"math"

	"github.com/distributedstorage/ds/internal/kv/murmur"
)

// The values of Settings.Options. Others describe the hashes and sizes of early versions of RedisBloom.
const (
	Scaling    = 5
	NonScaling = 13
)

// Redis' limits for the arguments of a new filter.
const (
	MaxCapacity = 1 << 30
	MaxGrowth   = 1 << 15
	maxRate     = 0.25 // a higher one counts as this
)

// The limits of a stored filter.
const (
	// MaxBytes limits the bits of all layers together.
	MaxBytes = 1<<32 - 1
	// MaxLayers and maxHashes exceed what any filter reaches: each halving of the rate adds one hash, and a
	// float64 is zero after 1,075 of them.
	MaxLayers, maxHashes = 1100, 1100
)

// The reasons for which a filter cannot get another layer.
var (
	ErrFull       = errors.New("non scaling filter is full")
	ErrTooLarge   = errors.New("the filter would exceed 4 GiB")
	ErrRateTooLow = errors.New("the error rate of the next layer would be zero")
)

// Filter describes a filter without its bits.
type Filter struct {
	Settings
	Layers []Layer
}

// Settings say how a filter grows.
type Settings struct {
	Options uint32 // Scaling or NonScaling
	Growth  uint32 // the capacity of a layer, divided by that of its predecessor
}

// Layer describes one layer of a filter.
type Layer struct {
	Bytes, Bits       uint64
	Items, Capacity   uint64
	Rate, BitsPerItem float64
	Hashes            uint32 // the number of bits that an item sets
}

// Plan holds the arguments of a new filter.
type Plan struct {
	Settings
	Capacity uint64
	Rate     float64 // of false positives; above 0 and below 1
}

// DefaultPlan returns the plan of a filter that BF.ADD creates.
func DefaultPlan() Plan { return Plan{Settings{Scaling, 2}, 100, 0.01} }

// New returns an empty filter with one layer. With a growth of 0 it does not scale.
func New(p Plan) (Filter, error) {
	if p.Growth == 0 {
		p.Options = NonScaling
	}
	rate := min(p.Rate, maxRate)
	if p.Options == Scaling {
		rate /= 2 // the rates of all layers add up to p.Rate
	}
	f := Filter{Settings: p.Settings}
	err := f.addLayer(float64(p.Capacity), rate)
	return f, err
}

// Last returns the layer that takes new items.
func (f *Filter) Last() *Layer { return &f.Layers[len(f.Layers)-1] }

// MakeRoom appends a layer if the last one is full.
func (f *Filter) MakeRoom() error {
	last := f.Last()
	switch {
	case last.Items < last.Capacity:
		return nil
	case f.Options == NonScaling:
		return ErrFull
	}
	return f.addLayer(float64(last.Capacity)*float64(f.Growth), last.Rate/2)
}

// addLayer takes the capacity as a float64, which cannot overflow and is exact for any layer that fits.
func (f *Filter) addLayer(capacity, rate float64) error {
	const ln2, ln2Squared = 0.693147180559945, 0.480453013918201 // with Redis' precision
	if rate == 0 || len(f.Layers) == MaxLayers {
		return ErrRateTooLow
	}
	perItem := -math.Log(rate) / ln2Squared
	bits := uint64(min(max(capacity*perItem, 1), 8*(MaxBytes+1)))
	bytes := (bits + 63) / 64 * 8
	if f.Bytes()+bytes > MaxBytes {
		return ErrTooLarge
	}
	f.Layers = append(f.Layers, Layer{
		Bytes: bytes, Bits: 8 * bytes, Capacity: uint64(capacity),
		Rate: rate, BitsPerItem: perItem, Hashes: uint32(math.Ceil(ln2 * perItem)),
	})
	return nil
}

// Bytes returns the size of the bits of all layers.
func (f *Filter) Bytes() (sum uint64) {
	for i := range f.Layers {
		sum += f.Layers[i].Bytes
	}
	return sum
}

// Items returns the number of items that have changed the filter.
func (f *Filter) Items() (sum uint64) {
	for i := range f.Layers {
		sum += f.Layers[i].Items
	}
	return sum
}

// Capacity returns the number of items that the layers can take.
func (f *Filter) Capacity() (sum uint64) {
	for i := range f.Layers {
		sum += f.Layers[i].Capacity
	}
	return sum
}

// ChunkEnd returns the end of the chunk of BF.SCANDUMP that starts at an offset, or 0 if the bits end before
// it. A chunk has at most limit bytes, and stays within its layer.
func (f *Filter) ChunkEnd(offset, limit uint64) uint64 {
	var end uint64
	for i := range f.Layers {
		end += f.Layers[i].Bytes
		if offset < end {
			return offset + min(limit, end-offset)
		}
	}
	return 0
}

// Validate checks a filter that comes from a client or a file. The other methods need a valid one.
func (f *Filter) Validate() error {
	switch {
	case f.Options != Scaling && f.Options != NonScaling:
		return fmt.Errorf("the filter has options %d, and only %d and %d are supported", f.Options, Scaling, NonScaling)
	case f.Options == Scaling && f.Growth == 0:
		return errors.New("the filter scales, but its expansion is 0")
	case len(f.Layers) == 0 || len(f.Layers) > MaxLayers:
		return fmt.Errorf("the filter has %d layers", len(f.Layers))
	}
	for i := range f.Layers {
		if problem := f.Layers[i].findProblem(); problem != "" {
			return fmt.Errorf("layer %d of the filter has %s", i+1, problem)
		}
	}
	if f.Bytes() > MaxBytes {
		return ErrTooLarge
	}
	return nil
}

func (l *Layer) findProblem() string {
	const maxCount = math.MaxInt64 / (2 * MaxLayers) // so the sums fit into a reply
	switch {
	case l.Bytes > MaxBytes:
		return "more than 4 GiB"
	case l.Bits == 0 || l.Bits > 8*l.Bytes:
		return fmt.Sprintf("%d bits in %d bytes", l.Bits, l.Bytes)
	case l.Hashes == 0 || l.Hashes > maxHashes:
		return fmt.Sprintf("%d hashes", l.Hashes)
	case l.Capacity == 0 || max(l.Capacity, l.Items) > maxCount:
		return fmt.Sprintf("%d items and a capacity of %d", l.Items, l.Capacity)
	case !(l.Rate > 0 && l.Rate < 1):
		return fmt.Sprintf("an error rate of %g", l.Rate)
	}
	return ""
}

// Hash determines the bits of an item in every layer.
type Hash struct{ first, step uint64 }

// HashItem returns the hash of an item.
func HashItem(item []byte) Hash {
	const seed = 0xc6a4a7935bd1e995
	first := murmur.Hash64A(item, seed)
	return Hash{first, murmur.Hash64A(item, first)}
}

// Locate returns bit i of an item, for i below l.Hashes, as the offset of a byte in the layer and a mask.
func (l *Layer) Locate(h Hash, i uint32) (offset uint64, mask byte) {
	bit := (h.first + uint64(i)*h.step) % l.Bits
	return bit / 8, 1 << (bit % 8)
}
