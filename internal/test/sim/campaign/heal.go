package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// convergeMillis is the virtual time within which the store must converge after the faults end. The only
// exception is a repeatedly slow server, which may stay classified as slow for longer.
const convergeMillis int64 = 60_000

// heal ends all faults and waits until the store reports convergence. It then reads all keys, and in some
// runs tests that anti-entropy repairs silently dropped records.
func (r *run) heal() {
	r.tracef("healing")
	r.killDeposed()
	r.volume.healing = true
	r.endFaults()
	if r.awaitConvergence(); r.out.Failure != nil {
		return
	}
	if r.out.Seen[stateForeign] > 0 { // a foreign record may have arrived after the latest sweep
		r.runSweep()
		r.awaitConvergence()
	}
	r.readAll()
	r.listAll()
	r.awaitConvergence()
	r.scrubIfCorrupt()
	if r.p.Seed%4 == 0 && r.out.Failure == nil {
		r.dropRecords()
		r.awaitConvergence()
	}
	if r.group != nil && r.out.Failure == nil {
		if err := r.group.CompareRows(); err != nil {
			r.failf("CONV", "", "%v", err)
		}
	}
}

// endFaults ends all network, disk and router faults, and starts every stopped process.
func (r *run) endFaults() {
	r.endAll()
	switch rt := r.w.Router; {
	case r.group != nil:
		r.group.Mend()
		r.group.StartMembers()
	case rt.Down():
		r.startRouter()
	case rt.Failed():
		r.reopenJournal()
	}
	r.startServers()
}

// endAll ends all timed faults, including those of links.
func (r *run) endAll() {
	for i := range r.heldUntil {
		r.heldUntil[i] = -1
	}
	clear(r.flapsUntil)
	r.releaseExpired()
	for _, s := range r.w.Servers {
		s.SetWeather(sim.Weather{}, sim.Weather{})
	}
}

func (r *run) startServers() {
	for _, s := range r.w.Servers {
		if !s.Alive() {
			r.must(s.Start())
		}
	}
}

// readAll reads every key, which adds its final state to the history.
func (r *run) readAll() {
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		r.sendCall(&oracle.Call{Key: i, In: step.Input{Cmd: command.Get, DB: k.DB, Key: k.Name}})
		r.w.Settle()
		if last := r.history.Calls[len(r.history.Calls)-1]; last.Nothing && r.out.Failure == nil {
			r.failf("LIVE", string(k.Name), "no answer although everything is healed: %s", last.Fault.Prefix())
		}
	}
}

// awaitConvergence lets time pass until the store is quiescent, and fails the run on timeout.
func (r *run) awaitConvergence() {
	limit := convergeMillis
	for waited := int64(0); waited < limit; waited += 100 {
		if r.group != nil {
			r.group.StartMembers()
		} else {
			r.restartIfFenced()
		}
		r.w.Pass(100)
		r.startServers() // one may have been about to exit
		r.redial()
		r.checkAll()
		r.flushTrace()
		switch {
		case r.out.Failure != nil:
			return
		case !r.isQuiescent():
		case !r.w.Router.Slow():
			r.checkVerifiedAt(r.internals().Vitals().ProvedAt)
			return
		default:
			limit = convergeMillis + r.p.Config.SlowLongestMillis()
		}
	}
	if r.group != nil && !r.group.InSync() {
		r.failf("CONV", "", "%d s after healing the members are not in sync: %s", limit/1000, r.group)
		return
	}
	if st := r.w.Router.Standing(); !r.w.Router.Serves() {
		r.failf("CONV", "", "%d s after healing the router serves nobody: %+v", limit/1000, st)
		return
	}
	r.failf("CONV", "", "not converged %d s after healing: %s", limit/1000, r.describeDivergence())
}

// isQuiescent reports whether the store has converged and has no work left.
func (r *run) isQuiescent() bool {
	if r.group != nil && (!r.group.InSync() || len(r.multiKey.pending) > 0) {
		return false
	}
	return r.internals().Vitals().Converged && len(r.pending) == 0 && r.internals().Idle() == nil && !r.internals().Moves() && r.allServersHealthy()
}

// allServersHealthy reports whether every server in the layout can respond at once. That includes the
// arrival of frames that a network fault has delayed.
func (r *run) allServersHealthy() bool {
	members := r.w.Router.Layout().Servers()
	for n, s := range r.w.Servers {
		if members>>n&1 == 1 && !s.Well() {
			return false
		}
	}
	return true
}

// dropRecords silently removes each key from one replica, and starts a sweep that must repair it.
func (r *run) dropRecords() {
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		holders := r.w.Holders(k.partition())
		if len(holders) < 2 {
			continue
		}
		n := holders[int(r.p.Seed>>2+uint64(i))%len(holders)]
		s := r.w.Servers[n]
		if h, _ := s.Store().Head(k.DB, k.Name); h.Newer(r.newestElsewhere(int(n), k)) {
			continue // the other replicas are corrupt
		}
		r.tracef("server %d loses %s", n, k.Name)
		_, err := s.Store().Remove(k.DB, k.Name)
		r.must(err)
	}
	r.runSweep()
}

// runSweep starts an anti-entropy sweep. It first waits for a running one, which could miss changes made
// behind the router's back.
func (r *run) runSweep() {
	for range convergeMillis / 100 {
		if !r.internals().Vitals().Comparing {
			break
		}
		r.w.Pass(100)
	}
	r.w.Router.Step(step.Input{Kind: step.InSweep})
	r.w.Settle()
}
