package bloom

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/bloom"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

// modelFilter is a Bloom filter with a flat array for each layer.
type modelFilter struct {
	bloom.Filter
	bits [][]byte
}

func newModelFilter(p bloom.Plan) *modelFilter {
	f, _ := bloom.New(p)
	return &modelFilter{f, [][]byte{make([]byte, f.Bytes())}}
}

func (m *modelFilter) contains(item string) bool {
	for i, l := range m.Layers {
		set := uint32(0)
		for n := range l.Hashes {
			if offset, mask := l.Locate(bloom.HashItem([]byte(item)), n); m.bits[i][offset]&mask != 0 {
				set++
			}
		}
		if set == l.Hashes {
			return true
		}
	}
	return false
}

// add returns the reply of BF.MADD.
func (m *modelFilter) add(items []string) string {
	var replies []string
	for _, item := range items {
		if m.contains(item) {
			replies = append(replies, "0")
			continue
		}
		if err := m.MakeRoom(); err != nil {
			return fmt.Sprint(append(replies, "ERR "+err.Error()))
		}
		if len(m.bits) < len(m.Layers) {
			m.bits = append(m.bits, make([]byte, m.Last().Bytes))
		}
		for n := range m.Last().Hashes {
			offset, mask := m.Last().Locate(bloom.HashItem([]byte(item)), n)
			m.bits[len(m.bits)-1][offset] |= mask
		}
		m.Last().Items++
		replies = append(replies, "1")
	}
	return fmt.Sprint(replies)
}

func (m *modelFilter) findAll(items []string) string {
	var replies []int64
	for _, item := range items {
		replies = append(replies, command.BoolToInt(m.contains(item)))
	}
	return fmt.Sprint(replies)
}

// moveFilter moves a filter to a new key by its chunks, which it loads in any order, and renames it back.
func moveFilter(s *keyspace.Paged, key string, rng *rand.Rand) {
	var chunks [][]string
	s.MaxValue = 1 + rng.Int64N(200)
	scanFilter(s, key, func(cursor, chunk string) { chunks = append(chunks, []string{cursor, chunk}) })
	if bits := chunks[1:]; rng.IntN(2) == 0 {
		rng.Shuffle(len(bits), func(i, j int) { bits[i], bits[j] = bits[j], bits[i] })
	}
	for _, chunk := range chunks {
		require.Equal(s.T, s.Call("bf.loadchunk moved", chunk...), "OK")
	}
	require.Equal(s.T, s.Call("rename moved", key), "OK")
}

// A filter in tiny pages, which are often missing, has the replies and the bits of a flat one.
func TestFiltersEqualModel(t *testing.T) {
	seeds, lacked, longer := require.Seeds(t, uint64(6)), 0, 0
	for seed := range seeds {
		rng, cfg := rand.New(rand.NewPCG(seed, 0)), keyspace.TinyPieces([]int{64, 256}[seed/3%2])
		cfg.Work, cfg.CacheBytes = []int{1000, 1 << 16}[seed%2], []int{2000, 20_000, 1 << 20}[seed%3]
		s := keyspace.NewPaged(t, cfg)
		var m *modelFilter
		for step := range 250 {
			if step%50 == 0 {
				plan := bloom.DefaultPlan()
				plan.Capacity, plan.Growth = 1+rng.Uint64N(1<<rng.IntN(11)), rng.Uint32N(4)
				if plan.Growth == 0 {
					plan.Options = bloom.NonScaling
				}
				m = newModelFilter(plan)
				s.Call("del k")
				require.Equal(t, s.Call(fmt.Sprint("bf.reserve k 0.01 ", plan.Capacity, " expansion ", plan.Growth)), "OK")
			}
			s.DrawLag(rng, cfg)
			items := make([]string, 1+rng.IntN(6))
			for i := range items {
				items[i] = strconv.Itoa(rng.IntN(120))
			}
			switch rng.IntN(12) {
			case 0, 1:
				require.Equal(t, "["+s.Call("bf.add k", items[0])+"]", m.add(items[:1]))
			case 2, 3:
				require.Equal(t, s.Call("bf.madd k", items...), m.add(items))
			case 4:
				require.Equal(t, s.Call("bf.insert k nocreate items", items...), m.add(items))
			case 5:
				require.Equal(t, "["+s.Call("bf.exists k", items[0])+"]", m.findAll(items[:1]))
			case 6, 7:
				require.Equal(t, s.Call("bf.mexists k", items...), m.findAll(items))
			case 8:
				require.Equal(t, s.Call("bf.card k"), fmt.Sprint(m.Items()))
			case 9:
				require.Equal(t, s.Call("copy k copied")+s.Call("rename copied k"), "1OK")
			case 10:
				moveFilter(s, "k", rng)
			default:
				header, bits := scanFilter(s, "k", nil)
				require.Equal(t, header+bits, string(m.AppendHeader(nil))+string(slices.Concat(m.bits...)))
			}
		}
		lacked, longer = lacked+min(s.Lacked, 1), longer+min(s.Longer, 1)
	}
	if require.IsFullScale(t) && uint64(min(lacked, longer)) < seeds*9/10 {
		t.Errorf("of %d histories, %d lacked pages, and %d had long runs", seeds, lacked, longer)
	}
}

