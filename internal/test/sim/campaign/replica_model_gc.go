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

func (r *run) onCollected(n placement.Server, e *wire.Entry) {
	if !r.w.Holds(kv.HashKey(e.DB, e.Key).Partition(), n) {
		return // the replica has moved away, so this server is not authoritative
	}
	for _, node := range []int{int(n), anyServer} {
		at := serverKey{node, e.DB, string(e.Key)}
		r.collected[at] = newer(r.collected[at], e.Head)
	}
	r.cover(stateCollected)
	if r.p.Full && e.Head.Kind == kv.Live {
		r.cover(stateExpiredReclaimed)
	}
}

// collectedHead returns the newest record of a key that server n has collected.
func (r *run) collectedHead(n int, k *Key) kv.Head {
	return r.collected[serverKey{n, k.DB, string(k.Name)}]
}

// collectedNewer reports whether any server has collected a record newer than h. If so, the store can no
// longer recognize h as stale.
func (r *run) collectedNewer(k *Key, h kv.Head) bool { return r.collectedHead(anyServer, k).Newer(h) }

// effectiveHead returns the state of a key on server n's disk: a live record, a tombstone, or the collected
// record that explains its absence.
func (r *run) effectiveHead(n int, k *Key) kv.Head {
	srv := r.w.Servers[n]
	h := srv.DurableHead(k.DB, k.Name)
	if srv.Alive() {
		if now, _ := srv.Store().Head(k.DB, k.Name); !now.Exists() {
			h = now // the removal is on its way to the disk
		}
	}
	if h.Kind == kv.Live {
		return h
	}
	return newer(h, r.collectedHead(n, k))
}

// absenceContradicted reports whether server n has collected the key while some disk still has a live
// record of it.
func (r *run) absenceContradicted(n int, k *Key) bool {
	if !r.collectedHead(n, k).Exists() {
		return false
	}
	for _, other := range r.w.Holders(k.partition()) {
		if r.w.Servers[other].DurableHead(k.DB, k.Name).Kind == kv.Live {
			return true
		}
	}
	return r.anyCorrupt(k) // a corrupt record contradicts it too
}

// absenceKnownElsewhere reports whether another server knows what server n has collected of a key. That
// server must not be dirty or about to become so, either because it lost data or because its replica is
// leaving.
func (r *run) absenceKnownElsewhere(n int, k *Key) bool {
	if r.internals().Moves() || r.w.Router.Pending() > 0 && !r.w.Version().IsZero() {
		return false
	}
	for _, m := range r.w.Holders(k.partition()) {
		if int(m) != n && !r.isDirty(m, k) && !r.losses.mayHaveLost[m] && !r.collectedHead(n, k).Newer(r.effectiveHead(int(m), k)) {
			return true
		}
	}
	return false
}

// resetCollected clears server n's collected records. Call it when its volume is replaced.
func (r *run) resetCollected(n int) {
	for at := range r.collected {
		if at.server == n {
			delete(r.collected, at)
		}
	}
}
