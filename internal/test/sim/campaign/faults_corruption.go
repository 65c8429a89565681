package campaign

import (
	"errors"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/server/store"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// corruptValue flips a bit in a key's value on server n, if another replica or the journal has an intact
// copy. It reports whether it did.
func (r *run) corruptValue(n, key int) bool {
	k := &r.p.Keys[key]
	srv := r.w.Servers[n]
	if !srv.Alive() || !r.mayCorrupt(n, k) {
		return false
	}
	corrupted := srv.Store().Rot(k.DB, k.Name)
	if corrupted {
		r.cover(stateCorrupted)
	}
	return corrupted
}

// mayCorrupt reports whether running server n holds a value of the key that is safe to corrupt.
func (r *run) mayCorrupt(n int, k *Key) bool {
	mine := r.w.Servers[n].DurableHead(k.DB, k.Name)
	if mine.Kind != kv.Live || !r.hasIntactCopy(n, k, mine) {
		return false
	}
	now, _ := r.w.Servers[n].Store().Head(k.DB, k.Name)
	return now == mine // otherwise the damage would hit a newer record, perhaps the only copy
}

// hasIntactCopy reports whether server n's record mine will stay available elsewhere. Either another server
// has it intact, or the journal has it and must keep it: n has a hint for it, has never confirmed it, and
// is disconnected.
func (r *run) hasIntactCopy(n int, k *Key, mine kv.Head) bool {
	if !mine.Newer(r.newestOnOtherServer(n, k)) {
		return true
	}
	if r.anyCorrupt(k) { // the journal may release a record that a server holds, even a corrupt one
		return false
	}
	return r.hasUnconfirmedHint(n, k) && !r.w.Servers[n].Connected() && !mine.Newer(r.journalHead(k))
}

// hasUnconfirmedHint reports whether the journal has a hint of the key for server n and no confirmation
// from it. With a confirmation, the entry may drop its value as soon as the server reconnects.
func (r *run) hasUnconfirmedHint(n int, k *Key) bool {
	hint, copy := r.hint(k), slices.Index(r.w.Holders(k.partition()), placement.Server(n))
	return copy >= 0 && hint.Owed&^hint.Held>>copy&1 == 1
}

// anyCorrupt reports whether any server has a corrupt record of the key.
func (r *run) anyCorrupt(k *Key) bool {
	for _, s := range r.w.Servers {
		if s.Rotten(k.DB, k.Name) {
			return true
		}
	}
	return false
}

// corruptOnEveryServer corrupts a different key on each server.
func (r *run) corruptOnEveryServer(s *Step) bool {
	corrupted := false
	for n := range r.w.Servers {
		corrupted = r.corruptValue(n, (s.Key+n)%len(r.p.Keys)) || corrupted
	}
	return corrupted
}

// newestElsewhere returns the newest intact record of a key in the journal or on the disk of a server other
// than n.
func (r *run) newestElsewhere(n int, k *Key) kv.Head {
	best := r.journalHead(k)
	if h := r.newestOnOtherServer(n, k); h.Newer(best) {
		return h
	}
	return best
}

// newestOnOtherServer returns the newest intact record of a key on the disk of a server other than n. With
// n = -1 it considers all replicas.
func (r *run) newestOnOtherServer(n int, k *Key) (best kv.Head) {
	for _, holder := range r.w.Holders(k.partition()) {
		other := int(holder)
		if other == n || n >= 0 && r.mayBeDropped(holder, k) {
			continue
		}
		h := r.effectiveHead(other, k)
		// a dirty replica is not authoritative for a key's absence
		if n >= 0 && r.isDirty(placement.Server(other), k) {
			h = r.w.Servers[other].DurableHead(k.DB, k.Name)
		}
		if h.Newer(best) {
			best = h
		}
	}
	return best
}

// mayBeDropped reports whether server n's record of a key is unreliable because replicas have moved. A
// dirty replica may have the record from before it left, and be about to remove it. A crash may undo its
// joining. If it is leaving right now, the other replicas may have been verified already.
func (r *run) mayBeDropped(n placement.Server, k *Key) bool {
	return (r.resized || r.shifted.Has(k.partition())) && (r.isDirty(n, k) || r.internals().Moving(k.partition(), n) || !r.w.Router.Serves())
}

// corruptJournal flips a bit of a value in the journal, if a server holds the record.
func (r *run) corruptJournal(s *Step) bool {
	k := &r.p.Keys[s.Key]
	h := r.journalHead(k)
	if h.Kind != kv.Live || h.Length == 0 {
		return false
	}
	for _, n := range r.w.Holders(k.partition()) {
		if !h.Newer(r.w.Servers[n].DurableHead(k.DB, k.Name)) {
			r.cover(stateJournalCorrupted)
			return r.w.Router.Rot(k.DB, k.Name)
		}
	}
	return false
}

// confirmedSequence returns the highest apply sequence that a stopped server has confirmed. With relaxed
// durability that is everything on its volume, which may be more than it synced before it stopped.
func (r *run) confirmedSequence(srv *sim.Server) uint64 {
	if !r.relaxedDurability() {
		return srv.Durable()
	}
	defer srv.Restore(srv.Snapshot())
	r.must(srv.Start())
	defer srv.Kill()
	return srv.Durable()
}

// damageFile damages a file of an expendable volume and starts the server. If the volume cannot be opened,
// it is wiped, as the error message instructs.
func (r *run) damageFile(s *Step) bool {
	srv := r.w.Servers[s.Server]
	if !r.expendable(s.Server) {
		return false
	}
	confirmed := r.confirmedSequence(srv)
	what := srv.Spoil(s.Roll)
	if what == "" {
		return false
	}
	r.tracef("server %d: %s", s.Server, what)
	r.cover(stateVolumeDamaged)
	r.backups[s.Server], r.lastDurable = nil, nil // a tombstone that only this server had may be gone
	r.losses.mayHaveLost[s.Server] = true
	err := srv.Start()
	switch {
	case err == nil && (srv.Durable() >= confirmed || r.rollbackIsDetected(s.Server, srv.Durable())):
		r.cover(stateDamagedOpened)
		return true
	case err == nil: // indistinguishable from a loss of unsynced writes
		srv.Kill()
	case !errors.Is(err, store.ErrDamaged):
		r.failf("ASSERTED", "", "server %d does not start, and does not say what to do: %v", s.Server, err)
	default:
		r.cover(stateDamagedRefused)
	}
	r.wipe(s.Server)
	return true
}
