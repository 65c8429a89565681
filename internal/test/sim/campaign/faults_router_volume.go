package campaign

import (
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// routerVolumeFaults lose or replace the volume of a running router, or start a second router on a copy of
// it. They are used only in runs with Params.JournalFaults.
var routerVolumeFaults = []faultSpec{
	{"journal lost", []faultClass{rowJournal}, 2, func(r *run, s *Step) bool { return r.router.loseJournal(s) }},
	{"journal backed up", []faultClass{rowJournal}, 3, func(r *run, _ *Step) bool { return r.router.backUpJournal() }},
	{"journal restored from a stale backup", []faultClass{rowJournal}, 4, func(r *run, s *Step) bool {
		return r.router.restoreJournal(s)
	}},
	{"started on an empty volume by mistake", []faultClass{rowJournal}, 3, func(r *run, s *Step) bool {
		return r.router.startOnEmptyVolume(s)
	}},
	{"paused and replaced", []faultClass{rowSplitBrain}, 3, func(r *run, s *Step) bool {
		return r.splitBrain.replaceRouter(s)
	}},
	{"deposed router resumes", []faultClass{rowSplitBrain}, 6, func(r *run, s *Step) bool { return r.splitBrain.resumeDeposed(s) }},
}

// journalBackup is a snapshot of the router's volume, with the highest epoch and sequence that a server
// could have seen at that time.
type journalBackup struct {
	restore  func(*sim.Router)
	epoch    uint64
	sequence uint64
}

// originalCluster is the cluster ID that every run starts with.
var originalCluster = sim.Config().Cluster

func (ri *routerInjector) backUpJournal() bool {
	if !ri.w.Router.Serves() || ri.w.Router.Failed() || !ri.calls.deposed.absent() || ri.model.adopting {
		return false
	}
	v := ri.internals().Vitals()
	ri.backup = &journalBackup{ri.w.Router.Snapshot(), v.Epoch, v.Sequence}
	return true
}

func (ri *routerInjector) loseJournal(s *Step) bool {
	if !ri.mayReplaceVolume() {
		return false // until adoption ends, servers must be compared with the volume being adopted on
	}
	ri.lost = true
	return ri.hasWitness() && ri.replaceVolume(s, ri.w.Router.Wipe)
}

func (ri *routerInjector) restoreJournal(s *Step) bool {
	c := ri.backup
	if c == nil {
		ri.backUpJournal()
		return false
	}
	if !ri.mayReplaceVolume() {
		return false
	}
	if ri.lost = false; !ri.hasWitness() {
		return false
	}
	applied := ri.replaceVolume(s, func() { c.restore(ri.w.Router) })
	ri.backup = nil
	return applied
}

// mayReplaceVolume reports whether a single router is serving on its latest volume, and no corrupt record
// may need the journal for its repair.
func (ri *routerInjector) mayReplaceVolume() bool {
	rt := ri.w.Router
	for i := range ri.p.Keys {
		if ri.model.anyCorrupt(&ri.p.Keys[i]) {
			return false
		}
	}
	return rt.Serves() && !rt.Failed() && !rt.HoldSync && !ri.model.adopting && ri.calls.deposed.absent()
}

// hasWitness reports whether a reachable server knows of a later state than the replacement volume has.
// Without one, the router cannot detect that its volume is stale, and would serve.
func (ri *routerInjector) hasWitness() bool {
	for n, srv := range ri.w.Servers {
		if srv.Reachable() && ri.givenUp>>n&1 == 0 && ri.knowsLaterState(srv.KnownRouter()) {
			return true
		}
	}
	return false
}

func (ri *routerInjector) knowsLaterState(id replica.Identity, sequence uint64) bool {
	switch c := ri.backup; {
	case id.Cluster != originalCluster:
		return false
	case ri.lost:
		return true
	case c == nil:
		return false
	default:
		return id.Epoch > c.epoch || id.Epoch == c.epoch && sequence > c.sequence
	}
}

// replaceVolume kills the router and calls change to replace its volume. It checks that the router refuses
// to serve on that volume without adoption.
func (ri *routerInjector) replaceVolume(s *Step, change func()) bool {
	if s.Roll>>18%2 == 0 {
		ri.makeServerLag(s)
		if ri.w.Router.Down() || !ri.hasWitness() { // the last witness is gone
			return false
		}
		defer ri.readWithServerDown(s)
	}
	ri.pickServerToGiveUp(s)
	mark := ri.internals().Vitals().Expiry
	ri.killRouter(s.Amount-1, int(s.Roll>>22%5))
	ri.allowedLoss.allowLoss(func() {
		ri.pages.excuseJournal()
		change()
		ri.destroyGivenUp()
		ri.pages.excuseJournal()
	})
	if behind := mark + ri.internals().Apart() - ri.w.Now().Wall; behind > 0 {
		ri.w.JumpWall(behind) // the expiry watermark is lost too, so a clock behind it would be a double fault
	}
	ri.model.adopting = true
	if s.Roll>>9%4 == 0 { // the operator knows, and adopts at once
		ri.startRouter()
		return true
	}
	ri.w.Config.Adopt, ri.w.Config.GiveUp = false, 0
	ri.must(ri.w.Router.Start())
	ri.redial()
	ri.w.Settle()
	if ri.w.Router.Serves() {
		ri.failf("FRESH", "", "the router serves on a lost or older journal, although a server knows a later state")
	}
	if ri.lost {
		ri.cover(stateLostNoticed)
	} else {
		ri.cover(stateOlderNoticed)
	}
	return true
}

// startOnEmptyVolume starts the router on an empty volume while no server can reach it, sends writes, and
// restores the right volume. None of those writes may have been acknowledged.
func (ri *routerInjector) startOnEmptyVolume(s *Step) bool {
	if !ri.mayReplaceVolume() {
		return false
	}
	var cut []*sim.Server
	for _, srv := range ri.w.Servers {
		if !srv.Unplugged {
			srv.Unplugged = true
			srv.Disconnect()
			cut = append(cut, srv)
		}
	}
	ri.killRouter(s.Amount-1, int(s.Roll>>22%5))
	right := ri.w.Router.Snapshot()
	ri.w.Router.Wipe()
	ri.must(ri.w.Router.Start())
	ri.w.Settle()
	ri.clients.writeKeys(s, "m")
	ri.w.Pass([]int64{20, ri.p.Config.AwayMillis + 100}[s.Roll>>18%2])
	ri.clients.writeKeys(s, "n")
	ri.w.Settle()
	ri.killRouter(0, 0)
	right(ri.w.Router)
	ri.startRouter()
	for _, srv := range cut {
		srv.Unplugged = false
	}
	ri.cover(stateEmptyVolume)
	return true
}

// makeServerLag writes keys while a server is disconnected, and then lets it reconnect. Only the journal
// knows which writes it missed.
func (ri *routerInjector) makeServerLag(s *Step) {
	srv := ri.w.Servers[s.Server]
	if srv.Unplugged {
		return
	}
	srv.Unplugged = true
	srv.Disconnect()
	ri.w.Settle()
	ri.clients.writeKeys(s, "b")
	ri.w.Settle()
	ri.liveness.markUnhealthy(s.Server)
	srv.Unplugged = false
}

// readWithServerDown completes the adoption, disconnects one server and reads all keys. The remaining
// replica may be the lagging one.
func (ri *routerInjector) readWithServerDown(s *Step) {
	if ri.w.Router.Down() {
		return
	}
	ri.redial()
	ri.w.Settle()
	ri.restartIfFenced()
	ri.redial()
	ri.w.Settle()
	n := int(s.Roll>>20) % len(ri.w.Servers)
	ri.timed.hold(n, s.Millis)
	ri.liveness.markUnhealthy(n)
	ri.w.Servers[n].Unplugged = true
	ri.w.Servers[n].Disconnect()
	ri.clients.readKeys(int(s.Roll>>16) % ri.p.Clients)
	ri.w.Settle()
}

// startRouter starts a stopped router, with adoption if its volume is stale.
func (ri *routerInjector) startRouter() { ri.startCore("router starts", ri.w.Router.Start) }

// startCore calls begin to start a new core, unless it would have to adopt without a witness.
func (ri *routerInjector) startCore(hint string, begin func() error) {
	if ri.model.adopting && !ri.healing && !ri.hasWitness() {
		return
	}
	ri.tracef("%s", hint)
	ri.w.Config.Adopt, ri.w.Config.GiveUp = ri.model.adopting || ri.p.AlwaysAdopt, ri.givenUp
	ri.rotateDurability()
	ri.must(begin())
}

// onAdopted ends the period of allowed loss. From now on each key must have its newest surviving record.
func (ri *routerInjector) onAdopted(ev *step.Event) {
	if !ri.model.adopting {
		return
	}
	ri.pages.excuseAdoption(ev)
	if ev.Kind == step.EventAdopted {
		if ri.lost {
			ri.cover(stateLostAdopted)
		} else {
			ri.cover(stateOlderAdopted)
		}
		if ri.givenUp != 0 {
			ri.cover(stateGivenUp)
		}
	}
	givenUp := ri.givenUp
	ri.model.adopting, ri.backup, ri.givenUp = false, nil, 0
	ri.allowedLoss.resolveAllowedLosses()
	ri.allowedLoss.allowLeftovers(givenUp)
}

// restartIfFenced acts as the operator: it restarts a router that refuses to serve, and wipes any server
// that joined the new cluster of an empty volume.
func (ri *routerInjector) restartIfFenced() {
	rt := ri.w.Router
	if st := rt.FencingState(); st.Collecting && st.Conflict {
		for _, srv := range ri.w.Servers {
			if srv.Alive() {
				if id, _ := srv.KnownRouter(); id.Cluster != originalCluster && !id.Cluster.IsZero() {
					srv.Kill()
					srv.Wipe()
					ri.must(srv.Start())
				}
			}
		}
		ri.killRouter(0, 0)
		ri.startRouter()
		return
	}
	if rt.FencingState().Fenced != sessions.Unfenced {
		ri.tracef("the router that must not serve is started again")
		ri.killRouter(0, 0)
		ri.startRouter()
	}
}
