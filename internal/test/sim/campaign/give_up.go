package campaign

import (
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv/placement"
)

// giveUp chooses a server whose volume goes with the router's, if others know enough: whoever
// adopts gives it up.
func (r *run) giveUp(s *Step) {
	n := int(s.Roll>>22) % len(r.w.Servers)
	if s.Roll>>26%3 > 0 || !r.w.Servers[n].Alive() || r.joinsUnknown() {
		return
	}
	if r.volume.givenUp = 1 << n; !r.witnessed() {
		r.volume.givenUp = 0
		return
	}
	r.w.Servers[n].Persist() // what is lost with it is told by its disk
}

// joinsUnknown reports whether a copy of a key may have joined, and its server has not written that
// down. Then an adoption may not know of that copy, and what it still has of an earlier time counts for
// nothing.
func (r *run) joinsUnknown() bool {
	if r.w.Version().IsZero() {
		return false
	}
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		for _, n := range r.w.Holders(k.part()) {
			srv, known := r.w.Servers[n], &placement.Layout{}
			if (r.dirty(n, k) || r.inside().Moves()) && !(srv.Alive() && known.Decode(srv.Store().Layout()) && known.Places.Copy(k.part(), n) >= 0) {
				return true
			}
		}
	}
	return false
}

// destroyGivenUp ends the server that is given up, with all that it held and every backup of it. It
// comes back empty.
func (r *run) destroyGivenUp() {
	if r.volume.givenUp == 0 {
		return
	}
	n := bits.TrailingZeros64(r.volume.givenUp)
	srv := r.w.Servers[n]
	srv.Kill()
	r.wipe(n)
	r.notef("server %d is lost, and will be given up", n)
}
