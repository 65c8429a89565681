package tree

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// store is one key, its pages, and a router's memory of them. It is also the Host of long runs.
type store struct {
	*testing.T
	rng     *rand.Rand
	lastID  ID
	cache   *Cache
	pages   map[ID][]byte
	record  []byte
	pending *Checkpoint // not written yet
	long    int         // number of long runs
	reads   int         // number of round trips for pages
	abortAt int         // the value of reads at which a long run is aborted
}

const burstBytes = 3000

func (s *store) restart() {
	cfg := Config{
		PageBytes: 64 << s.rng.IntN(4), CheckpointBytes: 300, CheckpointChanges: 12, MaxRecordBytes: 1200, MaxDirtyNodes: 40,
		BufferBytes: []int{0, 16, 64, 256}[s.rng.IntN(4)], Work: 2000, CacheBytes: 1 << (9 + s.rng.IntN(12)),
		SmallBytes: 1000 * s.rng.IntN(2), BurstBytes: burstBytes * s.rng.IntN(2), BatchBytes: 2000 * s.rng.IntN(2),
	}
	s.cache, s.pending = NewCache(cfg, func() ID { s.lastID++; return s.lastID }), nil
}

func (s *store) ReadPages(r *Reader) {
	if s.reads++; s.reads == s.abortAt {
		Abort()
	}
	for _, p := range r.Missing {
		if page := s.pages[p.ID]; page != nil {
			r.Supply(p.ID, page)
		} else if r.Host == nil {
			s.PageLost()
		}
	}
}

func (s *store) PageLost() { s.Fatal("a page that is needed does not exist") }

func (s *store) Pause() {}

func (s *store) WriteCheckpoint(p *Checkpoint) {
	for i := range p.Len() {
		s.pages[p.Page(i).ID] = bytes.Clone(p.Content(i))
	}
	s.cache.Finish(p)
	s.deletePages(p.Obsolete)
}

func (s *store) AwaitCheckpoint(*Checkpoint) { s.finishPending() }

func (s *store) finishPending() {
	if s.pending != nil {
		s.WriteCheckpoint(s.pending)
		s.pending = nil
	}
}

func (s *store) deletePages(pages []Extent) {
	for _, page := range pages {
		if content, ok := s.pages[page.ID]; ok && len(content) != page.Bytes {
			s.Fatalf("page %d has %d bytes, but counts as %d", page.ID, len(content), page.Bytes)
		}
		delete(s.pages, page.ID)
		s.cache.Evict(page.ID)
	}
}

// run runs commands as the core does: again while pages are missing, and as a long run after an abort.
func (s *store) run(commands func(*Reader)) *Reader {
	r := &Reader{Cache: s.cache}
	for {
		r.Begin()
		switch completed := Run(func() { commands(r) }); {
		case !completed:
			r = &Reader{Cache: s.cache, Host: s}
			s.long++
		case r.Lacks():
			s.ReadPages(r)
		default:
			return r
		}
	}
}

// abortRun starts commands with little of the work budget left, or as a long run in which a page read fails.
// It discards the results.
func (s *store) abortRun(commands func(*Reader)) {
	r := &Reader{Cache: s.cache, work: s.cache.Work - s.rng.IntN(100)}
	if s.rng.IntN(2) == 0 {
		r.Host, s.abortAt = s, s.reads+1+s.rng.IntN(4)
	}
	Run(func() { commands(r) })
	r.ReleaseCheckpoints()
	s.abortAt = 0
}

func (s *store) write(value []byte, fails bool) {
	var named, begun *Checkpoint
	if Of(value) != 0 {
		if named, begun = s.cache.Writing(value); begun != nil {
			s.pending = begun
		}
	}
	if fails {
		return
	}
	if s.record = bytes.Clone(value); named != nil {
		s.deletePages(named.Replaced)
	}
}

// changeBoth makes the same random change to tree t of a collection and to its model.
func changeBoth(rng *rand.Rand, c *Collection, t int, model []Item, keyed, grows bool) []Item {
	rank := []int{0, len(model), rng.IntN(len(model) + 1)}[rng.IntN(3)]
	if rng.IntN(8) == 0 || !grows && rng.IntN(2) == 0 {
		n := min(len(model)-rank, 1+rng.IntN(2))
		if !grows && rng.IntN(20) == 0 {
			n = rng.IntN(len(model) - rank + 1)
		}
		c.Remove(t, rank, n)
		return slices.Delete(model, rank, rank+n)
	}
	it := Item{Value: bytes.Repeat([]byte{byte(rng.Int())}, []int{0, 1, 3, 10, 10, 30, 30, 700}[rng.IntN(8)])}
	if rank < len(model) && rng.IntN(4) == 0 {
		offset, b := rng.IntN(20), it.Value[:min(len(it.Value), 2)]
		c.Patch(t, rank, offset, b)
		value := slices.Concat(model[rank].Value, make([]byte, max(0, offset+len(b)-len(model[rank].Value))))
		copy(value[offset:], b)
		model[rank].Value = value
	}
	zeros := max(0, rng.IntN(60)-40)
	it.Value = append(make([]byte, zeros), it.Value...)
	insert := func(rank int) {
		if zeros == 0 {
			c.Insert(t, rank, it)
		} else {
			c.InsertPadded(t, rank, zeros, Item{it.Key, it.Value[zeros:]})
		}
	}
	if !keyed {
		insert(rank)
		return slices.Insert(model, rank, it)
	}
	it.Key = fmt.Appendf(nil, "%06d", rng.IntN(2000))
	if rank, _, found := c.Find(t, it.Key); found {
		c.Replace(t, rank, it)
	} else {
		insert(rank)
	}
	rank, found := slices.BinarySearchFunc(model, it.Key, func(a Item, k []byte) int { return bytes.Compare(a.Key, k) })
	if found {
		model = slices.Delete(model, rank, rank+1)
	}
	return slices.Insert(model, rank, it)
}

