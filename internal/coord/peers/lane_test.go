package peers

import (
	"testing"
)

// TestLane: calls are found by their tickets, whatever was answered before, and those that hang
// don't make the lane longer and longer.
func TestLane(t *testing.T) {
	l := Lane{First: 1, Next: 1}
	hangs := map[uint64]bool{}
	for i := range 10_000 {
		for _, ok := l.Expire(int64(i), 10); ok; _, ok = l.Expire(int64(i), 10) {
		}
		ticket := l.push(Call{From: From(i), At: int64(i), bytes: 1})
		if i%1000 == 7 {
			hangs[ticket] = true // a payment to a disk that hangs
		}
		if i%3 > 0 {
			continue // answers come in another order
		}
		for at := ticket; at > 0 && at+3 > ticket; at-- {
			if hangs[at] {
				continue
			}
			if got := l.take(at); got == nil || got.From != From(at-1) {
				t.Fatalf("ticket %d is %+v", at, got)
			}
			if l.take(at) != nil {
				t.Fatalf("ticket %d was taken twice", at)
			}
		}
	}
	for c := l.From(0); c != nil; c = l.From(c.RequestID + 1) {
		if !hangs[c.RequestID] {
			t.Errorf("ticket %d is still there", c.RequestID)
		}
		delete(hangs, c.RequestID)
	}
	if len(hangs) > 0 || cap(l.calls) > 64 || l.late != 10 || l.Bytes != 10 {
		t.Errorf("%d were lost, %d are late, %d places, %d bytes", len(hangs), l.late, cap(l.calls), l.Bytes)
	}
}
