package storetest

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// Volume is a disk on which a store can be opened repeatedly.
type Volume interface {
	// Open opens the store, or fails the test.
	Open(t testing.TB) replica.Store
}

// Run runs the conformance suite. fresh must return an empty volume.
func Run(t *testing.T, fresh func(t testing.TB) Volume) {
	for _, c := range []struct {
		name string
		test func(*fixture)
	}{
		{"Apply/New", applyNew},
		{"Apply/AllOrders", applyAllOrders},
		{"Apply/EqualIsNoOp", applyEqual},
		{"Apply/SameKeyTwiceInABatch", applyTwice},
		{"Apply/Sizes", applySizes},
		{"Apply/CopiesCallerBuffers", applyCopies},
		{"Apply/CorruptRecord", applyCorrupt},
		{"Delta/Applies", deltasApply},
		{"Delta/NeedsItsBase", deltasNeedTheirBase},
		{"Delta/NeedsAnIntactBase", deltasNeedAnIntactBase},
		{"Flush/RemovesUpToTheVersion", flushRemoves},
		{"Flush/RejectsOlderWrites", flushRefuses},
		{"Flush/OlderIsNoOp", flushOlder},
		{"Flush/ManyRecords", flushMany},
		{"Forget/TombstoneGC", forget},
		{"Remove", removeRecord},
		{"Scan/Order", scanOrder},
		{"Scan/Pages", scanPages},
		{"Scan/FromHash", scanFromHash},
		{"Scan/EmptyKey", scanEmptyKey},
		{"Digest/EqualForEqualRecords", digestEqual},
		{"Totals", totals},
		{"AccessStats", accessStats},
		{"LSN/IncreasesByOne", lsnRises},
		{"LSN/PerRecord", lsnOfRecords},
		{"LSN/Advance", lsnAdvance},
		{"Identity", identity},
		{"Reopen", reopen},
		{"Sync/ConcurrentWithApply", syncDuringApply},
		{"Close", closed},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := &fixture{T: t, volume: fresh(t)}
			b.Store = b.volume.Open(t)
			c.test(b)
			Check(t, b.Store)
			b.close()
		})
	}
}

// fixture is a test case with its store.
type fixture struct {
	*testing.T
	replica.Store
	volume Volume
	shut   bool
}

func (b *fixture) close() {
	b.Helper()
	if b.shut {
		return
	}
	if err := b.Close(); err != nil {
		b.Fatalf("Close: %v", err)
	}
}

// reopen syncs, closes and reopens the store.
func (b *fixture) reopen() {
	b.Helper()
	b.sync()
	b.close()
	b.Store = b.volume.Open(b.T)
}

func (b *fixture) sync() replica.LSN {
	b.Helper()
	lsn, err := b.Sync()
	if err != nil {
		b.Fatalf("Sync: %v", err)
	}
	return lsn
}

// apply applies writes as one batch.
func (b *fixture) apply(writes ...replica.Write) ([]replica.Outcome, replica.LSN) {
	b.Helper()
	outcomes := make([]replica.Outcome, len(writes))
	lsn, err := b.Apply(writes, outcomes)
	if err != nil {
		b.Fatalf("Apply: %v", err)
	}
	return outcomes, lsn
}

// mustApply applies one write and checks its outcome.
func (b *fixture) mustApply(code wire.Outcome, w replica.Write) replica.Outcome {
	b.Helper()
	out, _ := b.apply(w)
	if out[0].Code != code {
		b.Fatalf("apply of %q at %v: outcome %d, want %d", w.Key, w.Head.Version, out[0].Code, code)
	}
	return out[0]
}

// mustHold checks that the store holds exactly this record.
func (b *fixture) mustHold(w replica.Write) {
	b.Helper()
	head, value, _, status := b.Read(w.DB, w.Key, []byte("before "))
	if status != wire.StatusOK || head != w.Head || string(value) != "before "+string(w.Value) {
		b.Fatalf("read of %q: status %d, %+v, %d bytes; want %+v", w.Key, status, head, len(value), w.Head)
	}
	if got, _ := b.Head(w.DB, w.Key); got != w.Head {
		b.Fatalf("head of %q: %+v, want %+v", w.Key, got, w.Head)
	}
}

// mustLack checks that the store has no record for the key, not even a tombstone.
func (b *fixture) mustLack(db kv.DB, key string) {
	b.Helper()
	head, value, lsn, status := b.Read(db, []byte(key), nil)
	if status != wire.StatusNone || head.Exists() || len(value) != 0 || lsn != 0 {
		b.Fatalf("read of %q: status %d, %+v, LSN %d; want none", key, status, head, lsn)
	}
	if got, lsn := b.Head(db, []byte(key)); got.Exists() || lsn != 0 {
		b.Fatalf("head of %q: %+v, LSN %d; want none", key, got, lsn)
	}
}