// Runs are aborted, writes fail, checkpoints are late or fail, routers restart, and the cache is small. The
// items always equal those of the model. Without faults, no page is left over.
func TestCollectionMatchesModel(t *testing.T) {
	const roundsPerLog = 60 // at 50 bytes each, they fill burstBytes
	for seed := range require.Seeds(t, uint64(24)) {
		s := &store{T: t, rng: rand.New(rand.NewPCG(seed, 1)), pages: map[ID][]byte{}}
		s.restart()
		keyed, faults, lags := seed&1 == 0, seed&2 == 0, seed%3 == 1
		var model [Trees][]Item
		countUnwritten := draw.AfterBursts(s.rng, roundsPerLog, s.finishPending)
		countUnread := draw.AfterBursts(s.rng, roundsPerLog, func() { s.checkAll(seed, model, keyed, faults) })
		for round := range 400 {
			var value []byte
			var after [Trees][]Item
			choice := s.rng.Uint64()
			commands := func(r *Reader) {
				rng, c := rand.New(rand.NewPCG(choice, 2)), r.Open(s.record)
				after = [Trees][]Item{slices.Clone(model[0]), slices.Clone(model[1])}
				for range 1 + rng.IntN([]int{3, 3, 3, 12, 80}[rng.IntN(5)]) {
					tree := rng.IntN(3) / 2
					after[tree] = changeBoth(rng, c, tree, after[tree], keyed, round%200 < 130)
					if c.Paged() && rng.IntN(4) == 0 { // the next command of a transaction
						c = r.Open(c.Encode(nil))
					}
				}
				value = r.FitRecord(c.Encode(nil))
			}
			if faults && s.rng.IntN(8) == 0 {
				if round%2 == 0 {
					s.restart() // the run begins with a replay of the log
				}
				s.abortRun(commands)
			}
			r := s.run(commands)
			limit := s.cache.MaxRecordBytes
			if r.Host == nil {
				limit = max(limit, s.cache.BatchBytes, s.cache.BurstBytes)
			}
			isChanged := !bytes.Equal(value, s.record) // otherwise the limit of an earlier run applies
			if isChanged && len(value) > limit {
				t.Fatalf("seed %d: a record has %d bytes", seed, len(value))
			}
			fails := faults && s.rng.IntN(20) == 0
			if s.write(value, fails); !fails {
				model = after
			}
			if r.ReleaseCheckpoints(); faults && s.pending != nil && round%8 == 0 {
				s.cache.Drop(s.pending)
				s.pending = nil
			} else if fails || !lags && s.rng.IntN(2) == 0 {
				s.finishPending()
			}
			countUnwritten()
			if faults && s.rng.IntN(30) == 0 {
				s.restart()
			}
			countUnread()
		}
		s.checkAll(seed, model, keyed, faults)
		if s.cache.pins != 0 || s.cache.pinnedBytes != 0 {
			t.Fatalf("seed %d: %d collections and %d bytes stay pinned", seed, s.cache.pins, s.cache.pinnedBytes)
		}
		if s.long == 0 || len(s.pages) == 0 {
			t.Fatalf("seed %d: %d long runs and %d pages", seed, s.long, len(s.pages))
		}
	}
}

func (s *store) checkAll(seed uint64, model [Trees][]Item, keyed, faults bool) {
	s.checkItems(seed, model)
	if keyed {
		s.checkFind(seed, model[0])
	}
	s.checkPages(seed, faults)
}

