package storetest

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// Conformance cases for Apply.
func applyNew(b *fixture) {
	b.mustLack(0, "a")
	w := live(0, "a", "1", 5)
	out := b.mustApply(wire.Applied, w)
	if out.Prev.Exists() || out.Head != w.Head {
		b.Fatalf("outcome %+v", out)
	}
	b.mustHold(w)
	b.mustLack(1, "a")
	gone := tombstone(0, "a", 6)
	if out := b.mustApply(wire.Applied, gone); out.Prev != w.Head || out.Head != gone.Head {
		b.Fatalf("outcome of the delete: %+v", out)
	}
	b.mustHold(gone)
	absent := tombstone(2, "never there", 7)
	b.mustApply(wire.Applied, absent)
	b.mustHold(absent)
}

// conflictingWrites returns writes to one key that differ in version, kind, checksum, expiry and length.
func conflictingWrites(key string) []replica.Write {
	low, high := version(7), kv.Version{Seq: 7, Router: 2}
	return []replica.Write{
		live(0, key, "old", 6),
		record(0, key, kv.Live, 0, []byte("one"), low),
		record(0, key, kv.Live, 0, []byte(strings.Repeat("other", 100)), low),
		record(0, key, kv.Live, 99, []byte("one"), low),
		record(0, key, kv.Tombstone, 0, nil, low),
		record(0, key, kv.Live, 0, []byte("router 2"), high),
	}
}

// applyAllOrders checks that the same write wins in every arrival order, and that each outcome agrees with
// Head.Newer.
func applyAllOrders(b *fixture) {
	n := 0
	permute(conflictingWrites(""), 0, func(order []replica.Write) {
		n++
		key := fmt.Sprintf("key %d", n)
		var stored kv.Head
		var winner replica.Write
		for _, w := range order {
			w.Key = []byte(key)
			code := wire.Newer
			if w.Head.Newer(stored) {
				code = wire.Applied
				winner = w
			}
			out := b.mustApply(code, w)
			if out.Prev != stored || out.Head != winner.Head {
				b.Fatalf("%s: outcome %+v, stored %+v, winner %+v", key, out, stored, winner.Head)
			}
			stored = winner.Head
		}
		b.mustHold(winner)
	})
	if n != 720 {
		b.Fatalf("%d orders", n)
	}
}

func permute(list []replica.Write, from int, visit func([]replica.Write)) {
	if from == len(list) {
		visit(list)
		return
	}
	for i := from; i < len(list); i++ {
		list[from], list[i] = list[i], list[from]
		permute(list, from+1, visit)
		list[from], list[i] = list[i], list[from]
	}
}

func applyEqual(b *fixture) {
	w := live(0, "a", "1", 5)
	_, lsn := b.apply(w)
	out, again := b.apply(w)
	if out[0].Code != wire.Equal || out[0].Prev != w.Head || out[0].Head != w.Head {
		b.Fatalf("outcome %+v", out[0])
	}
	if again != lsn || b.LSN() != lsn {
		b.Fatalf("a batch that changed nothing moved the LSN from %d to %d", lsn, again)
	}
	if _, at := b.Head(0, []byte("a")); at != lsn {
		b.Fatalf("the record's LSN moved from %d to %d", lsn, at)
	}
	if got, older := b.apply(live(0, "a", "0", 4), w); older != lsn || got[0].Code != wire.Newer {
		b.Fatalf("outcome %+v, LSN %d", got[0], older)
	}
}

