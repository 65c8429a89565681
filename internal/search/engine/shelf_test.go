package engine

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// fakeShelf refuses a share of the values, and poisons each slot that is released.
type fakeShelf struct {
	t        *testing.T
	random   *rand.Rand
	refusals float64
	slots    map[*byte][]byte // what each must contain
	released map[*byte]bool
}

func newFakeShelf(t *testing.T, seed uint64) *fakeShelf {
	random := rand.New(rand.NewPCG(seed, 2))
	return &fakeShelf{t: t, random: random, slots: map[*byte][]byte{}, released: map[*byte]bool{}}
}

func (s *fakeShelf) Put(b []byte) []byte {
	if s.random.Float64() < s.refusals {
		return nil
	}
	slot := asBytes(make([]float64, len(b)/8+1))[:len(b):len(b)]
	copy(slot, b)
	s.slots[&slot[0]] = bytes.Clone(b)
	return slot
}

func (s *fakeShelf) Release(b []byte) bool {
	if s.released[&b[0]] {
		s.t.Fatal("a slot is released twice")
	}
	want, found := s.slots[&b[0]]
	if !found {
		return false
	}
	if !bytes.Equal(b, want) {
		s.t.Fatalf("a slot has changed from %q to %q", want, b)
	}
	for i := range b {
		b[i] = 0x7e
	}
	delete(s.slots, &b[0])
	s.released[&b[0]] = true
	return true
}

func TestShelfChangesTheMemoryButNotTheSavedRows(t *testing.T) {
	plain := newIndex("SCHEMA tag TAG body TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 8000 DISTANCE_METRIC L2")
	long := strings.Repeat("red,blue,", 5000)
	plain.Put("k", hashOf(1, "body", long, "tag", long, "v", blobOf(make([]float32, 8000))))
	saved := save(plain)

	shelf := newFakeShelf(t, 1)
	shelved := must(Load(plain.Definition(), fillFrom(bytes.NewReader(saved)), plain.Memory(), testRowBytes, shelf))
	require.Equal(t, len(shelf.slots), 4)
	require.Equal(t, shelved.Memory() < plain.Memory()-150_000, true)
	require.Equal(t, bytes.Equal(save(shelved), saved), true)
	shelved.Close()
	require.Equal(t, len(shelf.slots), 0)
}
