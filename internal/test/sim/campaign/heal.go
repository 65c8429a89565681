package campaign

import "github.com/distributedstorage/ds/internal/coord/step"

// convergeMillis is the virtual time within which the store must converge after the faults end. The only
// exception is a repeatedly slow server, which may stay classified as slow for longer.
const convergeMillis int64 = 60_000

// healer ends all faults and waits for the store to converge.
type healer struct {
	*env
	calls      *callLog
	model      *replicaModel
	clients    *clientWorkload
	invariants *invariantChecker
	scripts    *scriptChecker
	timed      *timedFaults
	router     *routerInjector
	splitBrain *splitBrainInjector
}

// heal ends all faults and waits until the store reports convergence. It then reads all keys, and in some
// runs tests that anti-entropy repairs silently dropped records.
func (hl *healer) heal() {
	hl.tracef("healing")
	hl.splitBrain.killDeposed()
	hl.healing = true
	hl.endFaults()
	if hl.awaitConvergence(); hl.out.Failure != nil {
		return
	}
	if hl.out.Seen[stateForeign] > 0 { // a foreign record may have arrived after the latest sweep
		hl.runSweep()
		hl.awaitConvergence()
	}
	hl.clients.readAll()
	hl.clients.listAll()
	hl.awaitConvergence()
	hl.scrubIfCorrupt()
	if hl.p.Seed%4 == 0 && hl.out.Failure == nil {
		hl.stopIndexReaders(true) // a listing asks one replica, and so can't notice a silent loss
		hl.dropRecords()
		hl.awaitConvergence()
		hl.stopIndexReaders(false)
	}
	if hl.group != nil && hl.out.Failure == nil {
		if err := hl.group.CompareRows(); err != nil {
			hl.failf("CONV", "", "%v", err)
		}
	}
}

// endFaults ends all network, disk and router faults, and starts every stopped process.
func (hl *healer) endFaults() {
	hl.timed.endAll()
	hl.w.ReadAllReplies()
	switch rt := hl.w.Router; {
	case hl.group != nil:
		hl.group.HealAll()
		hl.group.StartMembers()
	case rt.Down():
		hl.router.startRouter()
	case rt.Failed():
		hl.router.reopenJournal()
	}
	hl.startServers()
}

// awaitConvergence lets time pass until the store is quiescent, and fails the run on timeout.
func (hl *healer) awaitConvergence() {
	limit := convergeMillis
	for waited := int64(0); waited < limit; waited += 100 {
		if hl.group != nil {
			hl.group.StartMembers()
		} else {
			hl.router.restartIfFenced()
		}
		if hl.p.Config.ScriptMillis == 0 {
			hl.scripts.killEndless()
		}
		hl.w.Pass(100)
		hl.startServers() // one may have been about to exit
		hl.redial()
		hl.invariants.checkAll()
		hl.flushTrace()
		if hl.out.Failure != nil {
			return
		}
		if hl.pollUnrest() != "" {
			continue
		}
		hl.scripts.checkReleased() // before the query below, in whose step a background transaction may start
		if !hl.w.Router.Slow() {
			hl.invariants.checkVerifiedAt(hl.internals().Vitals().VerifiedAt)
			return
		}
		limit = convergeMillis + hl.p.Config.SlowLongestMillis()
	}
	if hl.group != nil && !hl.group.InSync() {
		hl.failf("CONV", "", "%d s after healing the members are not in sync: %s", limit/1000, hl.group)
		return
	}
	if st := hl.w.Router.FencingState(); !hl.w.Router.Serves() {
		hl.failf("CONV", "", "%d s after healing the router is not serving: %+v", limit/1000, st)
		return
	}
	hl.failf("CONV", "", "not converged %d s after healing: %s", limit/1000, hl.describeDivergence())
}

// pollUnrest returns "" if the store has converged and has no work left, and otherwise the reason.
//
// Followers learn of a commit with the next append or heartbeat, so they are in sync only once the writes
// pause. The feed's reader causes writes too: its acknowledgements renew the hold, and a short hold more often
// than the leader sends heartbeats. So the reader omits them until the next poll if only the followers lag.
func (hl *healer) pollUnrest() string {
	hl.awaitsFollowers = false
	switch core := hl.internals(); {
	case !core.Vitals().Converged:
		return "the store has not converged"
	case len(hl.calls.pending) > 0:
		return "a call has no reply"
	case core.Idle() != nil:
		return "the router is not idle: " + core.Idle().Error()
	case core.Moves():
		return "replicas are still moving"
	case !hl.allServersHealthy():
		return "a server is not healthy"
	case hl.group != nil && !hl.group.InSync():
		hl.awaitsFollowers = true
		return "the members are not in sync: " + hl.group.String()
	}
	return ""
}

// allServersHealthy reports whether every server in the layout can respond at once. That includes the
// arrival of frames that a network fault has delayed.
func (hl *healer) allServersHealthy() bool {
	members := hl.w.Router.Layout().Servers()
	for n, s := range hl.w.Servers {
		if members>>n&1 == 1 && !s.Healthy() {
			return false
		}
	}
	return true
}

// stopIndexReaders disconnects the store's readers of DS CHANGES, or lets them connect again.
func (hl *healer) stopIndexReaders(stopped bool) {
	for _, client := range hl.w.Indexers {
		ir := client.(*indexReader)
		ir.stopped = stopped
		ir.disconnect()
	}
}

// dropRecords silently removes each key from one replica, and starts a sweep that must repair it.
func (hl *healer) dropRecords() {
	for i := range hl.p.Keys {
		k := &hl.p.Keys[i]
		holders := hl.w.Holders(k.partition())
		if len(holders) < 2 {
			continue
		}
		n := holders[int(hl.p.Seed>>2+uint64(i))%len(holders)]
		s := hl.w.Servers[n]
		if h, _ := s.Store().Head(k.DB, k.Name); h.Newer(hl.model.newestElsewhere(int(n), k)) {
			continue // the other replicas are corrupt
		}
		hl.tracef("server %d loses %s", n, k.Name)
		_, err := s.Store().Remove(k.DB, k.Name)
		hl.must(err)
	}
	hl.runSweep()
}

// runSweep starts an anti-entropy sweep. It first waits for a running one, which could miss changes made
// behind the router's back.
func (hl *healer) runSweep() {
	for range convergeMillis / 100 {
		if !hl.internals().Vitals().Comparing {
			break
		}
		hl.w.Pass(100)
	}
	hl.w.Router.Step(step.Input{Kind: step.InSweep})
	hl.w.Settle()
}
