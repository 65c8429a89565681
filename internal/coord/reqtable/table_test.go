package reqtable

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/allocs"
)

// entry is the model of a slot, kept in a plain map.
type entry struct {
	head   kv.Head
	owed   Copies
	acked  Copies
	record bool
	busy   bool
}

func randomHead(rng *rand.Rand) kv.Head {
	h := kv.Head{
		Version: kv.Version{Seq: rng.Uint64(), Router: uint16(rng.Uint32())}, Kind: kv.Kind(1 + rng.IntN(2)),
		Checksum: rng.Uint64(), Length: rng.Uint32() >> kv.TypeBits, Type: kv.Type(rng.IntN(5)),
	}
	if rng.IntN(2) == 0 {
		h.Expiry = int64(rng.Uint64())
	}
	return h
}

// keysOf returns n keys of one partition, of many lengths.
func keysOf(p kv.Partition, db kv.DB, n int) (keys [][]byte) {
	for i := 0; len(keys) < n; i++ {
		key := fmt.Appendf(nil, "key-%0*d", i%300, i)
		if kv.HashKey(db, key).Partition() == p {
			keys = append(keys, key)
		}
	}
	return keys
}

// TestAgainstMap does the same operations on the table and on a map, and compares them.
func TestAgainstMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var table Table
	keys := keysOf(5, 3, 600)
	model := map[string]entry{}
	for step := range 200_000 {
		var buf Slot
		key := keys[rng.IntN(len(keys))]
		hash := kv.HashKey(3, key)
		slot := table.Find(3, hash, key, &buf)
		want, there := model[string(key)]
		if there != (slot != nil) {
			t.Fatalf("step %d: %s: found %v, want %v", step, key, slot != nil, there)
		}
		if !there {
			want = entry{head: randomHead(rng), acked: Copies(rng.IntN(4)), record: rng.IntN(2) == 0}
			slot = &Slot{Hash: hash, DB: 3, Head: want.head, Acked: want.acked, Record: want.record}
			table.Insert(slot, key)
			model[string(key)] = want
			continue
		}
		if got := (entry{slot.Head, slot.Owed, slot.Acked, slot.Record, slot.Busy}); got != want || string(table.Key(slot)) != string(key) {
			t.Fatalf("step %d: %s: %+v, want %+v", step, key, got, want)
		}
		change(rng, &table, slot, &want)
		if rng.IntN(3) == 0 {
			table.Remove(slot)
			delete(model, string(key))
			continue
		}
		model[string(key)] = want
	}
	checkWalk(t, &table, model)
}

func change(rng *rand.Rand, table *Table, slot *Slot, want *entry) {
	switch rng.IntN(5) {
	case 0:
		want.head = randomHead(rng)
		table.SetHead(slot, want.head)
	case 1:
		want.owed = Copies(rng.IntN(4))
		table.SetOwed(slot, want.owed)
	case 2:
		want.acked = Copies(rng.IntN(4))
		table.SetAcked(slot, want.acked)
	case 3:
		want.record = !want.record
		table.SetRecord(slot, want.record)
	case 4:
		want.busy = !want.busy
		table.SetBusy(slot, want.busy)
	}
}

func checkWalk(t *testing.T, table *Table, model map[string]entry) {
	var owed [2]uint32
	for _, e := range model {
		for i := range owed {
			owed[i] += uint32(e.owed>>i) & 1
		}
	}
	seen, acked := 0, 0
	var buf Slot
	for s, c := table.Next(5, Cursor{}, &buf); s != nil; s, c = table.Next(5, c, &buf) {
		seen++
		acked += countIfAny(s.Acked)
		if want := model[string(table.Key(s))]; want.owed != s.Owed || want.head != s.Head {
			t.Errorf("%s: owed %b", table.Key(s), s.Owed)
		}
	}
	if acked != table.PartAcked(5) {
		t.Errorf("%d entries are held, counted %d", acked, table.PartAcked(5))
	}
	if seen != len(model) || table.Len() != len(model) || table.PartLen(5) != len(model) {
		t.Errorf("walked %d, Len %d, PartLen %d, want %d", seen, table.Len(), table.PartLen(5), len(model))
	}
	if table.Owed(5, 0) != owed[0] || table.Owed(5, 1) != owed[1] {
		t.Errorf("owed %d %d, want %v", table.Owed(5, 0), table.Owed(5, 1), owed)
	}
	full := table.Bytes()
	for key := range model {
		if len(key)%2 == 0 {
			table.Remove(table.Find(3, kv.HashKey(3, []byte(key)), []byte(key), &buf))
			delete(model, key)
		}
	}
	if table.Compact(5); table.Bytes() > full*3/4 || table.Len() != len(model) {
		t.Errorf("half of the entries are gone, %d of %d bytes and %d entries are left", table.Bytes(), full, table.Len())
	}
	for key, want := range model {
		if s := table.Find(3, kv.HashKey(3, []byte(key)), []byte(key), &buf); s == nil || s.Head != want.head {
			t.Errorf("%s was lost", key)
		}
	}
	if table.Bytes() != table.parts[5].bytes() {
		t.Errorf("%d bytes, the only partition has %d", table.Bytes(), table.parts[5].bytes())
	}
	if table.Drop(5); table.Len() != 0 || table.Bytes() != 0 {
		t.Errorf("dropped, and %d entries of %d bytes are left", table.Len(), table.Bytes())
	}
}

