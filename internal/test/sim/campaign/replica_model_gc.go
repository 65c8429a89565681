package campaign

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A server that has garbage-collected a tombstone or an expired record still carries information: the key
// is absent. The campaign therefore remembers what each server has collected, for as long as the router
// knows that this server is authoritative.

// collectedRecords holds the newest record that each server has garbage-collected, by key.
type collectedRecords map[serverKey]kv.Head

type serverKey struct {
	server int
	db     kv.DB
	key    string
}

// anyServer stands for all servers, including those whose volume was replaced since.
const anyServer = -1

func (rm *replicaModel) onCollected(n placement.Server, e *wire.Entry) {
	if !rm.w.Holds(kv.HashKey(e.DB, e.Key).Partition(), n) {
		return // the replica has moved away, so this server is not authoritative
	}
	for _, node := range []int{int(n), anyServer} {
		at := serverKey{node, e.DB, string(e.Key)}
		rm.collected[at] = newer(rm.collected[at], e.Head)
	}
	rm.cover(stateCollected)
	if rm.p.Full && e.Head.Kind == kv.Live {
		rm.cover(stateExpiredReclaimed)
	}
}

// collectedHead returns the newest record of a key that server n has collected.
func (rm *replicaModel) collectedHead(n int, k *Key) kv.Head {
	return rm.collected[serverKey{n, k.DB, string(k.Name)}]
}

// collectedNewer reports whether any server has collected a record newer than h. If so, the store can no
// longer recognize h as stale.
func (rm *replicaModel) collectedNewer(k *Key, h kv.Head) bool {
	return rm.collectedHead(anyServer, k).Newer(h)
}

// effectiveHead returns the state of a key on server n's disk: a live record, a tombstone, or the collected
// record that explains its absence.
func (rm *replicaModel) effectiveHead(n int, k *Key) kv.Head {
	srv := rm.w.Servers[n]
	h := srv.DurableHead(k.DB, k.Name)
	if srv.Alive() {
		if now, _ := srv.Store().Head(k.DB, k.Name); !now.Exists() {
			h = now // the removal is on its way to the disk
		}
	}
	if h.Kind == kv.Live {
		return h
	}
	return newer(h, rm.collectedHead(n, k))
}

// absenceContradicted reports whether server n has collected the key while some disk still has a live
// record of it.
func (rm *replicaModel) absenceContradicted(n int, k *Key) bool {
	if !rm.collectedHead(n, k).Exists() {
		return false
	}
	for _, other := range rm.w.Holders(k.partition()) {
		if rm.w.Servers[other].DurableHead(k.DB, k.Name).Kind == kv.Live {
			return true
		}
	}
	return rm.anyCorrupt(k) // a corrupt record contradicts it too
}

// absenceKnownElsewhere reports whether another server knows what server n has collected of a key. That
// server must not be dirty or about to become so, either because it lost data or because its replica is
// leaving.
func (rm *replicaModel) absenceKnownElsewhere(n int, k *Key) bool {
	if rm.internals().Moves() || rm.w.Router.Pending() > 0 && !rm.w.Version().IsZero() {
		return false
	}
	for _, m := range rm.w.Holders(k.partition()) {
		if int(m) != n && !rm.isDirty(m, k) && !rm.mayHaveLost[m] && !rm.collectedHead(n, k).Newer(rm.effectiveHead(int(m), k)) {
			return true
		}
	}
	return false
}

// resetCollected clears server n's collected records. Call it when its volume is replaced.
func (rm *replicaModel) resetCollected(n int) {
	for at := range rm.collected {
		if at.server == n {
			delete(rm.collected, at)
		}
	}
}
