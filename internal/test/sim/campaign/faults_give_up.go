package campaign

import "math/bits"

// pickServerToGiveUp sometimes chooses a server whose volume is lost with the router's, provided that
// another witness remains. The adoption then gives that server up.
func (ri *routerInjector) pickServerToGiveUp(s *Step) {
	n := int(s.Roll>>22) % len(ri.w.Servers)
	if s.Roll>>26%3 > 0 || !ri.w.Servers[n].Alive() || ri.model.hasUnrecordedJoin() || ri.model.hasLastIntactCopy(n) {
		return
	}
	if ri.givenUp = 1 << n; !ri.hasWitness() {
		ri.givenUp = 0
		return
	}
	ri.w.Servers[n].Persist() // its disk then shows everything that is lost with it
}

// destroyGivenUp kills the given-up server, and destroys its volume and its backup. It returns empty.
func (ri *routerInjector) destroyGivenUp() {
	if ri.givenUp == 0 {
		return
	}
	n := bits.TrailingZeros64(ri.givenUp)
	srv := ri.w.Servers[n]
	srv.Kill()
	ri.servers.wipe(n)
	ri.tracef("server %d is lost, and will be given up", n)
}
