package campaign

import (
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// routerFaults affect a running router: the only one, or the leader of three.
var routerFaults = []faultSpec{
	{"crash, unsynced writes lost", []faultClass{rowRouter, rowPower}, 2, always(func(r *run, _ *Step) { r.router.killRouter(0, 0) })},
	{"crash during a journal sync", []faultClass{rowRouter, rowPower, rowTorn}, 2, func(r *run, s *Step) bool {
		if !r.router.queueJournalWrites(s) {
			return false
		}
		r.router.killRouter(s.Amount-1, int(s.Roll>>22%5))
		return true
	}},
	{"graceful shutdown", []faultClass{rowRouter}, 2, always(func(r *run, _ *Step) {
		r.w.Router.Stop()
		r.calls.orphanAll()
	})},
	{"journal write error", []faultClass{rowDisk}, 2, func(r *run, s *Step) bool { return r.router.failJournal(s) }},
	{"disk stall", []faultClass{rowDisk}, 6, always(func(r *run, s *Step) {
		r.timed.hold(len(r.w.Servers), s.Millis)
		r.w.Router.HoldSync = true
	})},
	{"disk full", []faultClass{rowDisk}, 2, func(r *run, s *Step) bool { return r.router.fillJournalDisk(s) }},
	{"power loss, connections left half-open", []faultClass{rowRouter, rowPower}, 1, always(func(r *run, _ *Step) {
		r.w.Router.Vanish()
		r.calls.orphanAll()
	})},
	{"crash together with all servers", []faultClass{rowRouter}, 1, always(func(r *run, s *Step) {
		r.router.killRouter(s.Amount-1, int(s.Roll>>22%5))
		for n := range r.w.Servers {
			r.servers.killServer(&Step{Server: n}, int(s.Roll>>(4*n)%5))
		}
	})},
	{"bit flip in a journal value", []faultClass{rowTorn}, 2, func(r *run, s *Step) bool { return r.router.corruptJournal(s) }},
	{"pause", []faultClass{rowPause}, 2, always(func(r *run, s *Step) { r.w.PauseRouter(s.Millis) })},
	{"pause together with all servers", []faultClass{rowPause}, 1, always(func(r *run, s *Step) { r.w.Pause(s.Millis * 10) })},
}

// routerInjector crashes and restarts the router, and injects faults into its journal and its volume.
type routerInjector struct {
	*env
	calls       *callLog
	model       *replicaModel
	liveness    *livenessChecker
	clients     *clientWorkload
	allowedLoss *lossAllowance
	timed       *timedFaults
	servers     *serverInjector
	pages       *pageChecker

	starts  int            // router starts so far, in runs that rotate durability
	backup  *journalBackup // nil if there is none
	lost    bool           // the stale volume is empty, rather than the backup
	givenUp uint64         // bit set of the servers that were lost with the volume
}

// failJournal makes the journal fail with writes in flight.
func (ri *routerInjector) failJournal(s *Step) bool {
	rt := ri.w.Router
	if rt.Failed() || !rt.Up() || !ri.queueJournalWrites(s) {
		return false
	}
	rt.Fail(s.Amount - 1)
	return true
}

// reopenJournal starts a new core after the journal has failed.
func (ri *routerInjector) reopenJournal() {
	ri.startCore("the journal is opened again", ri.w.Router.Reopen)
}

// queueJournalWrites puts hints in flight to the journal's disk: it writes keys while a server is down and
// syncs are held. It always does so with the production journal, and half of the time with the model. It
// reports whether the router may still crash, since a server's disk may fail during those writes.
func (ri *routerInjector) queueJournalWrites(s *Step) bool {
	srv, rt := ri.w.Servers[s.Server], ri.w.Router
	if s.Roll>>25%2 == 0 && ri.p.Journal == engineModel || srv.Unplugged {
		return true
	}
	held := rt.HoldSync
	rt.HoldSync, srv.Unplugged = true, true
	srv.Disconnect()
	ri.w.Settle()
	ri.clients.writeKeys(s, "j")
	ri.w.Settle()
	rt.HoldSync, srv.Unplugged = held, false
	ri.liveness.markUnhealthy(s.Server)
	return ri.model.routerMayCrash()
}

// killRouter cuts the router's power. First, the given number of pending steps is synced. Of the rest, the
// given number of quarters reaches the disk without the router's knowledge.
func (ri *routerInjector) killRouter(steps, quarters int) {
	rt := ri.w.Router
	if steps > 0 {
		rt.CommitSteps(steps)
	}
	if rt.Pending() > 0 {
		ri.cover(stateRouterUnsynced)
		if steps+quarters > 0 {
			ri.cover(stateTornJournal)
		}
	}
	if ri.isReplayingHints() {
		ri.cover(stateRestartInCorrection)
	}
	rt.CutPower(quarters)
	ri.calls.orphanAll()
}

// isReplayingHints reports whether a connected server has hints, so that early correction is in progress.
func (ri *routerInjector) isReplayingHints() bool {
	for _, s := range ri.w.Router.Servers() {
		if s.State == status.Behind && s.Owed > 0 {
			return true
		}
	}
	return false
}

// corruptJournal flips a bit of a value in the journal, if a server holds the record.
func (ri *routerInjector) corruptJournal(s *Step) bool {
	k := &ri.p.Keys[s.Key]
	h := ri.model.journalHead(k)
	if h.Kind != kv.Live || h.Length == 0 || !ri.w.Router.IsLatest() {
		return false
	}
	for _, n := range ri.w.Holders(k.partition()) {
		if !h.Newer(ri.w.Servers[n].DurableHead(k.DB, k.Name)) {
			ri.cover(stateJournalCorrupted)
			ri.model.corruptOnMember[h] = ri.group != nil
			ri.excuseCorruption(k)
			return ri.w.Router.CorruptRecord(k.DB, k.Name)
		}
	}
	return false
}

// fillJournalDisk temporarily fills the journal's disk up to the reserve for mandatory writes. Entries
// whose record a server holds then drop their values.
func (ri *routerInjector) fillJournalDisk(s *Step) bool {
	if ri.group != nil {
		ri.liveness.journalSpaceClock = 1 << 62 // from now on, a full journal is a valid reason for a refusal
		return ri.group.FillDisk()
	}
	rt := ri.w.Router
	if rt.Failed() || !rt.Up() {
		return false
	}
	ri.timed.hold(len(ri.w.Servers), s.Millis)
	ri.timed.setJournalFull(true)
	ri.cover(stateJournalDiskFull)
	return true
}

// rotateDurability selects the next durability mode for a starting router, in runs that rotate it.
func (ri *routerInjector) rotateDurability() {
	if ri.p.RotateDurability {
		ri.starts++
		ri.w.Config.Durability = (ri.p.Config.Durability + wire.Durability(ri.starts)) % (wire.DurabilityNone + 1)
	}
}
