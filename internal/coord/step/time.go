package step

import "github.com/distributedstorage/ds/internal/command"

// lateTick is how many milliseconds late a tick may come and still count as in time. If it comes
// later, the router itself stood still. No server is to blame for that, so deadlines stand still
// too: answers may have come in time, but nobody has read them.
const lateTick = 80

const (
	// slewPart is how slowly expiry time approaches the wall clock: it runs faster or slower by at
	// most 1/200, which is 5 ms a second. Clients that hold a lock until its key expires allow for
	// twice as much.
	slewPart = 200
	// sameMillis is the largest difference between expiry time and the wall clock that counts as
	// none. They are not read at the same moment, so they always differ a little.
	sameMillis = 20
	// LeapMillis is the shortest leap of the wall clock that is reported, in milliseconds.
	LeapMillis = 1000
	dayMillis  = 24 * 3600 * 1000
)

// Timekeeper turns the driver's two clocks into the two that the core uses: Steady for deadlines,
// and Expiry for records. By the wall clock alone, one wrong second would expire everything for good.
type Timekeeper struct {
	started  bool
	LastMono int64 // Now.Mono of the latest step
	TickAt   int64 // when the next tick is due, as Now.Mono; 0: not decided yet
	// MonoMillis counts the milliseconds by which deadlines are judged. It never jumps, and it stands
	// still while the router does.
	MonoMillis int64
	steadyRest int64 // nanoseconds that are not in Steady yet
	// Expiry is expiry time, the only clock by which records expire: Unix milliseconds that never
	// go back. While the router runs, it follows the monotonic clock. If the wall clock is set to
	// another time, it approaches that only slowly: see slewPart.
	Expiry     int64
	expiryRest int64 // nanoseconds that are not in Expiry yet
	WallOffset int64 // how far the wall clock is ahead of expiry time, in milliseconds
}

// Advance sets the clocks to the time of a step. If the step comes much later than the next tick
// was due (lateTick), the router itself stood still. Then Advance returns how late it is, in
// milliseconds. Otherwise it returns 0.
func (t *Timekeeper) Advance(now Now) (pause int64) {
	if !t.started {
		t.started, t.LastMono = true, now.Mono
		// Only the wall clock knows how long no router was running.
		t.Expiry = max(t.Expiry, now.Wall-t.WallOffset)
	}
	delta := max(now.Mono-t.LastMono, 0)
	late := now.Mono - max(t.TickAt, t.LastMono)
	t.LastMono += delta
	t.expiryRest += delta + t.slew(delta)
	t.Expiry += t.expiryRest / 1e6
	t.expiryRest %= 1e6
	t.WallOffset = now.Wall - t.Expiry
	if late > lateTick*1e6 {
		pause = late / 1e6
		delta -= late
	}
	t.steadyRest += delta
	t.MonoMillis += t.steadyRest / 1e6
	t.steadyRest %= 1e6
	return pause
}

// TickWithin makes the next tick come in so many milliseconds, unless it comes sooner anyway.
func (t *Timekeeper) TickWithin(millis int64) {
	if at := t.LastMono + millis*1e6; t.TickAt == 0 || at < t.TickAt {
		t.TickAt = at
	}
}

// slew is by how many nanoseconds expiry time approaches the wall clock while delta nanoseconds
// pass. A difference of more than a day counts as a day, so that nothing overflows.
func (t *Timekeeper) slew(delta int64) int64 {
	most := delta / slewPart
	return max(-most, min(most, max(-dayMillis, min(dayMillis, t.WallOffset))*1e6))
}

// offset is how far the wall clock is ahead of expiry time, in milliseconds. A small difference
// counts as 0.
func (t *Timekeeper) offset() int64 {
	if -sameMillis <= t.WallOffset && t.WallOffset <= sameMillis {
		return 0
	}
	return t.WallOffset
}

// ToWall converts a moment of expiry time to the wall clock, for an answer to a client. 0 stays 0:
// it means "never".
func (t *Timekeeper) ToWall(at int64) int64 {
	e := command.Env{Apart: t.offset()}
	return e.ToWall(at)
}
