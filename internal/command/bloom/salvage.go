package bloom

import (
	"bytes"
	"fmt"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/bloom"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// A Bloom filter promises never to deny an item that was added, and applications skip their database on a denial.
// So a salvage sets every bit that may have been lost. That only adds false positives.

// salvageFilter returns the number of intact pieces.
func salvageFilter(r *command.Record, e *command.Env) (saved int, note string) {
	damaged, kept := readFilter(e.Trees.OpenDamaged(r.Value), e), readFilter(e.Trees.Open(nil), e)
	if damaged.hasLayers() {
		saved = countIntactPieces(damaged.c)
	}
	if saved == 0 { // the bits mean nothing without their layers, and gigabytes of ones say no more than a few
		kept.createSaturated()
		saveFilter(r, kept)
		return 0, "the filter's settings or all its bits were lost, so it reports every item as present: delete it, and add its items again"
	}
	kept.create(damaged.Filter)
	filled := kept.copyWithOnes(damaged.c)
	saveFilter(r, kept)
	return saved, fmt.Sprintf("%d of the filter's %d bytes are filled with ones: it denies no added item, but has more false positives",
		filled, kept.Bytes())
}

func countIntactPieces(damaged *tree.Collection) (n int) {
	for range damaged.Items(0, 0, damaged.Len(0)) {
		n++
	}
	return n
}

// createSaturated makes an empty collection a small filter that contains every item.
func (f *filter) createSaturated() {
	small, _ := bloom.New(bloom.DefaultPlan()) // which is within all limits
	f.create(small)
	f.appendOnes(0, int(f.Bytes()))
}

// copyWithOnes copies the intact pieces of a damaged filter. Where pieces are lost, it fills all space between
// their intact neighbours with ones. It returns the number of bytes filled.
func (f *filter) copyWithOnes(damaged *tree.Collection) (filled int) {
	c, from, followsLoss := f.c, 0, false
	for rank := range damaged.Len(0) {
		piece, intact := damaged.At(0, rank)
		if !intact {
			followsLoss = true
			continue
		}
		if followsLoss {
			filled += f.appendOnes(from, command.PieceOffset(piece))
		}
		c.Insert(0, c.Len(0), piece)
		from, followsLoss = command.PieceOffset(piece)+filterPieceBytes, false
	}
	if followsLoss {
		filled += f.appendOnes(from, int(f.Bytes()))
	}
	return filled
}

// appendOnes sets the bytes [from, to), which follow the last piece, and returns their number. from is aligned.
func (f *filter) appendOnes(from, to int) int {
	ones := bytes.Repeat([]byte{0xff}, filterPieceBytes)
	for offset := from; offset < to; offset += len(ones) {
		f.c.Insert(0, f.c.Len(0), tree.Item{Key: appendPieceKey(nil, offset), Value: ones[:min(len(ones), to-offset)]})
	}
	return to - from
}
