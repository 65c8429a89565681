package keydir

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
)

// CountLive agrees with the records under writes, removals and clock changes, and seldom reads them.
func TestCountLive(t *testing.T) {
	var keys [][]byte
	for i := 0; len(keys) < 60; i++ {
		if key := fmt.Append(nil, i); kv.HashKey(1, key).Partition() == 7 {
			keys = append(keys, key)
		}
	}
	rng, d, heads := rand.New(rand.NewPCG(1, 2)), new(Directory), make([]kv.Head, len(keys))
	now, counts, scans := int64(1e12), 0, 0
	for range 100_000 {
		i := rng.IntN(len(keys))
		switch n, hash := rng.IntN(1000), kv.HashKey(1, keys[i]); {
		case n < 400:
			expiries := []int64{0, now - 1, now, now + rng.Int64N(50), now + scheduleMillis - rng.Int64N(3), now + 1<<40}
			heads[i] = kv.Head{Kind: kv.Live, Expiry: expiries[rng.IntN(len(expiries))]}
			if n < 40 {
				heads[i] = heads[i].Deleted()
			}
			d.Put(1, hash, keys[i], heads[i], 1, Location{})
		case n < 450:
			heads[i] = kv.Head{}
			d.Remove(1, hash, keys[i])
		case n < 455:
			d.Shrink(7, 1)
		case n < 460:
			now += []int64{-20, scheduleMillis - 3, scheduleMillis + 1}[rng.IntN(3)]
		default:
			now += rng.Int64N(2)
			want := uint64(0)
			for _, h := range heads {
				if h.LiveAt(now) {
					want++
				}
			}
			got, visited := d.CountLive(7, 1, now)
			if got != want {
				t.Fatalf("%d live records, want %d", got, want)
			}
			counts, scans = counts+1, scans+min(visited, 1)
		}
	}
	if scans > counts/50 {
		t.Errorf("%d of %d counts read the records", scans, counts)
	}
}
