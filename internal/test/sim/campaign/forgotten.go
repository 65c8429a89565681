package campaign

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A server that has forgotten a record still says something of its key: that it has none. So the
// campaign remembers for each server what it has forgotten, as long as somebody knows that its word
// counts.

// forgotten is the newest record of a key that each server has forgotten.
type forgotten map[forgetter]kv.Head

type forgetter struct {
	server int
	db     kv.DB
	key    string
}

// anybody stands for all servers, also for one whose volume is another one since.
const anybody = -1

func (r *run) forgets(n placement.Server, e *wire.Entry) {
	if !r.w.Holds(kv.HashKey(e.DB, e.Key).Partition(), n) {
		return // its copy has left, and its word counts for nothing
	}
	for _, who := range []int{int(n), anybody} {
		at := forgetter{who, e.DB, string(e.Key)}
		r.forgotten[at] = newer(r.forgotten[at], e.Head)
	}
	r.saw(stateForgotten)
	if r.p.Full && e.Head.Kind == kv.Live {
		r.saw(stateMadeRoom)
	}
}

// forgot is what a server that holds nothing of a key has forgotten.
func (r *run) forgot(n int, k *Key) kv.Head { return r.forgotten[forgetter{n, k.DB, string(k.Name)}] }

// forgotNewer reports whether a server has forgotten a newer record of a key: nobody would know any
// more that this one is old.
func (r *run) forgotNewer(k *Key, h kv.Head) bool { return r.forgot(anybody, k).Newer(h) }

// known is what a server's disk says of a key: by a record, by a delete, or by its having none.
func (r *run) known(n int, k *Key) kv.Head {
	srv := r.w.Servers[n]
	h := srv.DurableHead(k.DB, k.Name)
	if srv.Alive() {
		if now, _ := srv.Store().Head(k.DB, k.Name); !now.Exists() {
			h = now // that it has forgotten is on its way to the disk
		}
	}
	if h.Kind == kv.Live {
		return h
	}
	return newer(h, r.forgot(n, k))
}

// contradicted reports whether another disk has a record of a key of which a server only remembers
// that there is none.
func (r *run) contradicted(n int, k *Key) bool {
	if !r.forgot(n, k).Exists() {
		return false
	}
	for _, other := range r.w.Holders(k.part()) {
		if r.w.Servers[other].DurableHead(k.DB, k.Name).Kind == kv.Live {
			return true
		}
	}
	return r.rotten(k) // a damaged record contradicts it too
}

// knownElsewhere reports whether another server says what this one has forgotten of a key. It must
// not be marked, and not have lost anything, for which it will be marked. A copy that leaves is, too.
func (r *run) knownElsewhere(n int, k *Key) bool {
	if r.inside().Moves() || r.w.Router.Pending() > 0 && !r.w.Version().IsZero() {
		return false
	}
	for _, m := range r.w.Holders(k.part()) {
		if int(m) != n && !r.dirty(m, k) && !r.losses.torn[m] && !r.forgot(n, k).Newer(r.known(int(m), k)) {
			return true
		}
	}
	return false
}

// forgetAll begins anew with a server whose volume is another one.
func (r *run) forgetAll(n int) {
	for at := range r.forgotten {
		if at.server == n {
			delete(r.forgotten, at)
		}
	}
}
