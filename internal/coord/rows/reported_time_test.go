package rows

import "testing"

func TestReportedTime(t *testing.T) {
	const start = 1_800_000_000_000
	var r ReportedTime
	want := func(why string, now, expiry int64) {
		t.Helper()
		if got := r.Expiry(now); got != expiry {
			t.Errorf("%s: %d, want %d", why, got, expiry)
		}
	}
	want("no reading", 5, 0)
	r.ObserveFollower(start, 0)
	want("a follower's reading", 100, start+100)
	r.ObserveLeader(0, start+50, 200)
	r.ObserveFollower(start+9000, 200)
	want("the leader overrules followers", 200, start+50)
	r.ObserveLeader(0, start+250, 8200)
	want("a reading that waited in a buffer", 8200, start+8050)
	r.ObserveLeader(1, start, 9000)
	want("a new leader", 9000, start)
	for elapsed := int64(20); elapsed <= 100_000; elapsed += 20 {
		r.ObserveLeader(1, start+elapsed-elapsed/200, 9000+elapsed)
	}
	if ahead := r.Expiry(109_000) - (start + 99_500); ahead < 0 || ahead > 1 {
		t.Errorf("%d ms ahead of a leader whose clock is slewed", ahead)
	}
	r.ObserveLeader(2, 0, 110_000)
	r.ObserveFollower(start, 110_000)
	want("a leader of release 0.2.0", 110_000, 0)
}
