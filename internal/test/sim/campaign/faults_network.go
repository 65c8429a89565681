package campaign

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// networkFaults affect the link between the router and one server.
var networkFaults = []faultSpec{
	{"connection closed", []faultClass{rowPartition}, 2, func(r *run, s *Step) bool { return hangUp(r.w.Servers[s.Server]) }},
	{"connection reset after some responses", []faultClass{rowSlow}, 2, func(r *run, s *Step) bool {
		srv := r.w.Servers[s.Server]
		srv.DeliverSome(s.Amount)
		return hangUp(srv)
	}},
	{"partition: connection closed, no reconnect", []faultClass{rowPartition}, 2, onLink(func(r *run, s *Step) {
		srv := r.timed.holdServer(s)
		srv.Unplugged = true
		srv.Disconnect()
	})},
	{"one-way stall, router to server", []faultClass{rowPartition}, 3, onLink(func(r *run, s *Step) {
		r.timed.holdServer(s).HoldIn = true
	})},
	{"one-way stall, server to router", []faultClass{rowPartition}, 3, onLink(func(r *run, s *Step) {
		r.timed.holdServer(s).HoldOut = true
	})},
	{"two-way stall", []faultClass{rowPartition}, 2, onLink(func(r *run, s *Step) {
		srv := r.timed.holdServer(s)
		srv.HoldIn, srv.HoldOut = true, true
	})},
	{"stall of up to 6 min, router to server", []faultClass{rowFrames}, 1, onLink(func(r *run, s *Step) {
		srv := r.w.Servers[s.Server]
		r.timed.hold(s.Server, 60*s.Millis)
		r.liveness.markUnhealthy(s.Server)
		srv.HoldIn = true
	})},
	{"flapping every 100 ms", []faultClass{rowPartition}, 2, onLink(func(r *run, s *Step) { r.timed.flapsUntil[s.Server] = r.now() + s.Millis })},
	{"latency of 5 to 400 ms", []faultClass{rowSlow}, 2, onLink(func(r *run, s *Step) {
		r.network.degradeLink(s, sim.NetworkFaults{Delay: int64(5 + s.Roll%300), Jitter: int64(s.Roll >> 10 % 100)})
	})},
	{"bandwidth of a few KB/s", []faultClass{rowSlow}, 2, onLink(func(r *run, s *Step) {
		r.network.degradeLink(s, sim.NetworkFaults{PerTick: int(20 + s.Roll%100)})
	})},
	{"bandwidth of a few MB/s", []faultClass{rowSlow}, 4, onLink(func(r *run, s *Step) {
		r.network.degradeLink(s, sim.NetworkFaults{PerTick: int(20_000 + s.Roll%100_000)})
	})},
	{"large values stall", []faultClass{rowSlow}, 4, onLink(func(r *run, s *Step) { r.timed.holdServer(s).HoldLarge = true })},
	{"connection closed during a large value", []faultClass{rowSlow}, 3, func(r *run, s *Step) bool {
		return r.network.cutDuringLargeValue(s)
	}},
	{"frames dropped", []faultClass{rowFrames}, 2, onLink(func(r *run, s *Step) {
		r.network.degradeLink(s, sim.NetworkFaults{Lost: frameFaultRate(s)})
	})},
	{"frames duplicated", []faultClass{rowFrames}, 2, onLink(func(r *run, s *Step) {
		r.network.degradeLink(s, sim.NetworkFaults{Doubled: frameFaultRate(s)})
	})},
	{"frames reordered", []faultClass{rowFrames}, 2, onLink(func(r *run, s *Step) {
		r.network.degradeLink(s, sim.NetworkFaults{Delay: 20, Swapped: frameFaultRate(s)})
	})},
	{"frames corrupted", []faultClass{rowFrames}, 2, onLink(func(r *run, s *Step) {
		r.network.degradeLink(s, sim.NetworkFaults{Damaged: frameFaultRate(s)})
	})},
}

// networkInjector injects faults into the links between the router and the servers.
type networkInjector struct {
	*env
	liveness *livenessChecker
	clients  *clientWorkload
	timed    *timedFaults
}

// hangUp closes a server's link, and reports whether it had one.
func hangUp(srv *sim.Server) bool {
	connected := srv.Connected()
	srv.Disconnect()
	return connected
}

// onLink wraps a fault that lasts for some time. It counts as applied if the link's server is running.
func onLink(do func(*run, *Step)) func(*run, *Step) bool {
	return func(r *run, s *Step) bool {
		do(r, s)
		return r.w.Servers[s.Server].Alive()
	}
}

// frameFaultRate returns the share of affected frames, per mille.
func frameFaultRate(s *Step) int { return []int{20, 100, 500}[s.Roll%3] }

// degradeLink applies network conditions to a server's link, in one direction or both.
func (ni *networkInjector) degradeLink(s *Step, w sim.NetworkFaults) {
	w.Until, w.Sequence = ni.now()+s.Millis, uint64(s.Roll)
	ni.liveness.markUnhealthy(s.Server)
	in, out := w, w
	out.Sequence++
	switch s.Amount {
	case 1:
		in = sim.NetworkFaults{}
	case 2:
		out = sim.NetworkFaults{}
	}
	ni.w.Servers[s.Server].SetNetworkFaults(in, out)
}

// unplugReplicas disconnects every replica of the step's key, each for a different time.
func (ni *networkInjector) unplugReplicas(s *Step) {
	p := ni.p.Keys[s.Key].partition()
	for i, holder := range ni.w.Holders(p) {
		n := int(holder)
		srv := ni.w.Servers[n]
		ni.timed.hold(n, s.Millis+int64(s.Roll>>(8*i)&0xff)*10)
		ni.liveness.markUnhealthy(n)
		srv.Unplugged = true
		srv.Disconnect()
	}
}

// cutDuringLargeValue writes a multi-chunk value, and cuts the link to one replica after some chunks have
// arrived. It is skipped in runs without such values.
func (ni *networkInjector) cutDuringLargeValue(s *Step) bool {
	k, size := &ni.p.Keys[s.Key], slices.Max(ni.p.ValueBytes)
	if k.Class != register || size <= wire.ChunkSize || int64(size) > ni.p.Config.MaxValue {
		return false
	}
	holders := ni.w.Holders(k.partition())
	srv := ni.w.Servers[holders[int(s.Roll)%len(holders)]]
	ni.w.Settle()
	w := sim.NetworkFaults{PerTick: 20_000 + int(s.Roll>>8%20_000), Until: ni.now() + 200}
	srv.SetNetworkFaults(w, w)
	value := append(pipelineValue(s, 0), bytes.Repeat([]byte{'~'}, size-20)...)
	ni.clients.sendCall(&oracle.Call{Client: int(s.Roll) % ni.p.Clients, Key: s.Key, In: step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: value}}})
	ni.timed.advance(int64(s.Amount) * 20)
	srv.Disconnect()
	srv.SetNetworkFaults(sim.NetworkFaults{}, sim.NetworkFaults{})
	ni.liveness.markUnhealthy(int(srv.Number()))
	return true
}
