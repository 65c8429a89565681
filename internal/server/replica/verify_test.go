package replica_test

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
)

func (d coldStore) Verify(db kv.DB, key []byte, from *replica.Fetch) wire.Status {
	_, _, _, status := d.TryRead(db, key, nil, from)
	return status
}

func verifyPartitionOf(key []byte) wire.Frame {
	p := kv.HashKey(0, key).Partition()
	return wire.Frame{Type: wire.Verify, Partition: p, Hash: p.First(), Limit: 1 << 20}
}

// A repaired value counts as intact only once it is synced, even if the repair was a NoSync write.
func TestVerifyWaitsForTheRepairsSync(t *testing.T) {
	p := admitted(t)
	p.send(set(keyA, 5, "a")).handle()
	p.sync()
	p.store.Corrupt(0, keyA)
	expect(t, "a corrupt value", p.send(verifyPartitionOf(keyA)).handle(), "2 verify more=false values=1 0/key-a")
	repair := set(keyA, 5, "a")
	repair.NoSync = true
	p.send(repair).handle()
	expect(t, "before the sync", p.send(verifyPartitionOf(keyA)).handle(), "")
	expect(t, "after the sync", p.sync(), "4 verify more=false values=1")
}

// A key that is overwritten during every disk read must not stall verification.
func TestVerifySkipsValuesWrittenMeanwhile(t *testing.T) {
	p := admittedBy(t, coldStore{memstore.New()})
	p.send(set(keyA, 5, "a")).send(verifyPartitionOf(keyA)).send(set(keyA, 6, "b")).handle()
	p.sync()
	expect(t, "the response", p.resumeAll(p.session.TakeDeferred()), "2 verify more=false values=0")
}

// editingStore keeps a key's value at one place, as a log does for edits.
type editingStore struct{ *memstore.Store }

func (d editingStore) Verify(db kv.DB, key []byte, from *replica.Fetch) wire.Status {
	if _, found, _ := from.Get(0); !found {
		from.Add(0, func() ([]byte, error) { return nil, nil })
		return replica.StatusDeferred
	}
	return wire.StatusCorrupt
}

// An edit does not replace a corrupt base, so the scrub must report a key that clients keep editing.
func TestVerifyReportsValuesEditedMeanwhile(t *testing.T) {
	p := admittedBy(t, editingStore{memstore.New()})
	base := set(keyA, 5, "a")
	p.send(base).send(verifyPartitionOf(keyA)).send(asDelta(set(keyA, 6, "a"), base)).handle()
	p.sync()
	expect(t, "the response", p.resumeAll(p.session.TakeDeferred()), "2 verify more=false values=1 0/key-a")
}
