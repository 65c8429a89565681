package step

import "github.com/distributedstorage/ds/internal/command"

// maxTickDelay is how many milliseconds late a tick may be. A longer delay means that the router itself was
// paused. Deadlines then pause too, because responses may have arrived in time without being read.
const maxTickDelay = 80

const (
	// slewDivisor limits how fast expiry time is slewed towards the wall clock: by 1/200, or 5 ms per
	// second. Clients that hold a lock until its key expires allow for twice that drift.
	slewDivisor = 200
	// offsetTolerance is the largest difference between expiry time and the wall clock that counts as zero,
	// in milliseconds. The clocks are read at different moments, so they always differ slightly.
	offsetTolerance = 20
	// LeapMillis is the smallest jump of the wall clock that is reported.
	LeapMillis = 1000
	dayMillis  = 24 * 3600 * 1000
)

// Timekeeper derives the core's two clocks from the driver's: MonoMillis for deadlines and Expiry for
// records. With the raw wall clock, one wrong reading could expire every key permanently.
//
// A virtual machine whose monotonic clock stops in a pause sees only a jump of the wall clock, so its keys outlive
// their deadlines. Rejected: following a jump that has lasted, because a wrong or a corrected clock lasts too, and the
// locks that were taken meanwhile would end early.
type Timekeeper struct {
	started  bool
	LastMono int64 // Now.Mono of the latest step
	TickAt   int64 // when the next tick is due, as Now.Mono; 0 if not scheduled yet
	// MonoMillis is the clock for deadlines, in monotonic milliseconds. It never jumps, and stops while the
	// router is paused.
	MonoMillis    int64
	monoRemainder int64 // nanoseconds not yet added to MonoMillis
	// Expiry is expiry time, the only clock by which records expire: Unix milliseconds that never decrease.
	// While the router runs, it follows the monotonic clock, and is slewed towards a wall clock that was
	// set: see slewDivisor.
	Expiry          int64
	expiryRemainder int64 // nanoseconds not yet added to Expiry
	WallOffset      int64 // wall clock minus expiry time, in milliseconds

	lastMicros int64 // the latest result of NextMicros, in expiry time
}

// Advance sets the clocks to a step's time. If the step is more than maxTickDelay past the scheduled tick,
// the router was paused, and Advance returns the delay in milliseconds. Otherwise it returns 0.
func (t *Timekeeper) Advance(now Now) (pause int64) {
	if !t.started {
		t.started, t.LastMono = true, now.Mono
		// Only the wall clock can measure the time for which no router ran.
		t.Expiry = max(t.Expiry, now.Wall-t.WallOffset)
	}
	delta := max(now.Mono-t.LastMono, 0)
	late := now.Mono - max(t.TickAt, t.LastMono)
	t.LastMono += delta
	t.expiryRemainder += delta + t.slew(delta)
	t.Expiry += t.expiryRemainder / 1e6
	t.expiryRemainder %= 1e6
	t.WallOffset = now.Wall - t.Expiry
	if late > maxTickDelay*1e6 {
		pause = late / 1e6
		delta -= late
	}
	t.monoRemainder += delta
	t.MonoMillis += t.monoRemainder / 1e6
	t.monoRemainder %= 1e6
	return pause
}

// TickWithin schedules the next tick in at most millis milliseconds.
func (t *Timekeeper) TickWithin(millis int64) {
	if at := t.LastMono + millis*1e6; t.TickAt == 0 || at < t.TickAt {
		t.TickAt = at
	}
}

// slew returns the correction of expiry time for delta elapsed nanoseconds. The offset is capped at a day
// to prevent overflow.
func (t *Timekeeper) slew(delta int64) int64 {
	limit := delta / slewDivisor
	return max(-limit, min(limit, max(-dayMillis, min(dayMillis, t.WallOffset))*1e6))
}

// offset returns WallOffset, or 0 if that is within offsetTolerance.
func (t *Timekeeper) offset() int64 {
	if -offsetTolerance <= t.WallOffset && t.WallOffset <= offsetTolerance {
		return 0
	}
	return t.WallOffset
}

// ToWall converts expiry time to wall-clock time, for a reply. 0, which means never, is preserved.
func (t *Timekeeper) ToWall(at int64) int64 {
	e := command.Env{WallOffset: t.offset()}
	return e.ToWall(at)
}

// NextMicros returns the wall-clock time in Unix microseconds. Many scripts run in one step, and rate
// limiters use their times as unique names, so each result exceeds the last unless the wall clock was set
// back.
func (t *Timekeeper) NextMicros() int64 {
	t.lastMicros = max(t.lastMicros+1, t.Expiry*1000+t.expiryRemainder/1000)
	return t.lastMicros + t.offset()*1000
}
