package slow

import "testing"

var config = Config{Misses: 3, Deadline: 500, Clean: 5000}

// makeSlow makes the server slow as quickly as possible, and returns the time of the last miss.
func makeSlow(t *testing.T, d *Detector, now int64) int64 {
	t.Helper()
	for i := range 3 {
		if became := d.recordMiss(now); became != (i == 2) {
			t.Fatalf("miss %d at %d: became slow %v", i+1, now, became)
		}
		now += config.MinSpacing()
	}
	return now - config.MinSpacing()
}

// runUntilRecovered simulates timely responses, and returns the time of recovery.
func runUntilRecovered(t *testing.T, d *Detector, now int64) int64 {
	t.Helper()
	for end := now + 1_000_000; now < end; now += 20 {
		d.RecordTimely()
		if d.Tick(now, false) {
			return now
		}
	}
	t.Fatal("never found fast again")
	return 0
}

func TestOneStallIsOneMiss(t *testing.T) {
	d := New(config)
	for range 1000 {
		if d.recordMiss(1000) || d.recordMiss(1100) {
			t.Fatal("the requests of one stall counted one by one")
		}
	}
	if d.Slow() {
		t.Fatal("slow after one stall")
	}
}

func TestMissesAreForgottenAfterACleanTime(t *testing.T) {
	d := New(config)
	for now := int64(0); now < 1_000_000; now += config.Clean {
		if d.recordMiss(now) {
			t.Fatalf("slow at %d, by misses a clean time apart", now)
		}
	}
}

func TestTimelyResponsesDoNotResetMisses(t *testing.T) {
	d := New(config)
	d.recordMiss(0)
	d.RecordTimely()
	d.recordMiss(2000)
	d.RecordTimely()
	if !d.recordMiss(4000) {
		t.Fatal("a disk that stalls every two seconds is not slow")
	}
}

func TestOnlyLagsInARowMakeSlow(t *testing.T) {
	d, now := New(config), int64(0)
	next := func(lags ...bool) (slow int) { // returns how often the server became slow
		for _, l := range lags {
			now += config.MinSpacing()
			if d.RecordComparison(now, l) {
				slow++
			}
		}
		return slow
	}
	for range 1000 { // occasional compactions
		if next(true, true, false) > 0 {
			t.Fatal("slow, by lags with a good time in between")
		}
	}
	if next(true, true) > 0 || next(true) == 0 {
		t.Fatal("not slow after three lags in a row, or before")
	}
	for range 100 { // it misses no deadline, but still lags
		if d.RecordTimely(); next(true) > 0 || d.Tick(now, false) {
			t.Fatal("trusted again while it lags")
		}
	}
	if at := runUntilRecovered(t, &d, now); at-now < config.Clean {
		t.Errorf("trusted again %d ms after the last lag", at-now)
	}
}

func TestStaysSlowWhileAnythingIsOverdue(t *testing.T) {
	d := New(config)
	now := makeSlow(t, &d, 10_000)
	for end := now + 600_000; now < end; now += 20 {
		d.RecordTimely() // another request completes
		if d.Tick(now, true) || !d.Slow() {
			t.Fatalf("fast at %d with a request overdue", now)
		}
	}
	if at := runUntilRecovered(t, &d, now); at-now < config.Clean-20 {
		t.Errorf("fast again %d ms after the last trouble, want %d", at-now, config.Clean)
	}
}

func TestOverdueAloneMakesSlow(t *testing.T) {
	d := New(config)
	for now := int64(0); now <= 2*config.MinSpacing(); now += 20 {
		if d.Tick(now, true) != (now == 2*config.MinSpacing()) {
			t.Fatalf("verdict changed at %d: %v", now, d.Slow())
		}
	}
}

func TestSilenceIsNoEvidence(t *testing.T) {
	d := New(config)
	now := makeSlow(t, &d, 0)
	for end := now + 100_000; now < end; now += 20 {
		if d.Tick(now, false) {
			t.Fatal("fast without an answer")
		}
	}
}

func TestRelapsesDoubleTheCleanTime(t *testing.T) {
	d := New(config)
	now := int64(0)
	for i, want := range []int64{5000, 10_000, 20_000, 40_000, 80_000, 80_000} {
		slow := makeSlow(t, &d, now)
		now = runUntilRecovered(t, &d, slow)
		if got := now - slow; got < want || got > want+20 {
			t.Errorf("round %d: fast again after %d ms, want %d", i, got, want)
		}
	}
	if got := config.MaxClean(); got != 80_000 {
		t.Errorf("the longest is %d ms", got)
	}
	now += relapseFactor * d.requiredClean() // the recovery lasted
	slow := makeSlow(t, &d, now)
	if got := runUntilRecovered(t, &d, slow) - slow; got > config.Clean+20 {
		t.Errorf("after a long good time: fast again after %d ms", got)
	}
}

func TestANewSessionStartsOverButRemembersRelapses(t *testing.T) {
	d := New(config)
	now := makeSlow(t, &d, 0)
	d.Begin(now + 2000)
	if d.Slow() {
		t.Fatal("slow before a request was sent in the session")
	}
	slow := makeSlow(t, &d, now+3000)
	if got := runUntilRecovered(t, &d, slow) - slow; got < 2*config.Clean {
		t.Errorf("fast again after %d ms, want twice the clean time", got)
	}
}
