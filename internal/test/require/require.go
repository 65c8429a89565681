package require

import (
	"net"
	"testing"
	"time"
)

const (
	waitTimeout  = 2 * time.Minute // only a failing test reaches it
	maxPollPause = 10 * time.Millisecond
)

// NoError ends the test unless err is nil.
func NoError(t testing.TB, err error) {
	if err != nil {
		t.Helper() // only on failure, because benchmarks call NoError in their loops
		t.Fatal(err)
	}
}

// Eventually polls holds on the caller's goroutine until it returns true. After two minutes it ends the test
// with "timed out waiting for" and the goal.
func Eventually(t testing.TB, goal string, holds func() bool) {
	t.Helper()
	Within(t, waitTimeout, goal, holds)
}

// Within is like Eventually, with the caller's time limit.
func Within(t testing.TB, limit time.Duration, goal string, holds func() bool) {
	t.Helper()
	end := time.Now().Add(limit)
	for pause := 100 * time.Microsecond; !holds(); pause = min(2*pause, maxPollPause) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", goal)
		}
		time.Sleep(pause)
	}
}

// Listen returns a listener on a free loopback port. It is closed when the test ends, if not before.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}