// checkItems reads a random range of each tree in both directions, and all of it from a snapshot.
func (s *store) checkItems(seed uint64, model [Trees][]Item) {
	equal := func(a, b Item) bool { return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) }
	for t, want := range model {
		from := s.rng.IntN(len(want) + 1)
		to := from + s.rng.IntN(len(want)-from+1)
		var forward, backward []Item
		s.run(func(r *Reader) {
			c := r.Open(s.record)
			forward, backward = slices.Collect(c.Items(t, from, to)), slices.Collect(c.Backward(t, from, to))
		})
		slices.Reverse(backward)
		snapshot := (&Reader{Cache: s.cache, Host: s}).OpenSnapshot(s.record)
		all := slices.Collect(snapshot.Items(t, 0, snapshot.Len(t)))
		if !slices.EqualFunc(forward, want[from:to], equal) || !slices.EqualFunc(backward, forward, equal) || !slices.EqualFunc(all, want, equal) {
			s.Fatalf("seed %d: tree %d differs from its model, which has %d items", seed, t, len(want))
		}
	}
}

// checkFind searches the first tree for keys that it has, and for keys that it lacks.
func (s *store) checkFind(seed uint64, model []Item) {
	c := (&Reader{Cache: s.cache, Host: s}).OpenSnapshot(s.record)
	for i := range 2000 {
		key := fmt.Appendf(nil, "%06d", i)
		want, exists := slices.BinarySearchFunc(model, key, func(a Item, k []byte) int { return bytes.Compare(a.Key, k) })
		if rank, value, found := c.Find(0, key); rank != want || found != exists || found && !bytes.Equal(value, model[want].Value) {
			s.Fatalf("seed %d: key %s: rank %d, found %t; the model has rank %d, found %t", seed, key, rank, found, want, exists)
		}
	}
}

// checkPages deletes the pages that the collector would, and fails if there is one although nothing failed.
func (s *store) checkPages(seed uint64, faults bool) {
	if Of(s.record) == 0 {
		return
	}
	needed, young := Roots(s.record), s.cache.Young(Of(s.record))
	for i := 0; i < len(needed); i++ {
		children, _ := Children(s.pages[needed[i]])
		for _, child := range children {
			needed = append(needed, child.ID)
		}
	}
	slices.Sort(needed)
	for _, id := range slices.Sorted(maps.Keys(s.pages)) {
		if _, ok := slices.BinarySearch(needed, id); !ok && id < young {
			if delete(s.pages, id); !faults {
				s.Fatalf("seed %d: page %d is left over", seed, id)
			}
		}
	}
}

// The encodings are a disk format.
func TestRecordFormat(t *testing.T) {
	cfg := DefaultConfig()
	cfg.PageBytes, cfg.SmallBytes = 16, 0
	r := Reader{Cache: NewCache(cfg, func() ID { return 7 })}
	c := r.Open(nil)
	c.Insert(0, 0, Item{[]byte("k"), []byte("vv")})
	c.Insert(1, 0, Item{Key: []byte("s")})
	if got, want := string(c.Encode(nil)), "\x00\x06\x00\x01\x02kvv\x04\x00\x01\x00s"; got != want {
		t.Errorf("small record: got %q, want %q", got, want)
	}
	c.Insert(0, 1, Item{Value: []byte("0123456789")})
	c.Remove(1, 0, 1)
	want := "\x01\x07" + string(make([]byte, 7+8+2*18)) + "\x01\x00\x01\x02kvv" + "\x03\x00\x01\x00s" + "\x01\x01\x00\x0a0123456789" + "\x06\x00"
	if got := string(c.Encode(nil)); got != want {
		t.Errorf("paged record: got %q, want %q", got, want)
	}
	c.Patch(0, 1, 3, []byte("p"))
	c.InsertPadded(1, 0, maxPatchOffset, Item{[]byte("k"), []byte("v")})
	want += "\x25\x01\x00\x01p" + "\x83\x10\x00\x01\x01kv"
	if got := c.Encode(nil); string(got) != want || !IsRecord(got) {
		t.Errorf("record with patches: got %q, want %q, which must be valid", got, want)
	}
	c.Patch(0, 0, maxPatchOffset+1, nil)
	if IsRecord(c.Encode(nil)) {
		t.Error("a patch beyond the largest offset is valid")
	}
}

// Members with a long common prefix make separators so long that an inner node has at most three children.
// Insertions at one place must not split every level each time: the level of a page is one byte.
func TestLongSeparatorsKeepTheTreeShallow(t *testing.T) {
	s := &store{T: t, rng: rand.New(rand.NewPCG(1, 1)), pages: map[ID][]byte{}}
	s.restart()
	key := func(i int) []byte { return fmt.Appendf(nil, "%0600d1", i) }
	const n = 256
	for rank := range 8 {
		c := (&Reader{Cache: s.cache, Host: s}).Open(nil)
		for i := range n {
			// The new item follows the first ones, and is below the separator of its successor.
			if i <= rank {
				c.Insert(0, i, Item{Key: key(i)})
			} else {
				c.Insert(0, rank+1, Item{Key: append(key(rank), append(bytes.Repeat([]byte{0}, i), 1)...)})
			}
		}
		if level := c.node(c.roots[0]).level(); level > 8 {
			t.Fatalf("after %d insertions behind rank %d, the root has level %d", n, rank, level)
		}
	}
}
