package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// timedFaults keeps faults active for their duration, and ends them as virtual time advances.
type timedFaults struct {
	*env
	liveness *livenessChecker

	heldUntil  []int64 // end of the faults in ms, by server; the router is last
	flapsUntil []int64 // end of link flapping in ms, by server
}

func newTimedFaults(e *env, liveness *livenessChecker) *timedFaults {
	return &timedFaults{
		env: e, liveness: liveness,
		heldUntil:  make([]int64, e.p.Servers+1),
		flapsUntil: make([]int64, e.p.Servers),
	}
}

// advance lets virtual time pass. Every 100 ms it toggles flapping links and ends expired faults.
func (tf *timedFaults) advance(millis int64) {
	for millis > 0 {
		part := min(millis, 100)
		tf.w.Pass(part)
		tf.flapLinks()
		tf.releaseExpired()
		millis -= part
	}
}

// hold keeps the faults of a node active for at least millis. The router's index follows the servers'.
func (tf *timedFaults) hold(node int, millis int64) {
	tf.heldUntil[node] = max(tf.heldUntil[node], tf.now()+millis)
}

// holdServer starts a timed fault on the step's server, and returns that server.
func (tf *timedFaults) holdServer(s *Step) *sim.Server {
	tf.hold(s.Server, s.Millis)
	tf.liveness.markUnhealthy(s.Server)
	return tf.w.Servers[s.Server]
}

// releaseExpired ends the faults whose time is up, and marks the nodes of the others as unhealthy.
func (tf *timedFaults) releaseExpired() {
	now := tf.now()
	for i, s := range tf.w.Servers {
		if s.Disk.Capacity != wire.CapacityAvailable {
			tf.liveness.diskFullAt[i] = now
		}
		if tf.heldUntil[i] <= now {
			s.Release()
		} else {
			tf.liveness.markUnhealthy(i)
		}
		s.ClearRefusal()
	}
	if tf.heldUntil[len(tf.w.Servers)] <= now {
		tf.w.Router.HoldSync = false
		tf.setJournalFull(false)
	} else {
		tf.liveness.markUnhealthy(len(tf.w.Servers))
	}
}

// setJournalFull reports to the router, and to any that starts later, whether the journal's disk is full.
func (tf *timedFaults) setJournalFull(tight bool) {
	room := int64(math.MaxInt64)
	if tight {
		room = 0
	}
	if tf.w.Config.JournalRoom == room {
		return
	}
	tf.w.Config.JournalRoom, tf.liveness.journalSpaceClock = room, tf.clock
	if !tf.w.Router.Down() {
		tf.w.Router.Step(step.Input{Kind: step.InJournalSpace, Args: command.Args{N: room}})
	}
}

// flapLinks disconnects or reconnects the flapping links, which alternate every 100 ms.
func (tf *timedFaults) flapLinks() {
	for n, until := range tf.flapsUntil {
		if until == 0 {
			continue
		}
		srv := tf.w.Servers[n]
		srv.Unplugged = tf.now() < until && tf.now()/100%2 == 0
		if srv.Unplugged {
			srv.Disconnect()
		}
		if tf.now() >= until {
			tf.flapsUntil[n] = 0
		}
		tf.liveness.markUnhealthy(n)
	}
}

// endAll ends all timed faults, including those of links.
func (tf *timedFaults) endAll() {
	for i := range tf.heldUntil {
		tf.heldUntil[i] = -1
	}
	clear(tf.flapsUntil)
	tf.releaseExpired()
	for _, s := range tf.w.Servers {
		s.SetNetworkFaults(sim.NetworkFaults{}, sim.NetworkFaults{})
	}
}
