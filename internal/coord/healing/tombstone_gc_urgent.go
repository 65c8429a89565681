package healing

// A store that gets full is to lose what has expired before anything else. So a round of forgetting is due at
// once, and goes as fast as servers follow.
//
// For a round, servers look at all their keys. In a cache that is always full, some have expired at
// any time. So the next such round is due after a pause, which is longer the more keys there are.
// Meanwhile live keys are evicted.

const (
	// keysPerMilli is for how many keys the pause is a millisecond long. Servers look at some 20,000
	// keys a millisecond, so this takes a fortieth of their time.
	keysPerMilli = 500
	// leastPause is the shortest pause, in milliseconds.
	leastPause = 500
	// partsAtOnce is how many partitions' copies are told at once. In ten million keys, that keeps
	// clients waiting for some 8 ms.
	partsAtOnce = 16
)

// MakeRoom is called while little or nothing of the limit is left, and the store has so many keys.
// It goes on with the round, or begins one if it is due.
//
// It reports whether the round is still going on. If servers were told something (told), call it
// again when they have answered how much they still hold.
func (c *Healing) MakeRoom(keys uint64) (goes, told bool) {
	f, now := &c.Forgets, c.Time.MonoMillis
	if c.Sweep.Active && f.collects {
		return true, false
	}
	if f.Due.Empty() && now-f.full >= c.pause(keys) {
		f.full = now
	}
	if f.began < f.full {
		c.StartSweep()
		return true, false
	}
	told = c.tellPast(partsAtOnce)
	return told || !f.Due.Empty(), told
}

// pause is how many milliseconds lie between the beginnings of two such rounds. After ForgetMillis a
// round is due anyway.
func (c *Healing) pause(keys uint64) int64 {
	return min(max(leastPause, int64(keys/keysPerMilli)), c.Config.ForgetMillis)
}
