package peers

import (
	"testing"
)

// TestLane checks that calls are found by ID in any response order, and that hung calls do not make the
// lane grow without bound.
func TestLane(t *testing.T) {
	l := Lane{First: 1, Next: 1}
	hangs := map[uint64]bool{}
	for i := range 10_000 {
		for _, ok := l.Expire(int64(i), 10); ok; _, ok = l.Expire(int64(i), 10) {
		}
		id := l.push(Call{From: From(i), At: int64(i), bytes: 1})
		if i%1000 == 7 {
			hangs[id] = true // a replay to a hung disk
		}
		if i%3 > 0 {
			continue // responses arrive out of order
		}
		for at := id; at > 0 && at+3 > id; at-- {
			if hangs[at] {
				continue
			}
			if got := l.complete(at); got == nil || got.From != From(at-1) {
				t.Fatalf("request %d is %+v", at, got)
			}
			if l.complete(at) != nil {
				t.Fatalf("request %d was completed twice", at)
			}
		}
	}
	for c := l.From(0); c != nil; c = l.From(c.RequestID + 1) {
		if !hangs[c.RequestID] {
			t.Errorf("request %d is still there", c.RequestID)
		}
		delete(hangs, c.RequestID)
	}
	if len(hangs) > 0 || cap(l.calls) > 64 || l.Length() != 10 || l.Bytes != 10 {
		t.Errorf("%d were lost, %d are late, capacity %d, %d bytes", len(hangs), l.Length(), cap(l.calls), l.Bytes)
	}
}

// TestSlowCallDoesNotFillLane checks that completed calls free their capacity while an earlier call, such as
// a scrub's disk read, is outstanding.
func TestSlowCallDoesNotFillLane(t *testing.T) {
	l := Lane{First: 1, Next: 1, limit: 4}
	l.push(Call{})
	for i := range 1000 {
		if l.full() {
			t.Fatalf("the lane is full after %d completed calls", i)
		}
		l.complete(l.push(Call{}))
	}
}

func TestLaneShrinksAfterBurst(t *testing.T) {
	const burst = 8 * maxIdleCalls
	l := Lane{First: 1, Next: 1}
	for range burst {
		l.push(Call{})
	}
	for id := uint64(1); id < burst; id++ {
		l.complete(id)
	}
	for range burst {
		l.complete(l.push(Call{}))
	}
	if cap(l.calls) > maxIdleCalls || l.complete(burst) == nil {
		t.Errorf("capacity %d, with %d calls", cap(l.calls), l.Length())
	}
}
