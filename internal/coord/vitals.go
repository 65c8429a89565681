package coord

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Vitals is the state of a running core after its latest step. It is for tests.
type Vitals struct {
	Expiry    int64 // expiry time, the clock by which records expire, in Unix milliseconds
	Epoch     uint64
	Sequence  uint64 // highest sequence of the journal that servers may have been told
	Converged bool   // as DS CONVERGED would say
	// ProvedAt is the latest moment of expiry time at which all copies were proved equal; 0: none
	// since the start.
	ProvedAt int64
	// Buffered is the bytes of records that no server has confirmed, Reserved the bytes kept free
	// for writes under way that no server may take.
	Buffered, Reserved int64
	Shrunk             uint64 // notes whose record the journal has let go of
	Queued             int    // operations that wait for memory for a large value
	Joined             int    // steps over several keys that were written with another one
	Hot                int    // requests that were answered without a server
	Suspects           bool   // copies may differ in what was written before a crash of the router
	Comparing          bool   // a sweep is under way, so that no other one begins
	Doubts             bool   // the router stood still, and serves nobody until a server answers
}

// Vitals returns the core's state.
func (c *Core) Vitals() Vitals {
	converged, proved := c.healing.Converged()
	return Vitals{
		Expiry: c.base.Time.Expiry, Epoch: c.base.Config.Epoch, Sequence: c.journal.Durable.Seq,
		Converged: converged, ProvedAt: proved,
		Buffered: c.hints.Counts.Waiting, Reserved: c.hints.Counts.Reserved, Shrunk: c.hints.Counts.Shrunk,
		Queued: c.work.Memory.Waiting(), Joined: c.rounds.Txns.Batched, Hot: c.work.Hot.Answers,
		Suspects: len(c.history.Suspect.List) > 0, Comparing: c.healing.Sweep.Active, Doubts: c.peers.Doubt.On,
	}
}

// Contact is what the core knows of a server. It is for tests.
type Contact struct {
	Connected bool // it has a session
	Slow      bool // it is not waited for
	Dirty     bool // some partition of it is marked
}

// Contact returns what the core knows of server n.
func (c *Core) Contact(n placement.Server) Contact {
	if int(n) >= len(c.peers.Servers) {
		return Contact{}
	}
	s := &c.peers.Servers[n]
	return Contact{s.Phase == peers.SessionReady, s.Latency.Slow(), s.DirtyCount > 0}
}

// Noted reports whether the core has a note of the key. It is for tests.
func (c *Core) Noted(db kv.DB, key []byte) bool {
	return c.hints.Table.Find(db, kv.HashKey(db, key), key, new(reqtable.Slot)) != nil
}

// Held is the copies that have confirmed the record which is noted of a key; none if there is no
// note. The core may know of more of them than the journal. It is for tests.
func (c *Core) Held(db kv.DB, key []byte) reqtable.Copies {
	var slot reqtable.Slot
	if s := c.hints.Table.Find(db, kv.HashKey(db, key), key, &slot); s != nil {
		return s.Acked
	}
	return 0
}
