package archive

import (
	"iter"
	"math/bits"

	"github.com/distributedstorage/ds/internal/datatools/scratch"
)

// deletion is the loss of one key in one flush.
type deletion struct {
	key      uint64 // a hash
	checksum uint64
	items    uint32 // at least 1; 0 in a free slot
	flush    uint16 // index in lossTracker.losses
	state    keyState
}

// deletionTable holds deletions in a temporary file, so that its memory does not depend on their number. It is a hash
// table with linear probing, in which a key may have several slots. A key's first slot follows from its leading bits,
// so growth passes over both files in order.
//
// Rejected: sorted files, in which each later write of the archive would decompress a block of every file.
type deletionTable struct {
	slots   []deletion
	release func() // nil while the table is empty
	used    int
}

const minTableSlots = 4096

func (t *deletionTable) close() {
	if t.release != nil {
		t.release()
	}
}

// find yields the deletions of a key. The caller may change their state, but must add no deletion meanwhile.
func (t *deletionTable) find(key uint64) iter.Seq[*deletion] {
	return func(yield func(*deletion) bool) {
		for i := t.findFirstSlot(key); t.used > 0 && t.slots[i].items > 0; i = (i + 1) % len(t.slots) {
			if d := &t.slots[i]; d.key == key && !yield(d) {
				return
			}
		}
	}
}

func (t *deletionTable) findFirstSlot(key uint64) int {
	first, _ := bits.Mul64(key, uint64(len(t.slots)))
	return int(first)
}

// all yields each deletion.
func (t *deletionTable) all(yield func(deletion) bool) {
	for _, d := range t.slots {
		if d.items > 0 && !yield(d) {
			return
		}
	}
}

// add stores a deletion. It takes the slot of an obsolete one of the same key, if there is one.
func (t *deletionTable) add(d deletion, isObsolete func(deletion) bool) error {
	for earlier := range t.find(d.key) {
		if isObsolete(*earlier) {
			*earlier = d
			return nil
		}
	}
	if isCrowded := t.used >= len(t.slots)/4*3; isCrowded {
		if err := t.grow(); err != nil {
			return err
		}
	}
	t.insert(d)
	return nil
}

func (t *deletionTable) insert(d deletion) {
	i := t.findFirstSlot(d.key)
	for t.slots[i].items > 0 {
		i = (i + 1) % len(t.slots)
	}
	t.slots[i] = d
	t.used++
}

// grow doubles the table.
func (t *deletionTable) grow() error {
	slots, release, err := scratch.Map[deletion](max(minTableSlots, 2*len(t.slots)))
	if err != nil {
		return err
	}
	old := *t
	defer old.close()
	*t = deletionTable{slots: slots, release: release}
	for d := range old.all {
		t.insert(d)
	}
	return nil
}
