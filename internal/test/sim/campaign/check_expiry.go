package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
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
	incarnation            int           // of the core
	startMono, startExpiry int64         // monotonic time and expiry time in ms when the incarnation was first seen
	offsets                []clockOffset // every change of the wall clock's lead over expiry time
}

// clockOffset is the wall clock's lead over expiry time, from a logical time on.
type clockOffset struct {
	clock  int64 // logical time
	millis int64
}

// checkRate checks that TTLs last as long as they should: expiry time may drift from the monotonic clock by
// 1%, regardless of the wall clock.
func (r *run) checkRate() {
	rt, t := r.w.Router, &r.timing
	if rt.Down() {
		return
	}
	at, now := rt.SteppedAt(), r.internals().Vitals().Expiry
	if t.incarnation != rt.Life() {
		t.incarnation, t.startMono, t.startExpiry = rt.Life(), at, now
	}
	passed, reported := at-t.startMono, now-t.startExpiry
	if slack := passed/100 + 2; reported < passed-slack || reported > passed+slack {
		r.failf("NOGHOST", "", "expiry time went on by %d ms while %d ms went by", reported, passed)
	}
}

// recordOffset records the wall clock's lead over the expiry time of the core's latest step.
func (r *run) recordOffset() {
	t, rt, now := &r.timing, r.w.Router, r.w.Now()
	if rt.Down() {
		return
	}
	since := now.Mono/1e6 - rt.SteppedAt()
	millis := now.Wall - since - r.internals().Vitals().Expiry
	if n := len(t.offsets); n == 0 || t.offsets[n-1].millis != millis {
		t.offsets = append(t.offsets, clockOffset{r.clock, millis})
	}
}

// recordAllOffsets calls recordOffset for every core that may have pending calls.
func (r *run) recordAllOffsets() {
	if r.group == nil {
		r.recordOffset()
		return
	}
	for _, rt := range r.group.Cores() {
		r.w.As(rt, r.recordOffset)
	}
}

// boundAbsoluteExpiries stores in each PXAT call the range of clock offsets that it may have been converted
// with. A call of unknown outcome may take effect much later.
func (r *run) boundAbsoluteExpiries() {
	for _, c := range r.history.Calls {
		if c.In.Flags&command.PXAT == 0 || c.In.Tag == 0 { // synthetic calls are already in expiry time
			continue
		}
		c.Least, c.Most = math.MaxInt64, math.MinInt64
		for i, a := range r.timing.offsets {
			if next := i + 1; a.clock > c.Ended || next < len(r.timing.offsets) && r.timing.offsets[next].clock < c.Began {
				continue
			}
			c.Least, c.Most = min(c.Least, a.millis-toleranceMillis), max(c.Most, a.millis+toleranceMillis)
		}
	}
}

// checkReportedExpiry checks the wall-clock expiry that a reply reports, and returns the record's expiry in
// expiry time.
func (r *run) checkReportedExpiry(h *oracle.Headed, c *oracle.Call) int64 {
	if h.Until == 0 {
		return 0
	}
	reported := h.Until - h.Expiry
	for i, a := range r.timing.offsets {
		over := i+1 < len(r.timing.offsets) && r.timing.offsets[i+1].clock < c.Began
		if !over && reported-toleranceMillis <= a.millis && a.millis <= reported+toleranceMillis {
			return h.Expiry
		}
	}
	r.failf("NOGHOST", string(c.In.Key), "the end that is told is %d ms from when the record ends, and the clocks were not so far apart: %s", reported, c)
	return h.Expiry
}
