package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv/placement"
)

// drawScrub lets scheduled scrub passes run throughout a few histories. A pass sends a request for each copy of
// each partition, which takes as long as a whole history.
func (p *Params) drawScrub() {
	if rng := p.stream(0x5c2b); rng.IntN(32) == 0 {
		p.Config.ScrubMillis, p.Config.ScrubRate = pick[int64](rng, 200, 5000), pick[int64](rng, 1<<20, 4<<20)
	}
}

// rotBeforeMove corrupts, before every second move, all copies of the step's key except the one that a shift
// would drop first. It does nothing with three routers: a deposed leader doesn't know which copies stay.
func (r *run) rotBeforeMove(s *Step) {
	if s.Roll%2 == 1 || r.p.Trio {
		return
	}
	spared := false
	for i := range r.w.Servers {
		if n := (s.Server + i) % len(r.w.Servers); r.w.Holds(r.p.Keys[s.Key].part(), placement.Server(n)) {
			if spared {
				r.rot(n, s.Key)
			}
			spared = true
		}
	}
}

// scrub runs a pass if a healed store still has a corrupt value. The judge then accepts none.
func (r *run) scrub() {
	corrupt := func(k Key) bool {
		return slices.ContainsFunc(r.w.Holders(k.part()), func(n placement.Server) bool { return r.w.Servers[n].Rotten(k.DB, k.Name) })
	}
	if r.out.Failure != nil || !slices.ContainsFunc(r.p.Keys, corrupt) {
		return
	}
	r.saw(stateRotUnread)
	r.tag++
	r.gone[r.tag] = true // no client waits for the reply
	r.w.Router.StartScrub(r.tag)
	pass := r.w.Router.Scrub().Current.Number
	for waited := int64(0); r.w.Router.Scrub().Last.Number < pass; waited += 100 {
		if waited > convergeMillis {
			r.failf("CONV", "", "the scrub does not complete: %+v", r.w.Router.Scrub())
			return
		}
		r.w.Pass(100)
	}
	r.converge()
}