// A lookup takes a round trip for each level of the trees, and not for each bit.
func TestColdLookupFetchesItsPagesTogether(t *testing.T) {
	const maxRoundTrips = 4 // the layers, and three levels of bits
	s := keyspace.NewPaged(t, tree.DefaultConfig())
	s.Call("bf.reserve k 0.000001 110000")
	s.Call("bf.loadchunk k 415001", strings.Repeat("\xff", 415_000))
	stored := s.Records["k"]
	stored.Value, _ = s.Cache.Swapped(stored.Value) // which leaves no log to replay
	stored.Length = len(stored.Value)
	s.Records["k"], s.Lacked, s.Longer = stored, 0, 0

	s.DropCache(tree.DefaultConfig())
	require.Equal(t, s.Call("bf.exists k a"), "1")
	if s.Lacked == 0 || s.Lacked > maxRoundTrips || s.Longer > 0 {
		t.Errorf("21 bits took %d round trips, and %d long runs", s.Lacked, s.Longer)
	}

	s.DropCache(tree.DefaultConfig())
	long := &tree.Reader{Cache: s.Cache, Host: s}
	require.Equal(t, keyspace.Format(keyspace.RunOn(&stored, "bf.mexists k a", &command.Env{Trees: long})), "[1]")
	if long.Loads() == 0 || long.Loads() > maxRoundTrips {
		t.Errorf("21 bits took %d round trips in a long run", long.Loads())
	}
}

// Whichever page is lost, a salvaged filter has all its items and takes new ones.
func TestSalvagedFilterDeniesNoItem(t *testing.T) {
	s, items := keyspace.NewPaged(t, keyspace.TinyPieces(128)), keyspace.CountFrom(0, 70)
	s.Call("bf.reserve k 0.01 40 expansion 30")
	for _, item := range items {
		s.Call("bf.add k", item)
	}
	s.Call("pexpire k 100")
	whole, filled, saturated := s.Records["k"], 0, 0
	for lost := range s.LastID + 1 {
		page := s.Pages[lost]
		if page == nil {
			continue
		}
		delete(s.Pages, lost)
		s.DropCache(s.Cache.Config)
		r, e := new(whole), &command.Env{Trees: &tree.Reader{Cache: s.Cache, Host: s}}
		reply := keyspace.Format(command.Salvage.Run(r, &command.Args{}, e))
		s.Commit(map[string]*command.Record{"k": r})
		e.Trees.ReleaseCheckpoints()
		if r.Writes > 0 {
			require.Equal(t, s.Call("pttl k"), "100")
			if found := s.Call("bf.mexists k", items...); strings.Count(found, "1") != len(items) {
				t.Fatalf("without page %d: %s, and the items are %s", lost, reply, found)
			}
			deniesOthers := strings.Contains(s.Call("bf.madd k", keyspace.CountFrom(100, 130)...), "1")
			require.Equal(t, strings.Count(s.Call("bf.mexists k", keyspace.CountFrom(100, 130)...), "1"), 30)
			filled += int(command.BoolToInt(deniesOthers && strings.Contains(reply, "filled with ones")))
			saturated += int(command.BoolToInt(!deniesOthers && strings.Contains(reply, "every item as present")))
		}
		s.Pages[lost] = page
	}
	if filled == 0 || saturated == 0 {
		t.Errorf("%d salvages filled a page and left a useful filter, and %d saturated it", filled, saturated)
	}
}

// A header of the largest size takes no space for its bits, and any other that is out of bounds creates no key.
func TestForgedHeaders(t *testing.T) {
	s := keyspace.NewPaged(t, tree.DefaultConfig())
	f, _ := bloom.New(bloom.DefaultPlan())
	f.Last().Bytes, f.Last().Bits, f.Last().Capacity = bloom.MaxBytes, 8*bloom.MaxBytes, 1
	require.Equal(t, s.Call("bf.loadchunk k 1", string(f.AppendHeader(nil))), "OK")
	require.Equal(t, s.Call("bf.madd k a b"), "[1 ERR problem inserting into filter: the filter would exceed 4 GiB]")
	require.Equal(t, s.Call("bf.loadchunk k 4294967296 xy"), "OK")
	require.Equal(t, s.Call("bf.scandump k 4294967294"), "[4294967296 xy]")
	require.Equal(t, s.Records["k"].Length < 300, true)
	f.Last().Bits = 0
	require.Equal(t, s.Call("bf.loadchunk n 1", string(f.AppendHeader(nil))), errBadChunk+": layer 1 of the filter has 0 bits in 4294967295 bytes")
	require.Equal(t, s.Call("exists n"), "0")
}

// The changes of several adds share each page that is rewritten.
func TestAddWritesFewBytes(t *testing.T) {
	const adds, limit = 1000, 3500
	s, written := keyspace.NewPaged(t, tree.DefaultConfig()), 0
	s.Call("bf.reserve k 0.001 200000")
	s.Call("bf.loadchunk k 390001", strings.Repeat("\x11", 390_000))
	loaded := s.LastID
	for _, item := range keyspace.CountFrom(0, adds) {
		s.Call("bf.add k", item)
		written += s.Records["k"].Length
	}
	for id := loaded + 1; id <= s.LastID; id++ {
		written += len(s.Pages[id])
	}
	if written > adds*limit {
		t.Errorf("an add writes %d bytes of records and pages, want at most %d", written/adds, limit)
	}
}
