package replica_test

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/require"
)

// fixedOutcomeStore is a store whose Apply always reports the given outcome.
type fixedOutcomeStore struct {
	replica.Store
	outcome replica.Outcome
}

func (l *fixedOutcomeStore) Apply(batch []replica.Write, outcomes []replica.Outcome) (replica.LSN, error) {
	for i := range batch {
		outcomes[i] = l.outcome
	}
	return 1, nil
}

func TestBrokenStoreStopsTheProcess(t *testing.T) {
	at := func(version, sum uint64) kv.Head {
		return kv.Head{Version: kv.Version{Seq: version, Router: 1}, Kind: kv.Live, Checksum: sum}
	}
	written := set(keyA, 5, "").Head
	for name, o := range map[string]replica.Outcome{
		"older over newer":         {Code: wire.Applied, Prev: at(6, 1), Head: written},
		"applied another":          {Code: wire.Applied, Head: at(5, 77)},
		"equal with other bytes":   {Code: wire.Equal, Prev: at(5, 77), Head: at(5, 77)},
		"newer that is older":      {Code: wire.Newer, Prev: at(4, 1), Head: at(4, 1)},
		"newer that was not there": {Code: wire.Newer, Prev: at(6, 1), Head: at(7, 1)},
		"record gone":              {Code: wire.Flushed, Prev: at(6, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			p := admitted(t)
			p.replica = replica.New(replica.Config{Number: number}, &fixedOutcomeStore{Store: p.store, outcome: o})
			p.begin()
			require.NoError(t, p.welcome(welcome()))
			frames := p.send(set(keyA, 5, "")).frames()
			mustPanic(t, name, func() { _, _ = p.session.Handle(frames, 0, &p.out) })
		})
	}
}

// badDigestStore is a store that returns a wrong digest for one partition.
type badDigestStore struct {
	replica.Store
	part kv.Partition
}

func (f *badDigestStore) Digest(p kv.Partition) digest.Digest {
	d := f.Store.Digest(p)
	if p == f.part {
		d.Sum++
	}
	return d
}

// Each request for all digests also checks one partition's digest against its records, round robin.
func TestDigestsAreSampled(t *testing.T) {
	p := admitted(t)
	require.Success(t)(p.session.Handle(p.send(set(keyA, 5, "value")).frames(), 0, &p.out))
	part := kv.HashKey(0, []byte(keyA)).Partition()
	compare := func() {
		frames := p.send(wire.Frame{Type: wire.Digest, RequestID: 9, Count: kv.Partitions}).frames()
		require.Success(t)(p.session.Handle(frames, 0, &p.out))
		p.out = replica.Responses{}
	}
	for range kv.Partitions {
		compare()
	}
	p.replica = replica.New(replica.Config{Number: number}, &badDigestStore{Store: p.store, part: part})
	p.begin()
	require.NoError(t, p.welcome(welcome()))
	mustPanic(t, "a digest that is not that of the records", func() {
		for range kv.Partitions {
			compare()
		}
	})
}
