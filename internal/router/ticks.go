package router

import (
	"sync/atomic"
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

// tickSchedule times the core's ticks.
type tickSchedule struct {
	*base
	ticker     *time.Timer
	stepsBegun atomic.Uint64 // includes those that wait for Router.mu

	// Router.mu guards these.
	stepsSeen  uint64 // stepsBegun when the latest tick was scheduled
	loneSlices int    // consecutive slices of long runs without another step between them
	tickAt     int64  // when the ticker fires, as step.Now.Mono
}

// scheduleTickLocked sets the ticker after a step.
func (s *tickSchedule) scheduleTickLocked(e *step.Effects) {
	if e.TickAt == s.tickAt {
		return
	}
	begun := s.stepsBegun.Load()
	delay := max(time.Duration(e.TickAt-s.clock.read().Mono), minTickDelay)
	if s.loneSlices++; !e.Slicing || begun != s.stepsSeen+1 {
		s.loneSlices = 0
	}
	if s.loneSlices >= idleSlices && s.loneSlices%burstSlices != burstSlices-1 {
		delay = 0
	}
	s.tickAt, s.stepsSeen = e.TickAt, begun
	s.ticker.Reset(delay)
}

// runTicker delivers ticks and large-value notifications to the core, until the router stops.
func (r *Router) runTicker() {
	defer r.ticks.ticker.Stop()
	var batch []step.Input
	for {
		batch = batch[:0]
		select {
		case <-r.ticks.ticker.C:
			batch = append(r.servers.appendLinkProgress(batch), step.Input{Kind: step.InTick})
		case <-r.large.wake:
		case <-r.stopping:
			return
		}
		r.step(r.large.drainTo(batch))
		r.publishExpiry()
		r.invalidateCachesAfterCrash()
		if port := r.front.port.Load(); port != nil {
			r.events.history.sample(r.clock.wallMillis(time.Now()), port.Stats)
		}
	}
}

// PausedWithin reports whether a pause or a step that was long enough to end the servers' sessions has ended
// less than d ago.
func (r *Router) PausedWithin(d time.Duration) bool {
	at := r.events.resumedAt.Load()
	return at != nil && time.Since(*at) < d
}
