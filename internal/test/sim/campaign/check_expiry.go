package campaign

import (
	"bytes"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

const (
	// toleranceMillis is the allowed error of a conversion between the wall clock and expiry time.
	toleranceMillis = 20
	// pastExpiry is the PXAT argument of a write that expires immediately.
	pastExpiry = 1
)

// expiryChecker checks the core's expiry time. That must advance with the monotonic clock, while the
// absolute times in commands and replies are on the wall clock.
type expiryChecker struct {
	*env
	calls *callLog
	model *replicaModel

	incarnation            int           // of the core
	startMono, startExpiry int64         // monotonic time and expiry time in ms when the incarnation was first seen
	offsets                []clockOffset // every change of the wall clock's lead over expiry time

	removals    []*oracle.Call // of expired records; the history does not have them yet
	removalCore int            // the newest incarnation that allowRemovals has seen
}

// clockOffset is the wall clock's lead over expiry time, from a logical time on.
type clockOffset struct {
	clock  int64 // logical time
	millis int64
}

// checkRate checks that TTLs last as long as they should: expiry time may drift from the monotonic clock by
// 1%, regardless of the wall clock.
func (ec *expiryChecker) checkRate() {
	rt := ec.w.Router
	if rt.Down() {
		return
	}
	at, now := rt.SteppedAt(), ec.internals().Vitals().Expiry
	if ec.incarnation != rt.Incarnation() {
		ec.incarnation, ec.startMono, ec.startExpiry = rt.Incarnation(), at, now
	}
	passed, reported := at-ec.startMono, now-ec.startExpiry
	if slack := passed/100 + 2; reported < passed-slack || reported > passed+slack {
		ec.failf("NOGHOST", "", "expiry time advanced by %d ms in %d ms", reported, passed)
	}
}

// recordRemoval records a write that a server is about to apply, if it deletes an expired record of a client's key.
func (ec *expiryChecker) recordRemoval(w *replica.Write) {
	key := slices.IndexFunc(ec.p.Keys, func(k Key) bool { return k.DB == w.DB && bytes.Equal(k.Name, w.Key) })
	if key < 0 || w.Head.Kind != kv.Tombstone {
		return
	}
	k := &ec.p.Keys[key]
	old := ec.model.newestOnServers(k)
	if old.Kind != kv.Live || !w.Head.Newer(old) || old.LiveAt(ec.w.LatestExpiry()) {
		return
	}
	ec.removals = append(ec.removals, &oracle.Call{
		Client: oracle.MaxClients - 1, Key: key, Began: ec.clock, Ended: math.MaxInt64, High: math.MaxInt64, Unknown: true,
		In: step.Input{Op: step.OpCommand, Cmd: command.Get, DB: k.DB, Key: k.Name}, ExpiredBy: old.Expiry,
	})
}

// allowRemovals adds a removal to the history when a new core's expiry time is below the record's expiry. The key then
// stays deleted, even if the read that found it expired was not a client's.
func (ec *expiryChecker) allowRemovals() {
	rt := ec.w.Router
	if rt.Incarnation() <= ec.removalCore {
		return
	}
	ec.removalCore = rt.Incarnation()
	now := rt.Vitals().Expiry
	ec.removals = slices.DeleteFunc(ec.removals, func(c *oracle.Call) bool {
		setBack := now < c.ExpiredBy
		if setBack {
			ec.calls.history.Calls = append(ec.calls.history.Calls, c)
		}
		return setBack
	})
}

// recordOffset records the wall clock's lead over the expiry time of the core's latest step.
func (ec *expiryChecker) recordOffset() {
	rt, now := ec.w.Router, ec.w.Now()
	if rt.Down() {
		return
	}
	since := now.Mono/1e6 - rt.SteppedAt()
	millis := now.Wall - since - ec.internals().Vitals().Expiry
	if n := len(ec.offsets); n == 0 || ec.offsets[n-1].millis != millis {
		ec.offsets = append(ec.offsets, clockOffset{ec.clock, millis})
	}
}

// recordAllOffsets calls recordOffset for every core that may have pending calls.
func (ec *expiryChecker) recordAllOffsets() {
	if ec.group == nil {
		ec.recordOffset()
		return
	}
	for _, rt := range ec.group.Cores() {
		ec.w.As(rt, ec.recordOffset)
	}
}

// boundAbsoluteExpiries stores in each PXAT call the range of clock offsets that it may have been converted
// with. A call of unknown outcome may take effect much later.
func (ec *expiryChecker) boundAbsoluteExpiries() {
	for _, c := range ec.calls.history.Calls {
		if c.In.Flags&command.PXAT == 0 || c.In.Tag == 0 { // synthetic calls are already in expiry time
			continue
		}
		c.MinSkew, c.MaxSkew = math.MaxInt64, math.MinInt64
		for i, a := range ec.offsets {
			if next := i + 1; a.clock > c.Ended || next < len(ec.offsets) && ec.offsets[next].clock < c.Began {
				continue
			}
			c.MinSkew, c.MaxSkew = min(c.MinSkew, a.millis-toleranceMillis), max(c.MaxSkew, a.millis+toleranceMillis)
		}
	}
}

// checkReportedExpiry checks the wall-clock expiry that a reply reports, and returns the record's expiry in
// expiry time.
func (ec *expiryChecker) checkReportedExpiry(h *oracle.HeadReply, c *oracle.Call) int64 {
	if h.Until == 0 {
		return 0
	}
	reported := h.Until - h.Expiry
	for i, a := range ec.offsets {
		over := i+1 < len(ec.offsets) && ec.offsets[i+1].clock < c.Began
		if !over && reported-toleranceMillis <= a.millis && a.millis <= reported+toleranceMillis {
			return h.Expiry
		}
	}
	ec.failf("NOGHOST", string(c.In.Key), "the reported expiry is %d ms from the record's, which matches no offset between the clocks: %s", reported, c)
	return h.Expiry
}