// TestWalkAcrossMoves checks that a walk restarts after entries have moved and misses none, and that
// writing through a stale slot panics.
func TestWalkAcrossMoves(t *testing.T) {
	var table Table
	keys := keysOf(5, 0, 400)
	for _, key := range keys {
		table.Insert(&Slot{Hash: kv.HashKey(0, key), Head: kv.Head{Kind: kv.Live}}, key)
	}
	var buf Slot
	s, c := table.Next(5, Cursor{}, &buf)
	for range 50 {
		s, c = table.Next(5, c, &buf)
	}
	stale := *s
	for i, key := range keys[:300] {
		table.Remove(table.Find(0, kv.HashKey(0, key), key, &buf))
		table.Insert(&Slot{Hash: kv.HashKey(0, key), Head: kv.Head{Kind: kv.Live, Expiry: int64(i + 1)}}, key)
	}
	seen := map[string]bool{}
	for s, c := table.Next(5, c, &buf); s != nil; s, c = table.Next(5, c, &buf) {
		seen[string(table.Key(s))] = true
	}
	if len(seen) != len(keys) {
		t.Errorf("the walk saw %d of %d entries", len(seen), len(keys))
	}
	defer func() {
		if recover() == nil {
			t.Error("a slot from before the move was written through")
		}
	}()
	table.SetOwed(&stale, 1)
}

// TestBytesPerEntry checks that an entry with a 16-byte key takes at most 56 bytes in a large table.
func TestBytesPerEntry(t *testing.T) {
	const most = 56.0
	var table Table
	before := allocs.Live()
	key, worst := make([]byte, 16), 0.0
	for i := range 1_200_000 {
		copy(key, fmt.Appendf(key[:0], "k%015d", i))
		table.Insert(&Slot{Hash: kv.HashKey(0, key), Head: kv.Head{Kind: kv.Live, Length: 100}}, key)
		if i >= 900_000 && i%1000 == 0 {
			worst = max(worst, float64(table.Bytes())/float64(table.Len()))
		}
	}
	heap := float64(allocs.Live()-before) / float64(table.Len())
	t.Logf("%d entries: %.1f bytes each at worst, %.1f of the heap", table.Len(), worst, heap)
	if worst > most || heap > most {
		t.Errorf("an entry takes %.1f bytes, %.1f of the heap; at most %.0f", worst, heap, most)
	}
	runtime.KeepAlive(&table)
}

// To run: go test ./internal/coord/reqtable -run '^$' -bench Table
func BenchmarkTable(b *testing.B) {
	var table Table
	keys := make([][]byte, 1<<20)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "k%015d", i)
		if i%2 == 0 {
			table.Insert(&Slot{Hash: kv.HashKey(0, keys[i]), Head: kv.Head{Kind: kv.Live}}, keys[i])
		}
	}
	for name, odd := range map[string]int{"Present": 0, "Absent": 1} {
		b.Run("Find/"+name, func(b *testing.B) {
			var buf Slot
			for i := range b.N {
				key := keys[(i*2654435761&(1<<19-1))*2+odd]
				if (table.Find(0, kv.HashKey(0, key), key, &buf) == nil) != (odd == 1) {
					b.Fatal(i)
				}
			}
		})
	}
}
