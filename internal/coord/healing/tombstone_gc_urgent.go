package healing

// A store near its data limit removes expired keys before it evicts live ones. So a GC round starts
// immediately, and runs as fast as the servers allow.
//
// A round makes the servers scan all their keys, and a permanently full cache always has some expired ones.
// So urgent rounds are separated by a pause that grows with the number of keys. During the pause, live keys
// are evicted.

const (
	// keysPerMilli is the number of keys per millisecond of pause. Servers scan some 20,000 keys per
	// millisecond, so scanning takes a fortieth of their time.
	keysPerMilli = 500
	// minUrgentPause is the minimum pause, in milliseconds.
	minUrgentPause = 500
	// urgentGCPartitions is the number of partitions collected at once. With ten million keys, that delays
	// clients by some 8 ms.
	urgentGCPartitions = 16
)

// CollectExpired continues the GC round, or starts one if it is due. Call it while the store, which has the
// given number of keys, is near or above its limit.
//
// It reports whether the round is still running. If it sent requests (sent), call it again once the servers
// have reported their new size.
func (c *Healing) CollectExpired(keys uint64) (running, sent bool) {
	f, now := &c.GC, c.Time.MonoMillis
	if c.Sweep.Active && f.selecting {
		return true, false
	}
	if f.Due.Empty() && now-f.urgentAt >= c.urgentGCPause(keys) {
		f.urgentAt = now
	}
	if f.began < f.urgentAt {
		c.StartSweep()
		return true, false
	}
	sent = c.collectPartitions(urgentGCPartitions)
	return sent || !f.Due.Empty(), sent
}

// urgentGCPause returns the milliseconds between the starts of two urgent rounds. After
// Config.GCIntervalMillis a round is due anyway.
func (c *Healing) urgentGCPause(keys uint64) int64 {
	return min(max(minUrgentPause, int64(keys/keysPerMilli)), c.Config.GCIntervalMillis)
}
