package router

import (
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/raftcore"
)

// clock reads the machine's clocks for the core.
type clock struct {
	wall  func() time.Time // nil = the machine's
	born  time.Time        // of Now.Mono
	apart int64            // milliseconds that the wall clock was ahead of the monotonic one when slept was measured
	slept time.Duration
}

// unix is what the wall clock says, in milliseconds, where the machine's says t.
func (c *clock) unix(t time.Time) int64 {
	if c.wall != nil {
		t = c.wall()
	}
	return t.UnixMilli()
}

// read is the time. Go's monotonic clock stands still while the machine sleeps, the wall clock does
// not: only when the two have moved apart is the system asked for how long it slept, which takes
// longer than many a step.
func (c *clock) read() step.Now {
	t := time.Now()
	now := step.Now{Wall: c.unix(t), Mono: int64(t.Sub(c.born))}
	if apart := now.Wall - now.Mono/1e6; apart < c.apart-1 || apart > c.apart+1 {
		c.apart, c.slept = apart, max(c.slept, asleep())
	}
	now.Mono += int64(c.slept)
	return now
}

// publishExpiry hands the core's expiry time to the group, so that the next leader continues from it.
func (r *Router) publishExpiry() {
	if r.cfg.Lead == nil {
		return
	}
	r.mu.Lock()
	started, expiry := r.mu.started, r.mu.core.Expiry()
	r.mu.Unlock()
	if started {
		r.cfg.Lead.Journal.Expiry.Observe(ownReading, true, expiry)
	}
}

// ownReading stands for this router among the numbers of the routers that report the expiry time.
const ownReading = raftcore.Members
