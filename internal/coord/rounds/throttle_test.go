package rounds

import "testing"

const ms = 1e6

// runIntervals simulates n intervals, each with the given number of operations of one latency. It returns
// the new time.
func runIntervals(t *Throttle, now int64, n int, operations int, nanos int64, repairing bool) int64 {
	for range n {
		for range operations {
			t.observe(nanos)
		}
		now += intervalMillis
		t.Tick(now, repairing)
	}
	return now
}

func TestGrowsToMaxWithoutTraffic(t *testing.T) {
	th := newThrottle(4096)
	runIntervals(&th, 0, 5, 0, 0, true)
	if th.Limit() != 4096 {
		t.Errorf("limit %d after half a second without clients", th.Limit())
	}
}

func TestLiveTrafficWinsButRepairNeverStops(t *testing.T) {
	th := newThrottle(4096)
	now := runIntervals(&th, 0, 50, 100, 2*ms, false)
	now = runIntervals(&th, now, 50, 100, 4*ms, true)
	if th.Limit() != 4096 {
		t.Errorf("limit %d with normal latency", th.Limit())
	}
	now = runIntervals(&th, now, 1, 100, 13*ms, true)
	if th.Limit() != 1024 {
		t.Errorf("limit %d after the first degraded interval", th.Limit())
	}
	now = runIntervals(&th, now, 1000, 100, 13*ms, true)
	if th.Limit() != minLimit {
		t.Errorf("limit %d after many degraded intervals", th.Limit())
	}
	now = runIntervals(&th, now, 1, 100, 2*ms, true)
	if th.Limit() != minLimit+minLimit/8+1 {
		t.Errorf("limit %d after latency recovered", th.Limit())
	}
	runIntervals(&th, now, 40, 100, 2*ms, true)
	if th.Limit() <= 256 {
		t.Errorf("limit %d four seconds later", th.Limit())
	}
}

func TestGrowsSlowlyNearDegradedLimit(t *testing.T) {
	th := newThrottle(4096)
	now := runIntervals(&th, 0, 50, 100, 2*ms, false)
	for th.Limit() < 256 {
		now = runIntervals(&th, now, 1, 100, 2*ms, true)
	}
	bad := th.Limit()
	now = runIntervals(&th, now, 1, 100, 13*ms, true)
	now = runIntervals(&th, now, 10, 100, 2*ms, true)
	if n := th.Limit(); n < bad/2 || n > bad*5/8 {
		t.Errorf("limit %d a second after it was too high at %d", n, bad)
	}
	for th.Limit() <= 2*bad { // the bottleneck has gone
		now = runIntervals(&th, now, 1, 100, 2*ms, true)
	}
	before := th.Limit()
	runIntervals(&th, now, 1, 100, 2*ms, true)
	if th.Limit() != before+before/8+1 {
		t.Errorf("limit %d after %d, which was no longer too high", th.Limit(), before)
	}
}

func TestASlowDiskIsNoReasonToStop(t *testing.T) {
	th := newThrottle(4096)
	now := runIntervals(&th, 0, 50, 100, 40*ms, false)
	runIntervals(&th, now, 50, 100, 75*ms, true)
	if th.Limit() != 4096 {
		t.Errorf("limit %d at less than twice the baseline latency", th.Limit())
	}
}

func TestBurstDoesNotRaiseBaseline(t *testing.T) {
	th := newThrottle(4096)
	now := runIntervals(&th, 0, 50, 100, 2*ms, false)
	now = runIntervals(&th, now, 20, 100, 50*ms, false)
	now = runIntervals(&th, now, 1, 100, 2*ms, false)
	runIntervals(&th, now, 40, 100, 6*ms, true)
	if th.Limit() != minLimit {
		t.Errorf("limit %d: latency is degraded relative to the baseline before the burst", th.Limit())
	}
}

func TestResetsWhenIdle(t *testing.T) {
	th := newThrottle(4096)
	now := runIntervals(&th, 0, 50, 0, 0, true)
	runIntervals(&th, now, 1, 0, 0, false)
	if th.Limit() != initialLimit {
		t.Errorf("limit %d", th.Limit())
	}
}

func TestHungOperationDoesNotLowerLimit(t *testing.T) {
	th := newThrottle(4096)
	now := runIntervals(&th, 0, 50, 100, 2*ms, false)
	for range 50 {
		th.observe(5000 * ms)
		now = runIntervals(&th, now, 1, 99, 2*ms, true)
	}
	if th.Limit() != 4096 {
		t.Errorf("limit %d with one of a hundred operations hanging", th.Limit())
	}
}

func TestSmallMaxLimit(t *testing.T) {
	th := newThrottle(1)
	now := runIntervals(&th, 0, 10, 0, 0, true)
	runIntervals(&th, now, 10, 100, 1000*ms, true)
	if th.Limit() != 1 {
		t.Errorf("limit %d", th.Limit())
	}
}
