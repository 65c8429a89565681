package campaign

import (
	"errors"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/server/store"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// rot flips a bit of a key's value on one server, if another copy or the journal still has it
// whole.
func (r *run) rot(n, key int) bool {
	k := &r.p.Keys[key]
	srv := r.w.Servers[n]
	if !srv.Alive() || !r.mayRot(n, k) {
		return false
	}
	rotted := srv.Store().Rot(k.DB, k.Name)
	if rotted {
		r.saw(stateRotted)
	}
	return rotted
}

// mayRot tells that what a server that runs holds of a key is a value that may rot.
func (r *run) mayRot(n int, k *Key) bool {
	mine := r.w.Servers[n].DurableHead(k.DB, k.Name)
	if mine.Kind != kv.Live || !r.spare(n, k, mine) {
		return false
	}
	now, _ := r.w.Servers[n].Store().Head(k.DB, k.Name)
	return now == mine // else what would rot is newer, and perhaps nowhere else
}

// spare tells that a server's record may rot: another server has it whole, or the journal, which
// does not let go of it since this server is owed it, never confirmed it, and can't be about to.
func (r *run) spare(n int, k *Key, mine kv.Head) bool {
	if !mine.Newer(r.bestServer(n, k)) {
		return true
	}
	if r.rotten(k) { // the journal may let go of what a server holds, though it is rotten there
		return false
	}
	return r.owedUnheard(n, k) && !r.w.Servers[n].Connected() && !mine.Newer(r.journalHead(k))
}

// owedUnheard tells that the journal owes a server a key's record, and knows of no confirmation of
// it: else the entry may shrink as soon as the server is there again.
func (r *run) owedUnheard(n int, k *Key) bool {
	note, copy := r.note(k), slices.Index(r.w.Holders(k.part()), placement.Server(n))
	return copy >= 0 && note.Owed&^note.Held>>copy&1 == 1
}

// rotten tells that a server's record of the key is damaged.
func (r *run) rotten(k *Key) bool {
	for _, s := range r.w.Servers {
		if s.Rotten(k.DB, k.Name) {
			return true
		}
	}
	return false
}

// rotEverywhere damages another key on every server.
func (r *run) rotEverywhere(s *Step) bool {
	rotted := false
	for n := range r.w.Servers {
		rotted = r.rot(n, (s.Key+n)%len(r.p.Keys)) || rotted
	}
	return rotted
}

// bestElsewhere is the newest record of a key that is whole on another disk.
func (r *run) bestElsewhere(n int, k *Key) kv.Head {
	best := r.journalHead(k)
	if h := r.bestServer(n, k); h.Newer(best) {
		return h
	}
	return best
}

// bestServer is the newest record of a key that is whole on the disk of another server.
func (r *run) bestServer(n int, k *Key) (best kv.Head) {
	for _, holder := range r.w.Holders(k.part()) {
		other := int(holder)
		if other == n || n >= 0 && r.mayNotStay(holder, k) {
			continue
		}
		h := r.known(other, k)
		if n >= 0 && r.dirty(placement.Server(other), k) { // nobody would believe a marked copy that it has none
			h = r.w.Servers[other].DurableHead(k.DB, k.Name)
		}
		if h.Newer(best) {
			best = h
		}
	}
	return best
}

// mayNotStay tells that nothing can rest on what a server has of a key whose copies have moved. A marked
// one may have it from before it left, and be about to remove it. A crash may undo that it has joined.
// If it is leaving right now, the other copies may have been verified already.
func (r *run) mayNotStay(n placement.Server, k *Key) bool {
	return (r.wished || r.shifted.Has(k.part())) && (r.dirty(n, k) || r.inside().Moving(k.part(), n) || !r.w.Router.Serves())
}

// rotJournal flips a bit of a value in the journal, if a server holds the record.
func (r *run) rotJournal(s *Step) bool {
	k := &r.p.Keys[s.Key]
	h := r.journalHead(k)
	if h.Kind != kv.Live || h.Length == 0 {
		return false
	}
	for _, n := range r.w.Holders(k.part()) {
		if !h.Newer(r.w.Servers[n].DurableHead(k.DB, k.Name)) {
			r.saw(stateRotJournal)
			return r.w.Router.Rot(k.DB, k.Name)
		}
	}
	return false
}

// confirmed is how far a server that is down has confirmed what it wrote. With a relaxed durability
// that is all that its volume has: it may be more than was synced before the end.
func (r *run) confirmed(srv *sim.Server) uint64 {
	if !r.relaxed() {
		return srv.Durable()
	}
	defer srv.Restore(srv.Snapshot())
	r.must(srv.Start())
	defer srv.Kill()
	return srv.Durable()
}

// spoil damages a file of a volume that nobody needs. What can't be opened is emptied, as the error
// demands.
func (r *run) spoil(s *Step) bool {
	srv := r.w.Servers[s.Server]
	if !r.expendable(s.Server) {
		return false
	}
	confirmed := r.confirmed(srv)
	what := srv.Spoil(s.Roll)
	if what == "" {
		return false
	}
	r.notef("server %d: %s", s.Server, what)
	r.saw(stateSpoiled)
	r.backups[s.Server], r.lasting = nil, nil // a delete that it alone remembered may be gone
	r.losses.torn[s.Server] = true
	err := srv.Start()
	switch {
	case err == nil && (srv.Durable() >= confirmed || r.noticed(s.Server, srv.Durable())):
		r.saw(stateSpoiledOpened)
		return true
	case err == nil: // nobody can tell it from one whose last writes were not synced
		srv.Kill()
	case !errors.Is(err, store.ErrDamaged):
		r.failf("ASSERTED", "", "server %d does not start, and does not say what to do: %v", s.Server, err)
	default:
		r.saw(stateSpoiledRefused)
	}
	r.wipe(s.Server)
	return true
}
