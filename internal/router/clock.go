package router

import (
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/raftcore"
)

// clock supplies the core with wall time and with monotonic time that includes system suspend.
type clock struct {
	wall      func() time.Time // nil = time.Now
	origin    time.Time        // origin of step.Now.Mono
	offset    int64            // wall minus monotonic time when suspended was measured, in ms
	suspended time.Duration
}

// wallMillis returns the wall clock in Unix milliseconds: t, unless the clock is overridden.
func (c *clock) wallMillis(t time.Time) int64 {
	if c.wall != nil {
		t = c.wall()
	}
	return t.UnixMilli()
}

// read returns the current time. Go's monotonic clock stops while the machine is suspended; the wall clock
// does not. Querying the suspend time costs more than a typical step, so read does it only when the offset
// between the two clocks changes. Call it under Router.mu, so that time never goes backwards between steps.
func (c *clock) read() step.Now {
	t := time.Now()
	now := step.Now{Wall: c.wallMillis(t), Mono: int64(t.Sub(c.origin))}
	if offset := now.Wall - now.Mono/1e6; offset < c.offset-1 || offset > c.offset+1 {
		c.offset, c.suspended = offset, max(c.suspended, suspendedTime())
	}
	now.Mono += int64(c.suspended)
	return now
}

// publishExpiry passes the core's expiry time to the raft group, so that the next leader continues from it.
func (r *Router) publishExpiry() {
	if r.cfg.Leadership == nil {
		return
	}
	r.mu.Lock()
	started, expiry := r.mu.started, r.mu.core.Expiry()
	r.mu.Unlock()
	if started {
		r.cfg.Leadership.Journal.Expiry.Observe(localReporter, true, expiry)
	}
}

// localReporter is this router's number among the routers that report the expiry time.
const localReporter = raftcore.Members