func applyTwice(b *fixture) {
	long := live(0, "a", strings.Repeat("long", 200), 2)
	out, _ := b.apply(live(0, "a", "1", 1), long, live(0, "a", "3", 3), tombstone(0, "b", 9), live(0, "b", "8", 8))
	codes := []wire.Outcome{wire.Applied, wire.Applied, wire.Applied, wire.Applied, wire.Newer}
	for i, code := range codes {
		if out[i].Code != code {
			b.Fatalf("write %d: outcome %d, want %d", i, out[i].Code, code)
		}
	}
	if out[1].Prev.Version != version(1) || out[2].Prev != long.Head {
		b.Fatalf("outcomes %+v", out)
	}
	b.mustHold(live(0, "a", "3", 3))
	b.mustHold(tombstone(0, "b", 9))
	b.reopen()
	b.mustHold(live(0, "a", "3", 3))
}

// applySizes checks key and value sizes around the boundaries that an implementation may have.
func applySizes(b *fixture) {
	var writes []replica.Write
	sizes := []int{0, 1, 255, 256, 257, 1024, 4095, 4096, 32 << 10, 1 << 20, 4 << 20}
	for i, n := range sizes {
		writes = append(writes, live(0, fmt.Sprintf("value of %d", n), string(randomBytes(uint64(i), n)), 1))
	}
	for i, key := range []string{"", "\x00", "\xff\xff", "\x00\x00", strings.Repeat("k", 64<<10)} {
		writes = append(writes, live(1, key, fmt.Sprintf("value %d", i), 2))
	}
	for _, w := range writes {
		b.mustApply(wire.Applied, w)
	}
	for _, w := range writes {
		b.mustHold(w)
	}
	b.reopen()
	for _, w := range writes {
		b.mustHold(w)
	}
	resize(b, sizes)
}

// resize overwrites one key with every pair of value sizes.
func resize(b *fixture, sizes []int) {
	v := uint64(0)
	for _, first := range sizes[:6] {
		for _, second := range sizes[:6] {
			v += 2
			b.mustApply(wire.Applied, live(2, "resized", string(randomBytes(v, first)), v))
			next := live(2, "resized", string(randomBytes(v+1, second)), v+1)
			b.mustApply(wire.Applied, next)
			b.mustHold(next)
		}
	}
}

func applyCopies(b *fixture) {
	small, large := live(0, "small", "value", 1), live(0, "large", strings.Repeat("v", 1000), 1)
	for _, w := range []replica.Write{small, large} {
		w.Key, w.Value = append([]byte(nil), w.Key...), append([]byte(nil), w.Value...)
		b.mustApply(wire.Applied, w)
		clear(w.Key)
		clear(w.Value)
	}
	b.mustHold(small)
	b.mustHold(large)
}

// corruptCounter is an optional extension of replica.Store.
type corruptCounter interface{ CorruptCount() uint64 }

func (b *fixture) mustCountCorrupt(want uint64) {
	b.Helper()
	if c, ok := b.Store.(corruptCounter); ok && c.CorruptCount() != want {
		b.Fatalf("%d corrupt records counted, want %d", c.CorruptCount(), want)
	}
}

// applyCorrupt checks that Apply accepts the same version again once a read has found the record corrupt.
func applyCorrupt(b *fixture) {
	for _, value := range []string{"small", strings.Repeat("large", 100)} {
		good := live(0, value, value, 7)
		bad := withBadChecksum(good)
		b.mustApply(wire.Applied, bad)
		if out, _ := b.apply(bad); out[0].Code != wire.Equal {
			b.Fatalf("before it was found out: outcome %d", out[0].Code)
		}
		head, got, _, status := b.Read(0, good.Key, []byte("before"))
		if status != wire.StatusCorrupt || head != bad.Head || string(got) != "before" {
			b.Fatalf("status %d, head %+v, value %q", status, head, got)
		}
		b.mustCountCorrupt(1)
		b.mustApply(wire.Newer, live(0, value, "older", 6))
		if out := b.mustApply(wire.Applied, good); out.Prev != bad.Head || out.Head != good.Head {
			b.Fatalf("outcome %+v", out)
		}
		b.mustCountCorrupt(0)
		b.mustHold(good)
		b.mustApply(wire.Equal, good)
		b.reopen()
		b.mustHold(good)
	}
}
