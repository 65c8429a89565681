package storetest

import (
	"github.com/distributedstorage/ds/internal/kv"
)

// accessStats checks the idle times and access frequencies that eviction relies on.
func accessStats(b *fixture) {
	b.apply(live(0, "old", "v", 1), live(0, "often", "v", 2), live(0, "new", "v", 3))
	of := func(key string) kv.Usage {
		_, _, u := b.Access(0, []byte(key), false)
		return u
	}
	for range 300 {
		b.Access(0, []byte("often"), true)
	}
	b.SetClock(3)
	for range 100 {
		b.Access(0, []byte("new"), true)
	}
	b.SetClock(5)
	for range 2 { // querying does not count as an access
		if old, often, recent := of("old").Idle, of("often").Idle, of("new").Idle; old != 5 || often != 5 || recent != 2 {
			b.Errorf("not used for %d, %d and %d seconds, want 5, 5 and 2", old, often, recent)
		}
	}
	b.apply(live(0, "old", "w", 4))
	if u := of("old"); u.Idle != 0 {
		b.Errorf("written now, and not used for %d seconds", u.Idle)
	}
	if most, less := of("often").Frequency, of("new").Frequency; most <= less {
		b.Errorf("300 uses count as %d, 100 as %d", most, less)
	}
	b.AddAccesses(0, []byte("new"), 100_000, 1)
	b.AddAccesses(0, []byte("new"), 1, 4)
	if u := of("new"); u.Idle != 1 || u.Frequency < 140 {
		b.Errorf("100,000 uses until a second ago count as %+v", u)
	}
	b.AddAccesses(0, []byte("none"), 1, 0)
	if h, _, u := b.Access(0, []byte("none"), true); h.Exists() || u != (kv.Usage{}) {
		b.Errorf("a record that is not there: %+v, %+v", h, u)
	}
}
