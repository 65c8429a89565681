package campaign

import (
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv/placement"
)

// pickServerToGiveUp sometimes chooses a server whose volume is lost with the router's, provided that
// another witness remains. The adoption then gives that server up.
func (r *run) pickServerToGiveUp(s *Step) {
	n := int(s.Roll>>22) % len(r.w.Servers)
	if s.Roll>>26%3 > 0 || !r.w.Servers[n].Alive() || r.hasUnrecordedJoin() {
		return
	}
	if r.volume.givenUp = 1 << n; !r.hasWitness() {
		r.volume.givenUp = 0
		return
	}
	r.w.Servers[n].Persist() // its disk then shows everything that is lost with it
}

// hasUnrecordedJoin reports whether a replica may have joined a key's partition without its server having
// stored the new layout. An adoption may then miss that replica, and the server's older records would not
// count.
func (r *run) hasUnrecordedJoin() bool {
	if r.w.Version().IsZero() {
		return false
	}
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		for _, n := range r.w.Holders(k.partition()) {
			srv, known := r.w.Servers[n], &placement.Layout{}
			if (r.isDirty(n, k) || r.internals().Moves()) && !(srv.Alive() && known.Decode(srv.Store().Layout()) && known.Places.Copy(k.partition(), n) >= 0) {
				return true
			}
		}
	}
	return false
}

// destroyGivenUp kills the given-up server, and destroys its volume and its backup. It returns empty.
func (r *run) destroyGivenUp() {
	if r.volume.givenUp == 0 {
		return
	}
	n := bits.TrailingZeros64(r.volume.givenUp)
	srv := r.w.Servers[n]
	srv.Kill()
	r.wipe(n)
	r.tracef("server %d is lost, and will be given up", n)
}
