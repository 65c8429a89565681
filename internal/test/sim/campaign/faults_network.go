package campaign

import "github.com/distributedstorage/ds/internal/test/sim"

// networkFaults affect the link between the router and one server.
var networkFaults = []faultSpec{
	{"breaks", []faultClass{rowPartition}, 2, func(r *run, s *Step) bool { return hangUp(r.w.Servers[s.Server]) }},
	{"is reset in the middle of a reply", []faultClass{rowSlow}, 2, func(r *run, s *Step) bool {
		srv := r.w.Servers[s.Server]
		srv.DeliverSome(s.Amount)
		return hangUp(srv)
	}},
	{"is unplugged", []faultClass{rowPartition}, 2, onLink(func(r *run, s *Step) {
		srv := r.holdServer(s)
		srv.Unplugged = true
		srv.HangUp()
	})},
	{"carries nothing to the server", []faultClass{rowPartition}, 3, onLink(func(r *run, s *Step) { r.holdServer(s).HoldIn = true })},
	{"carries nothing to the router", []faultClass{rowPartition}, 3, onLink(func(r *run, s *Step) { r.holdServer(s).HoldOut = true })},
	{"is clogged both ways", []faultClass{rowPartition}, 2, onLink(func(r *run, s *Step) {
		srv := r.holdServer(s)
		srv.HoldIn, srv.HoldOut = true, true
	})},
	{"is clogged for minutes", []faultClass{rowFrames}, 1, onLink(func(r *run, s *Step) {
		srv := r.w.Servers[s.Server]
		r.hold(s.Server, 60*s.Millis)
		r.markUnhealthy(s.Server)
		srv.HoldIn = true
	})},
	{"flaps", []faultClass{rowPartition}, 2, onLink(func(r *run, s *Step) { r.flapsUntil[s.Server] = r.now() + s.Millis })},
	{"is far away", []faultClass{rowSlow}, 2, onLink(func(r *run, s *Step) {
		r.degradeLink(s, sim.Weather{Delay: int64(5 + s.Roll%300), Jitter: int64(s.Roll >> 10 % 100)})
	})},
	{"carries a few KB/s", []faultClass{rowSlow}, 2, onLink(func(r *run, s *Step) { r.degradeLink(s, sim.Weather{PerTick: int(20 + s.Roll%100)}) })},
	{"carries a few MB/s", []faultClass{rowSlow}, 4, onLink(func(r *run, s *Step) { r.degradeLink(s, sim.Weather{PerTick: int(20_000 + s.Roll%100_000)}) })},
	{"carries no large values", []faultClass{rowSlow}, 4, onLink(func(r *run, s *Step) { r.holdServer(s).HoldLarge = true })},
	{"is cut while it carries a large value", []faultClass{rowSlow}, 3, (*run).cutDuringLargeValue},
	{"loses frames", []faultClass{rowFrames}, 2, onLink(func(r *run, s *Step) { r.degradeLink(s, sim.Weather{Lost: frameFaultRate(s)}) })},
	{"repeats frames", []faultClass{rowFrames}, 2, onLink(func(r *run, s *Step) { r.degradeLink(s, sim.Weather{Doubled: frameFaultRate(s)}) })},
	{"swaps frames", []faultClass{rowFrames}, 2, onLink(func(r *run, s *Step) { r.degradeLink(s, sim.Weather{Delay: 20, Swapped: frameFaultRate(s)}) })},
	{"flips bits", []faultClass{rowFrames}, 2, onLink(func(r *run, s *Step) { r.degradeLink(s, sim.Weather{Damaged: frameFaultRate(s)}) })},
}

// hangUp closes a server's link, and reports whether it had one.
func hangUp(srv *sim.Server) bool {
	connected := srv.Connected()
	srv.HangUp()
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
func (r *run) degradeLink(s *Step, w sim.Weather) {
	w.Until, w.Sequence = r.now()+s.Millis, uint64(s.Roll)
	r.markUnhealthy(s.Server)
	in, out := w, w
	out.Sequence++
	switch s.Amount {
	case 1:
		in = sim.Weather{}
	case 2:
		out = sim.Weather{}
	}
	r.w.Servers[s.Server].SetWeather(in, out)
}

// flapLinks disconnects or reconnects the flapping links, which alternate every 100 ms.
func (r *run) flapLinks() {
	for n, until := range r.flapsUntil {
		if until == 0 {
			continue
		}
		srv := r.w.Servers[n]
		srv.Unplugged = r.now() < until && r.now()/100%2 == 0
		if srv.Unplugged {
			srv.HangUp()
		}
		if r.now() >= until {
			r.flapsUntil[n] = 0
		}
		r.markUnhealthy(n)
	}
}
