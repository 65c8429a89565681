package bloom

import (
	"encoding/binary"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/bloom"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// filter is an open Bloom filter. It is a collection with two trees:
//
//	tree 0  the bits of all layers, as the pieces of a paged string. Those without a piece are zero
//	tree 1  the settings, and then one item for each layer. They have no keys, and are encoded as in a header
//
// So an empty filter of any capacity takes no space, and an add patches one small item beside its bits.
type filter struct {
	bloom.Filter // without layers if the key does not exist, or if their page is missing
	c            *tree.Collection
	e            *command.Env
	loads        int // tree.Reader.Loads at the latest prefetch
	scratch      [filterKeySize + 1]byte
}

const layerTree = 1

// filterPieceBytes is part of the format: each piece of a filter starts at a multiple of it, and is no longer. So
// one search finds a bit.
//
// An add patches a piece for each hash, at random places. In a nearly empty filter each bit takes a piece of its own,
// so short pieces keep its pages few. The price is 6 bytes of key and lengths for each piece.
const filterPieceBytes = 16

// filterKeySize is the length of a piece's key: its offset, big-endian.
const filterKeySize = 4

// pieceStart returns the offset of the piece for the byte at an offset.
func pieceStart(offset int) int { return offset - offset%filterPieceBytes }

// appendPieceKey appends the key of the piece for the byte at an offset.
func appendPieceKey(b []byte, offset int) []byte {
	return binary.BigEndian.AppendUint32(b, uint32(pieceStart(offset)))
}

// openFilter returns the record's filter, or nil if the key has another type.
func openFilter(r *command.Record, e *command.Env) *filter {
	if r.Live && r.Type != kv.TypeBloom {
		return nil
	}
	return readFilter(e.Trees.Open(r.Value), e)
}

// readFilter reads the settings and the layers of a collection.
func readFilter(c *tree.Collection, e *command.Env) *filter {
	f := &filter{c: c, e: e}
	settings, found := c.At(layerTree, 0)
	if !found {
		return f
	}
	count := c.Len(layerTree) - 1
	layers := make([]bloom.Layer, 0, count)
	for it := range c.Items(layerTree, 1, 1+count) {
		layers = append(layers, bloom.DecodeLayer(it.Value))
	}
	if len(layers) == count {
		f.Filter = bloom.Filter{Settings: bloom.DecodeSettings(settings.Value), Layers: layers}
	}
	return f
}

// hasLayers reports whether the filter exists and was read.
func (f *filter) hasLayers() bool { return len(f.Layers) > 0 }

// create gives an empty collection the settings and the layers of a valid filter.
func (f *filter) create(from bloom.Filter) {
	f.Filter = from
	f.c.Insert(layerTree, 0, tree.Item{Value: f.Settings.Append(nil)})
	f.storeLayers(0)
}

// storeLayers writes the items of the layers from an index on.
func (f *filter) storeLayers(from int) {
	c := f.c
	for i := from; i < len(f.Layers); i++ {
		if rank := 1 + i; rank < c.Len(layerTree) {
			offset, items := f.Layers[i].EncodeItems()
			c.Patch(layerTree, rank, offset, items)
		} else {
			c.Insert(layerTree, rank, tree.Item{Value: f.Layers[i].Append(nil)})
		}
	}
}

// saveFilter writes the filter that openFilter returned, if it has changed, and keeps the expiry.
func saveFilter(r *command.Record, f *filter) {
	if f.c.Changed() {
		r.PutCollection(kv.TypeBloom, f.c)
	}
}

// contains reports whether any layer has all bits of an item.
func (f *filter) contains(h bloom.Hash) bool {
	start := f.Bytes()
	for i := range slices.Backward(f.Layers) { // the later layers have more items
		start -= f.Layers[i].Bytes
		if f.layerContains(&f.Layers[i], start, h) {
			return true
		}
	}
	return false
}

// layerContains is contains for the layer that starts at an offset. While pages are missing, a zero proves
// nothing. Then it reads all bits, so that one round trip fetches their pages.
func (f *filter) layerContains(l *bloom.Layer, start uint64, h bloom.Hash) bool {
	f.prefetchIfCold(l, start, h)
	hasAll := true
	for i := range l.Hashes {
		offset, mask := l.Locate(h, i)
		hasAll = f.hasBit(int(start+offset), mask) && hasAll
		if !hasAll && !f.e.Trees.Lacks() {
			break
		}
	}
	return hasAll
}

// prefetchIfCold gives a long run, which never lacks a page, the same saving of round trips. It spares the searches
// unless the run has waited for pages since the previous call.
func (f *filter) prefetchIfCold(l *bloom.Layer, start uint64, h bloom.Hash) {
	loads := f.e.Trees.Loads()
	if loads == f.loads {
		return
	}
	f.loads = loads
	keys := make([][]byte, l.Hashes)
	for i := range l.Hashes {
		offset, _ := l.Locate(h, i)
		keys[i] = appendPieceKey(nil, int(start+offset))
	}
	f.c.Prefetch(0, keys)
}

// add sets the bits of an item, unless the filter contains it. The caller must store the changed layers.
func (f *filter) add(h bloom.Hash) (added bool, err error) {
	if f.contains(h) {
		return false, nil
	}
	err = f.MakeRoom()
	if err != nil {
		return false, err
	}
	last := f.Last()
	start := f.Bytes() - last.Bytes
	for i := range last.Hashes {
		offset, mask := last.Locate(h, i)
		f.setBit(int(start+offset), mask)
	}
	last.Items++
	return true, nil
}

// findPiece returns the piece for the byte at an offset, which may be nil or end before that byte, and its rank.
func (f *filter) findPiece(offset int) (rank int, piece []byte) {
	rank, piece, _ = f.c.Find(0, appendPieceKey(f.scratch[:0], offset))
	return rank, piece
}

// byteInPiece returns the byte at an offset from the result of findPiece.
func byteInPiece(piece []byte, offset int) byte {
	if i := offset % filterPieceBytes; i < len(piece) {
		return piece[i]
	}
	return 0
}

func (f *filter) hasBit(offset int, mask byte) bool {
	_, piece := f.findPiece(offset)
	return byteInPiece(piece, offset)&mask != 0
}

func (f *filter) setBit(offset int, mask byte) {
	rank, piece := f.findPiece(offset)
	old := byteInPiece(piece, offset)
	if old&mask != 0 || f.e.Trees.Lacks() {
		return
	}
	start := pieceStart(offset)
	item := append(appendPieceKey(f.scratch[:0], offset), old|mask)
	changed := tree.Item{Key: item[:filterKeySize], Value: item[filterKeySize:]}
	if piece == nil {
		f.c.InsertPadded(0, rank, offset-start, changed)
	} else {
		f.c.Patch(0, rank, offset-start, changed.Value)
	}
}
