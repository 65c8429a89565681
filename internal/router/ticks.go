package router

import (
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// minTickDelay separates a step from a tick that is already due when the step ends. Otherwise the time slices
// of a long command would run back to back, and keep Router.mu from the goroutines that read sockets.
const minTickDelay = 500 * time.Microsecond

// idleSlices is the number of slices without another step between them, after which the router counts as
// idle. A request that waits for a disk causes no step for several of them.
const idleSlices = 10

// burstSlices is the number of slices that an idle router runs back to back. It must still pause, because the
// Go runtime may not poll the sockets meanwhile, and the router would go on looking idle.
const burstSlices = 8

// scheduleTickLocked sets the ticker after a step.
func (r *Router) scheduleTickLocked(e *step.Effects) {
	if e.TickAt == r.mu.tickAt {
		return
	}
	begun := r.stepsBegun.Load()
	delay := max(time.Duration(e.TickAt-r.now().Mono), minTickDelay)
	if r.mu.loneSlices++; !e.Slicing || begun != r.mu.stepsSeen+1 {
		r.mu.loneSlices = 0
	}
	if r.mu.loneSlices >= idleSlices && r.mu.loneSlices%burstSlices != burstSlices-1 {
		delay = 0
	}
	r.mu.tickAt, r.mu.stepsSeen = e.TickAt, begun
	r.ticker.Reset(delay)
}

// runTicker delivers ticks and large-value notifications to the core, until the router stops.
func (r *Router) runTicker() {
	defer r.running.Done()
	defer r.ticker.Stop()
	var batch []step.Input
	for {
		batch = batch[:0]
		select {
		case <-r.ticker.C:
			batch = append(r.appendLinkProgress(batch), step.Input{Kind: step.InTick})
		case <-r.large.wake:
		case <-r.stopping:
			return
		}
		r.step(r.large.drainTo(batch))
		r.publishExpiry()
		r.invalidateCachesAfterCrash()
		if port := r.clients.Load(); port != nil {
			r.history.sample(r.clock.wallMillis(time.Now()), port.Stats)
		}
	}
}

// PausedWithin reports whether a pause or a step that was long enough to end the servers' sessions has ended
// less than d ago.
func (r *Router) PausedWithin(d time.Duration) bool {
	at := r.resumedAt.Load()
	return at != nil && time.Since(*at) < d
}
