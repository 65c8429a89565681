package storetest

import (
	"math"
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// forget checks that Forget purges exactly the tombstones and expired records behind the GC horizon.
func forget(b *fixture) {
	const p = kv.Partition(9)
	keys := keysIn(p, 1, 200)
	expiring := func(key string, expiry int64, v uint64) replica.Write {
		return record(1, key, kv.Live, expiry, []byte(strings.Repeat("e", int(v%2)*300)), version(v))
	}
	horizon := kv.GCHorizon{From: 3, Through: 500, Expired: 1000}
	gone := []replica.Write{tombstone(1, keys[0], 4), expiring(keys[1], 1000, 500), tombstone(2, keysIn(p, 2, 1)[0], 5)}
	for i, key := range keys[20:] {
		gone = append(gone, expiring(key, int64(1+i), uint64(10+i)))
	}
	stay := []replica.Write{
		tombstone(1, keys[2], 3), tombstone(1, keys[3], 501), // just outside the horizon's version range
		expiring(keys[4], 1001, 9), live(1, keys[5], "no expiry", 9), tombstone(1, keysIn(p+1, 1, 1)[0], 9),
	}
	if at := b.EarliestExpiry(p); at != math.MaxInt64 {
		b.Fatalf("earliest expiry %d in an empty partition", at)
	}
	b.apply(append(append([]replica.Write(nil), gone...), stay...)...)
	if at := b.EarliestExpiry(p); at != 0 {
		b.Fatalf("earliest expiry %d with tombstones, want 0", at)
	}
	before := b.LSN()
	for range 2 { // the second call has nothing to do
		if lsn, err := b.Forget(p, horizon); err != nil || lsn != before+1 {
			b.Fatalf("Forget: LSN %d after %d, %v", lsn, before, err)
		}
	}
	for range 2 {
		for _, w := range gone {
			b.mustLack(w.DB, string(w.Key))
		}
		for _, w := range stay {
			b.mustHold(w)
		}
		b.reopen()
	}
	if _, err := b.Forget(p, kv.GCHorizon{Through: 600, Expired: 1000}); err != nil {
		b.Fatal(err)
	}
	if at := b.EarliestExpiry(p); at != 1001 {
		b.Fatalf("the first record expires at 1001, not %d", at)
	}
	b.apply(gone[0])
	b.mustHold(gone[0]) // a purged version is accepted again
}
