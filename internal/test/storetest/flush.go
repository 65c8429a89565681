package storetest

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// Conformance cases for Flush and Remove.
func (b *fixture) flush(db kv.DB, v uint64) replica.LSN {
	b.Helper()
	lsn, err := b.Flush(db, version(v))
	if err != nil {
		b.Fatalf("Flush: %v", err)
	}
	return lsn
}

func flushRemoves(b *fixture) {
	other, newer := live(1, "a", "other database", 1), live(0, "newer", "stays", 6)
	deadNewer := tombstone(0, "dead newer", 7)
	b.apply(live(0, "a", "1", 1), live(0, "long", strings.Repeat("long", 100), 2), live(0, "at", "5", 5),
		tombstone(0, "dead", 3), newer, deadNewer, other)
	before := b.LSN()
	if !b.Flushed(0).IsZero() {
		b.Fatalf("flushed at %v", b.Flushed(0))
	}
	if lsn := b.flush(0, 5); lsn != before+1 || b.LSN() != lsn {
		b.Fatalf("LSN %d after %d", lsn, before)
	}
	check := func() {
		for _, key := range []string{"a", "long", "at", "dead"} {
			b.mustLack(0, key)
		}
		for _, w := range []replica.Write{other, newer, deadNewer} {
			b.mustHold(w)
		}
		if b.Flushed(0) != version(5) || !b.Flushed(1).IsZero() {
			b.Fatalf("flushed at %v and %v", b.Flushed(0), b.Flushed(1))
		}
		Check(b, b.Store)
	}
	check()
	b.reopen()
	check()
}

func flushRefuses(b *fixture) {
	b.flush(0, 5)
	lsn := b.LSN()
	out, at := b.apply(live(0, "a", "4", 4), tombstone(0, "a", 5))
	for _, o := range out {
		if o.Code != wire.Flushed || o.Prev.Exists() || o.Head.Exists() {
			b.Fatalf("outcome %+v", o)
		}
	}
	if at != lsn {
		b.Fatalf("LSN %d, want %d: nothing was written", at, lsn)
	}
	newer := live(0, "a", "6", 6)
	b.mustApply(wire.Applied, newer)
	if out := b.mustApply(wire.Flushed, live(0, "a", "5", 5)); out.Head != newer.Head {
		b.Fatalf("outcome %+v, want the newer head in it", out)
	}
	b.reopen()
	b.mustApply(wire.Flushed, live(0, "b", "5", 5))
	b.mustApply(wire.Applied, live(1, "b", "5", 5))
}

func flushOlder(b *fixture) {
	b.flush(0, 5)
	lsn := b.LSN()
	for _, v := range []uint64{5, 4} {
		if at := b.flush(0, v); at != lsn || b.Flushed(0) != version(5) {
			b.Fatalf("flush at %d: LSN %d, flushed at %v", v, at, b.Flushed(0))
		}
	}
	b.flush(0, 9)
	b.mustApply(wire.Flushed, live(0, "a", "8", 8))
}

// flushMany flushes all of a database's records in one partition and half of them in another, next to
// records of other databases.
func flushMany(b *fixture) {
	var gone, stay []replica.Write
	for i, key := range keysIn(5, 1, 100) {
		gone = append(gone, live(1, key, string(randomBytes(uint64(i), i*7)), uint64(i+1)))
	}
	for i, key := range keysIn(6, 1, 100) {
		w := live(1, key, string(randomBytes(uint64(i), i*7)), uint64(1+i%2*1000))
		if i%2 == 0 {
			gone = append(gone, w)
		} else {
			stay = append(stay, w)
		}
	}
	for _, db := range []kv.DB{0, 2} {
		for i, key := range keysIn(5, db, 40) {
			stay = append(stay, live(db, key, fmt.Sprint("neighbour ", i), 3))
		}
	}
	b.apply(append(append([]replica.Write(nil), gone...), stay...)...)
	b.flush(1, 500)
	again := live(1, string(gone[0].Key), "written after the flush", 501)
	b.mustApply(wire.Applied, again)
	for range 2 {
		for _, w := range gone[1:] {
			b.mustLack(1, string(w.Key))
		}
		for _, w := range append(stay, again) {
			b.mustHold(w)
		}
		b.reopen()
	}
}

func removeRecord(b *fixture) {
	small, large, deleted := live(0, "small", "1", 9), live(0, "large", strings.Repeat("l", 999), 9), tombstone(0, "stone", 9)
	b.apply(small, large, deleted)
	for _, w := range []replica.Write{small, large, deleted} {
		before := b.LSN()
		if lsn, err := b.Remove(0, w.Key); err != nil || lsn != before+1 {
			b.Fatalf("Remove: LSN %d after %d, %v", lsn, before, err)
		}
		b.mustLack(0, string(w.Key))
	}
	before := b.LSN()
	if lsn, err := b.Remove(0, []byte("never there")); err != nil || lsn != before {
		b.Fatalf("Remove of nothing: LSN %d after %d, %v", lsn, before, err)
	}
	b.mustApply(wire.Applied, live(0, "small", "as if it had never been there", 1))
	b.reopen()
	b.mustHold(live(0, "small", "as if it had never been there", 1))
	b.mustLack(0, "large")
	b.mustLack(0, "stone")
}
