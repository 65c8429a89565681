package campaign

import (
	"fmt"
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// The steps of a clock, in milliseconds.
const (
	hour = 3_600_000
	year = 365 * 24 * hour
)

// clockFaults move the wall clock. It is the router's; servers have no use for one.
var clockFaults = []faultSpec{
	{"steps", []faultClass{rowClocks}, 6, func(r *run, s *Step) bool {
		return r.jump([]int64{-hour, -1000, -50, 50, 700, 5000}[s.Roll%6])
	}},
	{"is hours or years off", []faultClass{rowClocks}, 2, func(r *run, s *Step) bool {
		return r.jump([]int64{-10 * year, -5 * hour, 7 * hour, year}[s.Roll%4])
	}},
	{"is ahead for a second, and keys are given the moment of their end", []faultClass{rowClocks}, 2, always(func(r *run, s *Step) {
		r.jump(600_000)
		r.endAt(s, 700)
		r.w.Pass(1000)
		r.jump(-600_000)
		r.endAt(s, 700)
	})},
	{"strobes", []faultClass{rowClocks}, 1, always(func(r *run, s *Step) {
		for range 4 {
			r.jump(hour)
			r.w.Settle()
			r.jump(-hour)
			r.w.Settle()
		}
	})},
	{"jumps while the router is down", []faultClass{rowClocks}, 3, func(r *run, s *Step) bool {
		if r.w.Router.Down() || !r.mayEnd() {
			return false
		}
		r.killRouter(s.Amount-1, int(s.Roll>>22%5))
		jumped := r.jump([]int64{-2 * year, -hour, -2000, hour, 3 * year}[s.Roll%5])
		r.startRouter()
		return jumped
	}},
}

// clockFaultsHere leaves out the last of clockFaults with three routers: it restarts the only router.
func (r *run) clockFaultsHere() []faultSpec {
	if r.trio != nil {
		return clockFaults[:len(clockFaults)-1]
	}
	return clockFaults
}

// endAt has a key written that ends in so many milliseconds, by the wall clock.
func (r *run) endAt(s *Step, millis int64) {
	k := &r.p.Keys[s.Key]
	if k.Class != fleeting {
		return
	}
	r.ask(&oracle.Call{Client: int(s.Roll) % r.p.Clients, Key: s.Key, In: step.Input{
		Cmd: command.Set, DB: k.DB, Key: k.Name, Value: pipelined(s, int(r.tag)), Flags: command.PXAT, N: millis,
	}})
	r.w.Settle()
}

// jump moves the wall clock. While the journal is lost, and with it what was answered as expired, a
// step back would be a second fault.
func (r *run) jump(millis int64) bool {
	if millis <= 0 && r.volume.adopting {
		return false
	}
	r.noteApartOfAll()
	r.w.JumpWall(millis)
	r.noteApartOfAll()
	return true
}

// foreignRouter is the id of the router that foreign invents.
const foreignRouter = 60_009

// foreign puts a record of another router, of an earlier release, into a server's volume: a write
// of unknown outcome, of which nobody but this server knows. It raises the apply sequence, by which
// alone a router notices what a volume has lost: until it has met the volume, no such record comes.
// Nor does one after an adoption: servers take nothing from the routers before it.
func (r *run) foreign(s *Step) bool {
	k := &r.p.Keys[s.Key]
	if r.losses.torn[s.Server] || k.Class != register || r.w.Servers[s.Server].Disk != (serverdisk.Faults{}) || !r.w.Holds(k.part(), placement.Server(s.Server)) {
		return false
	}
	value := fmt.Appendf(nil, "f%d.", s.Roll)
	head := kv.Head{
		Version: kv.Version{Seq: uint64(r.w.Now().Wall+int64(s.Roll%20_000)-5000) << 16, Router: foreignRouter}, Kind: kv.Live,
		Length: uint32(len(value)), Checksum: kv.Checksum(kv.Live, 0, value),
	}
	if r.forgotNewer(k, head) || r.out.Seen[stateLostAdopted]+r.out.Seen[stateOlderAdopted] > 0 {
		return false
	}
	outcome := make([]replica.Outcome, 1)
	_, err := r.w.Servers[s.Server].Store().Apply([]replica.Write{{DB: k.DB, Key: k.Name, Head: head, Value: value}}, outcome)
	r.must(err)
	if r.relaxed() { // the router that wrote it would have noticed its loss, this one was never told of it
		r.w.Servers[s.Server].Persist()
	}
	if outcome[0].Code == wire.Applied {
		r.clock++
		c := &oracle.Call{Key: s.Key, Began: r.clock, Ended: math.MaxInt64, High: math.MaxInt64, Unknown: true}
		c.In = step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: value}
		r.history.Calls = append(r.history.Calls, c)
		r.saw(stateForeign)
	}
	return outcome[0].Code == wire.Applied
}
