package archive

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestDeletionTableEqualsAMap(t *testing.T) {
	byChecksum := func(a, b deletion) int { return cmp.Compare(a.checksum, b.checksum) }
	isObsolete := func(d deletion) bool { return d.state == keyBack }
	for seed := range require.Seeds(t, 3) {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		table, model := deletionTable{}, map[uint64][]deletion{}
		keys := []uint64{0}
		for i := range uint64(40) { // these run past the table's end
			keys = append(keys, math.MaxUint64-i)
		}
		for range 10_000 {
			keys = append(keys, random.Uint64())
		}
		for i := range uint64(15_000) {
			d := deletion{key: keys[random.IntN(len(keys))], checksum: i, items: 1 + random.Uint32N(9), flush: uint16(i)}
			model[d.key] = append(slices.DeleteFunc(model[d.key], isObsolete), d)
			require.NoError(t, table.add(d, isObsolete))
			if random.IntN(3) > 0 {
				continue
			}
			d.state = keyBack
			model[d.key][len(model[d.key])-1] = d
			for found := range table.find(d.key) {
				if found.checksum == i {
					found.state = keyBack
				}
			}
		}
		listed := map[uint64][]deletion{}
		for d := range table.all {
			listed[d.key] = append(listed[d.key], d)
		}
		for _, key := range keys {
			var found []deletion
			for d := range table.find(key) {
				found = append(found, *d)
			}
			slices.SortFunc(found, byChecksum)
			slices.SortFunc(listed[key], byChecksum)
			if !slices.Equal(found, model[key]) || !slices.Equal(listed[key], model[key]) {
				t.Fatalf("seed %d: found %v and listed %v, want %v", seed, found, listed[key], model[key])
			}
		}
		table.close()
	}
}
