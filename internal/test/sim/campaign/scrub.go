package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv/placement"
)

// drawScrub enables scheduled scrub passes in a few runs only. A pass sends a request for each replica of
// each partition, which takes as long as a whole run.
func (p *Params) drawScrub() {
	if rng := p.stream(0x5c2b); rng.IntN(32) == 0 {
		p.Config.ScrubMillis, p.Config.ScrubRate = pick[int64](rng, 200, 5000), pick[int64](rng, 1<<20, 4<<20)
	}
}

// corruptBeforeMove corrupts, before every second move, all replicas of the step's key except the one that
// a shift would drop first. It does nothing with three routers: a deposed leader doesn't know which
// replicas stay.
func (r *run) corruptBeforeMove(s *Step) {
	if s.Roll%2 == 1 || r.p.Trio {
		return
	}
	spared := false
	for i := range r.w.Servers {
		if n := (s.Server + i) % len(r.w.Servers); r.w.Holds(r.p.Keys[s.Key].partition(), placement.Server(n)) {
			if spared {
				r.corruptValue(n, s.Key)
			}
			spared = true
		}
	}
}

// scrubIfCorrupt runs a scrub pass if the healed store still has a corrupt value. The final checks then
// accept none.
func (r *run) scrubIfCorrupt() {
	corrupt := func(k Key) bool {
		return slices.ContainsFunc(r.w.Holders(k.partition()), func(n placement.Server) bool { return r.w.Servers[n].Rotten(k.DB, k.Name) })
	}
	if r.out.Failure != nil || !slices.ContainsFunc(r.p.Keys, corrupt) {
		return
	}
	r.cover(stateCorruptionUnread)
	r.tag++
	r.abandoned[r.tag] = true // no client waits for the reply
	r.w.Router.StartScrub(r.tag)
	pass := r.w.Router.Scrub().Current.Number
	for waited := int64(0); r.w.Router.Scrub().Last.Number < pass; waited += 100 {
		if waited > convergeMillis {
			r.failf("CONV", "", "the scrub does not complete: %+v", r.w.Router.Scrub())
			return
		}
		r.w.Pass(100)
	}
	r.awaitConvergence()
}
