package rounds

import (
	"reflect"
	"strconv"
	"testing"
)

func countObjects(s *Slab) (n int) {
	s.Each(func(*Op) { n++ })
	return n
}

// allocBurst allocates the operations of ten chunks.
func allocBurst(s *Slab) (ops []*Op) {
	for range 10 * chunkSize {
		ops = append(ops, s.Alloc())
	}
	return ops
}

func TestTrimDropsOnlyUnusedChunks(t *testing.T) {
	var s Slab
	ops := allocBurst(&s)
	kept := ops[3*chunkSize]
	for _, o := range ops {
		if o != kept {
			s.Release(o)
		}
	}
	if s.Trim(); countObjects(&s) != len(ops) {
		t.Errorf("%d of %d objects are left, although all were needed since the last trim", countObjects(&s), len(ops))
	}
	if s.Trim(); countObjects(&s) != chunkSize || s.Get(kept.ID) != kept {
		t.Errorf("%d objects are left, want the chunk of the one in use", countObjects(&s))
	}
}

// A response may arrive after its operation has timed out and was dropped.
func TestLateResponseMatchesNoOperationAfterTrim(t *testing.T) {
	var s Slab
	sent := map[OpID]uint32{}
	for _, o := range allocBurst(&s) {
		sent[o.ID] = o.Gen
	}
	s.Each(s.Release)
	s.Trim()
	s.Trim()
	for id := range OpID(len(sent)) {
		if s.Get(id).Gen == sent[id] {
			t.Fatalf("a response matches the free slot %d", id)
		}
	}
	for _, o := range allocBurst(&s) {
		if o.Gen <= sent[o.ID] {
			t.Fatalf("operation %d has generation %d again", o.ID, o.Gen)
		}
	}
}

// The heap rounds a chunk up to whole pages, and lockBytes allows for no such waste.
func TestOperationsFillTheirChunk(t *testing.T) {
	const pageBytes = 8 << 10
	op := int(reflect.TypeFor[Op]().Size())
	if fitting := 6 * pageBytes / op; fitting != chunkSize && strconv.IntSize == 64 {
		t.Errorf("an operation has %d bytes: set chunkSize to %d, and check lockBytes", op, fitting)
	}
}
