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

// scrubIfCorrupt runs a scrub pass if the healed store still has a corrupt value. The final checks then
// accept none.
func (hl *healer) scrubIfCorrupt() {
	corrupt := func(k Key) bool {
		return slices.ContainsFunc(hl.w.Holders(k.partition()), func(n placement.Server) bool { return hl.w.Servers[n].IsCorrupt(k.DB, k.Name) })
	}
	if hl.out.Failure != nil || !slices.ContainsFunc(hl.p.Keys, corrupt) {
		return
	}
	hl.cover(stateCorruptionUnread)
	hl.tag++
	hl.calls.abandoned[hl.tag] = true // no client waits for the reply
	hl.w.Router.StartScrub(hl.tag)
	pass := hl.w.Router.Scrub().Current.Number
	for waited := int64(0); hl.w.Router.Scrub().Last.Number < pass; waited += 100 {
		if waited > convergeMillis {
			hl.failf("CONV", "", "the scrub does not complete: %+v", hl.w.Router.Scrub())
			return
		}
		hl.w.Pass(100)
	}
	hl.awaitConvergence()
}
