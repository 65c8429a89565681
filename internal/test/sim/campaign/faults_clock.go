package campaign

// Sizes of clock jumps, in milliseconds.
const (
	hour = 3_600_000
	year = 365 * 24 * hour
)

// clockFaults move the router's wall clock. Servers don't use one.
var clockFaults = []faultSpec{
	{"jumps by 50 ms to 1 h", []faultClass{rowClocks}, 6, func(r *run, s *Step) bool {
		return r.clocks.jumpWall([]int64{-hour, -1000, -50, 50, 700, 5000}[s.Roll%6])
	}},
	{"jumps by hours or years", []faultClass{rowClocks}, 2, func(r *run, s *Step) bool {
		return r.clocks.jumpWall([]int64{-10 * year, -5 * hour, 7 * hour, year}[s.Roll%4])
	}},
	{"is 10 min ahead for 1 s, while absolute expiries are set", []faultClass{rowClocks}, 2, always(func(r *run, s *Step) {
		r.clocks.jumpWall(600_000)
		r.clients.setWithAbsoluteExpiry(s, 700)
		r.w.Pass(1000)
		r.clocks.jumpWall(-600_000)
		r.clients.setWithAbsoluteExpiry(s, 700)
	})},
	{"jumps back and forth by 1 h", []faultClass{rowClocks}, 1, always(func(r *run, s *Step) {
		for range 4 {
			r.clocks.jumpWall(hour)
			r.w.Settle()
			r.clocks.jumpWall(-hour)
			r.w.Settle()
		}
	})},
	{"jumps while the router is down", []faultClass{rowClocks}, 3, func(r *run, s *Step) bool {
		if r.w.Router.Down() || !r.model.routerMayCrash() {
			return false
		}
		r.router.killRouter(s.Amount-1, int(s.Roll>>22%5))
		jumped := r.clocks.jumpWall([]int64{-2 * year, -hour, -2000, hour, 3 * year}[s.Roll%5])
		r.router.startRouter()
		return jumped
	}},
}

// clockInjector injects faults into the router's wall clock.
type clockInjector struct {
	*env
	model  *replicaModel
	expiry *expiryChecker
}

// jumpWall moves the wall clock, and reports whether it did. It refuses to go back while the journal is
// lost: the record of reported expiries is lost too, so that would be a double fault.
func (ci *clockInjector) jumpWall(millis int64) bool {
	if millis <= 0 && ci.model.adopting {
		return false
	}
	ci.expiry.recordAllOffsets()
	ci.w.JumpWall(millis)
	ci.expiry.recordAllOffsets()
	return true
}

// foreignRouter is the router ID in the versions of foreign records.
const foreignRouter = 60_009
