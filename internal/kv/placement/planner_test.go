package placement

import (
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
)

// fulfil makes all changes that a wish needs. Copies that are to leave must often wait, as they do while
// the new ones are filled. It returns how many have joined, and how many might have done.
func fulfil(t *testing.T, places *Places, w Target, rng *rand.Rand) (joined, least int) {
	squares, least := best(places, w)
	if lacks := places.Lacks(w); lacks > least || lacks < least-least/100 && w.Zones == [MaxServers]uint8{} {
		t.Errorf("%+v: Lacks says %d, %d must join", w, lacks, least)
	}
	safe := w.Copies
	for p := range places {
		safe = min(safe, bits.OnesCount8(places[p].Used), MaxCopies-1)
	}
	late := map[kv.Partition]bool{}
	for range 4 * MaxCopies * kv.Partitions {
		c, ok := places.Next(w, func(p kv.Partition) bool { return late[p] })
		switch {
		case !ok && len(late) == 0:
			if lacks := places.Lacks(w); lacks != 0 {
				t.Errorf("%+v: Lacks says %d at the end", w, lacks)
			}
			checkSpread(t, places, w, squares)
			return joined, least
		case !ok || len(late) == 4:
			clear(late)
		case c.Leaves && !late[c.Partition] && rng.IntN(2) == 0:
			late[c.Partition] = true
		default:
			if !c.Leaves {
				joined++
			}
			if places.Make(c); bits.OnesCount8(places[c.Partition].Used) < safe {
				t.Fatalf("%+v: %+v leaves too few copies", w, c)
			}
		}
	}
	t.Fatalf("%+v: it does not end", w)
	return 0, 0
}

// checkSpread: each partition has its copies, and no zone more of them than must be. The servers are as level
// as they can be.
func checkSpread(t *testing.T, places *Places, w Target, squares int) {
	s := spread{Places: places, Target: w}
	s.zone()
	var has [MaxServers]int
	for p := range places {
		on := uint64(0)
		for i, n := range places[p].Servers {
			if places[p].Used>>i&1 == 1 {
				on |= 1 << n
				has[n]++
			}
		}
		if on&^w.Servers != 0 || bits.OnesCount64(on) != w.Copies || bits.OnesCount8(places[p].Used) != w.Copies {
			t.Fatalf("%+v: partition %d is at %+v", w, p, places[p])
		}
		for _, near := range s.near {
			if bits.OnesCount64(on&near) > s.share {
				t.Fatalf("%+v: partition %d is at %+v, and no zone needs more than %d", w, p, places[p], s.share)
			}
		}
	}
	for _, copies := range has {
		squares -= copies * copies
	}
	if squares != 0 {
		t.Errorf("%+v: the servers have %d copies, and could be more level", w, has)
	}
}

func first(servers int) uint64 { return 1<<servers - 1 }

func TestNextMovesAsFewAsPossible(t *testing.T) {
	places, rng := NewPlaces(New(3, 1, 1)), rand.New(rand.NewPCG(1, 26))
	for _, w := range []Target{
		{Servers: first(4), Copies: 2}, {Servers: first(10), Copies: 2}, {Servers: first(3), Copies: 2}, {Servers: first(3), Copies: 3},
		{Servers: first(3), Copies: 2}, {Servers: first(4) &^ (1 << 2), Copies: 2}, {Servers: first(3), Copies: 2},
	} {
		if joined, least := fulfil(t, places, w, rng); joined != least {
			t.Errorf("%+v: %d copies have joined, %d would do", w, joined, least)
		}
	}
}

func TestNextKeepsCopiesInZonesOfTheirOwn(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 26))
	for _, c := range []struct {
		servers int
		zones   string // a letter for each server, and for those that are added
		copies  int
		share   int // of a zone
	}{
		{3, "abc", 2, 1}, {3, "abcabc", 2, 1}, {4, "aabb", 2, 1}, {4, "aabb", 3, 2}, {5, "abccc", 2, 1}, {5, "aabbb", 4, 2}, {3, "aaa", 2, 2},
	} {
		places, w := NewPlaces(New(c.servers, 1, 1)), Target{Servers: first(len(c.zones)), Copies: c.copies}
		for n, zone := range c.zones {
			w.Zones[n] = uint8(zone)
		}
		if joined, least := fulfil(t, places, w, rng); joined > least+least/200 {
			t.Errorf("%+v: %d copies have joined, %d would do", c, joined, least)
		}
		for p := range places {
			has := map[byte]int{}
			for i, n := range places[p].Servers {
				if places[p].Used>>i&1 == 1 {
					has[c.zones[n]]++
				}
			}
			for _, copies := range has {
				if copies > c.share {
					t.Fatalf("%+v: partition %d is at %+v", c, p, places[p])
				}
			}
		}
	}
}

func TestNextFulfilsAnyWish(t *testing.T) {
	places, rng := NewPlaces(New(3, 1, 1)), rand.New(rand.NewPCG(2, 26))
	all, might := 0, 0
	for range 6 {
		w := Target{Servers: 1 + rng.Uint64N(1<<9)}
		w.Copies = 1 + rng.IntN(min(MaxCopies, bits.OnesCount64(w.Servers)))
		for n := range w.Zones {
			w.Zones[n] = uint8(rng.IntN(4))
		}
		joined, least := fulfil(t, places, w, rng)
		all, might = all+joined, might+least
	}
	if all > might+might/100 {
		t.Errorf("%d copies have joined, %d might do", all, might)
	}
}
