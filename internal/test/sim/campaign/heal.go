package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// convergeMillis is within how much virtual time everything must be equal once the faults have
// ended. A server that was slow again and again may be called so for longer, and nothing else may
// last.
const convergeMillis int64 = 60_000

// heal ends all faults and waits until the store says that it has converged.
func (r *run) heal() {
	r.notef("healing")
	r.endTwin()
	r.volume.healing = true
	r.endFaults()
	if r.converge(); r.out.Failure != nil {
		return
	}
	if r.out.Seen[stateForeign] > 0 { // it may have come after the latest comparison
		r.compare()
		r.converge()
	}
	r.readAll()
	r.listAll()
	r.converge()
	r.scrub()
	if r.p.Seed%4 == 0 && r.out.Failure == nil {
		r.lose()
		r.converge()
	}
	if r.trio != nil && r.out.Failure == nil {
		if err := r.trio.CompareRows(); err != nil {
			r.failf("CONV", "", "%v", err)
		}
	}
}

// endFaults ends everything that is wrong with the network, the disks and the router, and starts
// who is down.
func (r *run) endFaults() {
	r.endServerFaults()
	switch rt := r.w.Router; {
	case r.trio != nil:
		r.trio.Mend()
		r.trio.StartMembers()
	case rt.Down():
		r.startRouter()
	case rt.Failed():
		r.reopen()
	}
	r.startServers()
}

// endServerFaults ends the faults that last for some time, including those of links.
func (r *run) endServerFaults() {
	for i := range r.hangs {
		r.hangs[i] = -1
	}
	clear(r.flaps)
	r.release()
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

// readAll asks for every key: the final state is a part of its history.
func (r *run) readAll() {
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		r.ask(&oracle.Call{Key: i, In: step.Input{Cmd: command.Get, DB: k.DB, Key: k.Name}})
		r.w.Settle()
		if last := r.history.Calls[len(r.history.Calls)-1]; last.Nothing && r.out.Failure == nil {
			r.failf("LIVE", string(k.Name), "no answer although everything is healed: %s", last.Fault.Prefix())
		}
	}
}

func (r *run) converge() {
	limit := convergeMillis
	for waited := int64(0); waited < limit; waited += 100 {
		if r.trio != nil {
			r.trio.StartMembers()
		} else {
			r.mend()
		}
		r.w.Pass(100)
		r.startServers() // one may have been about to leave
		r.redial()
		r.audit()
		r.flushTrace()
		switch {
		case r.out.Failure != nil:
			return
		case !r.rests():
		case !r.w.Router.Slow():
			r.proved(r.inside().Vitals().ProvedAt)
			return
		default:
			limit = convergeMillis + r.p.Config.SlowLongestMillis()
		}
	}
	if r.trio != nil && !r.trio.InSync() {
		r.failf("CONV", "", "%d s after healing the members are not in sync: %s", limit/1000, r.trio)
		return
	}
	if st := r.w.Router.Standing(); !r.w.Router.Serves() {
		r.failf("CONV", "", "%d s after healing the router serves nobody: %+v", limit/1000, st)
		return
	}
	r.failf("CONV", "", "not converged %d s after healing: %s", limit/1000, r.unconverged())
}

// rests reports whether there is nothing left to do, for anybody.
func (r *run) rests() bool {
	if r.trio != nil && (!r.trio.InSync() || len(r.joint.pending) > 0) {
		return false
	}
	return r.inside().Vitals().Converged && len(r.pending) == 0 && r.inside().Idle() == nil && !r.inside().Moves() && r.allWell()
}

// allWell reports whether nothing keeps any server of the store from answering at once: what was under way
// when the weather ended has arrived.
func (r *run) allWell() bool {
	members := r.w.Router.Layout().Servers()
	for n, s := range r.w.Servers {
		if members>>n&1 == 1 && !s.Well() {
			return false
		}
	}
	return true
}

// lose takes keys out of one copy each, behind everybody's back; the comparison finds them.
func (r *run) lose() {
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		holders := r.w.Holders(k.part())
		if len(holders) < 2 {
			continue
		}
		n := holders[int(r.p.Seed>>2+uint64(i))%len(holders)]
		s := r.w.Servers[n]
		if h, _ := s.Store().Head(k.DB, k.Name); h.Newer(r.bestElsewhere(int(n), k)) {
			continue // the other copies are rotten
		}
		r.notef("server %d loses %s", n, k.Name)
		_, err := s.Store().Remove(k.DB, k.Name)
		r.must(err)
	}
	r.compare()
}

// compare begins a comparison of all copies, after one that is under way: that could miss what came
// behind everybody's back.
func (r *run) compare() {
	for range convergeMillis / 100 {
		if !r.inside().Vitals().Comparing {
			break
		}
		r.w.Pass(100)
	}
	r.w.Router.Step(step.Input{Kind: step.InSweep})
	r.w.Settle()
}
