package rounds

const (
	// intervalMillis is how long latencies are collected before they are judged. A busy store has
	// some hundred operations in that time, and nobody notices so short a delay.
	intervalMillis = 100
	// fewest is how many operations an interval must have. The mean of fewer says nothing.
	fewest = 8
	// least is the lowest limit, so that repairs go on however busy clients are.
	least = 4
	// first is the limit with which repairs begin.
	first = 16
	// Clients suffer if their mean latency is more than timesFloor times what it is without
	// repairs, and also more than aboveFloor nanoseconds longer than that. By then the processors
	// are busy as well, which clients notice before the core can measure it.
	timesFloor = 2
	aboveFloor = 2e6
	// longest is the highest latency that counts, in nanoseconds. An operation that takes longer
	// waits for a server that hangs, and repairs are not to blame.
	longest = 100e6
)

// Throttle adapts the limit to the latency of clients. The limit falls to a quarter when they
// suffer, and rises while they don't. It rises by an eighth in each interval, but slowly where it was
// too high the last time. So clients rarely suffer, and not for long. There is no clock in it: callers
// pass the time.
//
// Invariant: min(least, most) <= limit <= most.
type Throttle struct {
	most, limit int
	bad         int   // the limit with which clients began to suffer the last time; 0: they never did
	suffered    bool  // in the latest interval
	count, sum  int64 // operations since began, and their latencies in nanoseconds
	began       int64 // when the interval began, in steady milliseconds
	floor       int64 // mean latency without repairs, in nanoseconds; 0: not known yet
}

// newThrottle returns a throttle whose limit is never above most.
func newThrottle(most int) Throttle { return Throttle{most: most, limit: min(first, most)} }

// Limit is how many keys may be under repair now.
func (t *Throttle) Limit() int { return t.limit }

// served adds the latency of one operation of a client, in nanoseconds.
func (t *Throttle) served(nanos int64) {
	t.count++
	t.sum += min(nanos, longest)
}

// Tick adapts the limit if an interval is over. now is in steady milliseconds. repairing says
// whether keys are under repair.
func (t *Throttle) Tick(now int64, repairing bool) {
	if now-t.began < intervalMillis {
		return
	}
	count, sum := t.count, t.sum
	t.count, t.sum, t.began = 0, 0, now
	suffer := repairing && count >= fewest && t.suffer(sum/count)
	switch {
	case !repairing:
		t.limit, t.bad = min(first, t.most), 0
		if count >= fewest {
			t.learn(sum / count)
		}
	case count < fewest:
		t.grow(3 * t.limit)
	case suffer:
		if !t.suffered {
			t.bad = t.limit
		}
		t.limit = max(min(least, t.most), t.limit/4)
	case t.bad/2 <= t.limit && t.limit <= 2*t.bad:
		t.grow(t.limit/64 + 1)
	default:
		t.grow(t.limit/8 + 1)
	}
	t.suffered = suffer
}

// grow raises the limit, up to most.
func (t *Throttle) grow(by int) { t.limit = min(t.most, t.limit+by) }

// learn takes the mean latency of an interval without repairs. The floor follows it down at once,
// but up slowly: a short burst of clients must not count as normal.
func (t *Throttle) learn(mean int64) {
	if t.floor == 0 || mean < t.floor {
		t.floor = mean
		return
	}
	t.floor += (mean - t.floor) / 64
}

// suffer reports whether this mean latency is too high.
func (t *Throttle) suffer(mean int64) bool {
	return mean > max(timesFloor*t.floor, t.floor+aboveFloor)
}

// RepairThrottle is how many keys may be under repair. Each server that is being paid gets an equal part,
// and all jobs of the sweep together get one. So a server that hangs takes up only its own part.
type RepairThrottle struct {
	Throttle Throttle // limits all parts together
	Share    int      // keys that one may have
}

// NewEffort returns an Effort that never allows more than so many keys.
func NewEffort(most int) RepairThrottle {
	return RepairThrottle{Throttle: newThrottle(most), Share: most}
}

// Divide divides what may be under repair now among so many parties. now is in steady milliseconds.
func (e *RepairThrottle) Divide(now int64, repairing bool, parties int) {
	e.Throttle.Tick(now, repairing)
	e.Share = max(1, e.Throttle.Limit()/max(1, parties))
}
