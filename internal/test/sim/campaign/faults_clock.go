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

// Sizes of clock jumps, in milliseconds.
const (
	hour = 3_600_000
	year = 365 * 24 * hour
)

// clockFaults move the router's wall clock. Servers don't use one.
var clockFaults = []faultSpec{
	{"steps", []faultClass{rowClocks}, 6, func(r *run, s *Step) bool {
		return r.jumpWall([]int64{-hour, -1000, -50, 50, 700, 5000}[s.Roll%6])
	}},
	{"is hours or years off", []faultClass{rowClocks}, 2, func(r *run, s *Step) bool {
		return r.jumpWall([]int64{-10 * year, -5 * hour, 7 * hour, year}[s.Roll%4])
	}},
	{"is ahead for a second, and keys are given the moment of their end", []faultClass{rowClocks}, 2, always(func(r *run, s *Step) {
		r.jumpWall(600_000)
		r.setWithAbsoluteExpiry(s, 700)
		r.w.Pass(1000)
		r.jumpWall(-600_000)
		r.setWithAbsoluteExpiry(s, 700)
	})},
	{"strobes", []faultClass{rowClocks}, 1, always(func(r *run, s *Step) {
		for range 4 {
			r.jumpWall(hour)
			r.w.Settle()
			r.jumpWall(-hour)
			r.w.Settle()
		}
	})},
	{"jumps while the router is down", []faultClass{rowClocks}, 3, func(r *run, s *Step) bool {
		if r.w.Router.Down() || !r.routerMayCrash() {
			return false
		}
		r.killRouter(s.Amount-1, int(s.Roll>>22%5))
		jumped := r.jumpWall([]int64{-2 * year, -hour, -2000, hour, 3 * year}[s.Roll%5])
		r.startRouter()
		return jumped
	}},
}

// applicableClockFaults returns the clock faults for this run. The last one restarts the only router, so it
// is omitted with three routers.
func (r *run) applicableClockFaults() []faultSpec {
	if r.group != nil {
		return clockFaults[:len(clockFaults)-1]
	}
	return clockFaults
}

// setWithAbsoluteExpiry writes the step's key with PXAT, millis from now on the wall clock.
func (r *run) setWithAbsoluteExpiry(s *Step, millis int64) {
	k := &r.p.Keys[s.Key]
	if k.Class != expiring {
		return
	}
	r.sendCall(&oracle.Call{Client: int(s.Roll) % r.p.Clients, Key: s.Key, In: step.Input{
		Cmd: command.Set, DB: k.DB, Key: k.Name, Value: pipelineValue(s, int(r.tag)), Flags: command.PXAT, N: millis,
	}})
	r.w.Settle()
}

// jumpWall moves the wall clock, and reports whether it did. It refuses to go back while the journal is
// lost: the record of reported expiries is lost too, so that would be a double fault.
func (r *run) jumpWall(millis int64) bool {
	if millis <= 0 && r.volume.adopting {
		return false
	}
	r.recordAllOffsets()
	r.w.JumpWall(millis)
	r.recordAllOffsets()
	return true
}

// foreignRouter is the router ID in the versions of foreign records.
const foreignRouter = 60_009

// insertForeignRecord writes a record from another router, of an earlier release, directly into one
// server's volume. It models a write of unknown outcome that only this server knows of.
//
// The write raises the apply sequence, which is the router's only means of detecting a rollback, so the
// fault is skipped until the router has checked the volume. It is also skipped after an adoption, because
// servers then reject earlier routers.
func (r *run) insertForeignRecord(s *Step) bool {
	k := &r.p.Keys[s.Key]
	if r.losses.mayHaveLost[s.Server] || k.Class != register || r.w.Servers[s.Server].Disk != (serverdisk.Faults{}) || !r.w.Holds(k.partition(), placement.Server(s.Server)) {
		return false
	}
	value := fmt.Appendf(nil, "f%d.", s.Roll)
	head := kv.Head{
		Version: kv.Version{Seq: uint64(r.w.Now().Wall+int64(s.Roll%20_000)-5000) << 16, Router: foreignRouter}, Kind: kv.Live,
		Length: uint32(len(value)), Checksum: kv.Checksum(kv.Live, 0, value),
	}
	if r.collectedNewer(k, head) || r.out.Seen[stateLostAdopted]+r.out.Seen[stateOlderAdopted] > 0 {
		return false
	}
	outcome := make([]replica.Outcome, 1)
	_, err := r.w.Servers[s.Server].Store().Apply([]replica.Write{{DB: k.DB, Key: k.Name, Head: head, Value: value}}, outcome)
	r.must(err)
	if r.relaxedDurability() { // its writer would have detected a loss, but this router never saw it
		r.w.Servers[s.Server].Persist()
	}
	if outcome[0].Code == wire.Applied {
		r.clock++
		c := &oracle.Call{Key: s.Key, Began: r.clock, Ended: math.MaxInt64, High: math.MaxInt64, Unknown: true}
		c.In = step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: value}
		r.history.Calls = append(r.history.Calls, c)
		r.cover(stateForeign)
	}
	return outcome[0].Code == wire.Applied
}
