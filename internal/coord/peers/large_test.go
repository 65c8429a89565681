package peers

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// TestIsTooSlow checks that a value which shares its link is allowed the time that all the values need.
func TestIsTooSlow(t *testing.T) {
	const size, away = 4 << 20, 2000 // 8192 ms at the minimum rate
	at := func(millis int64, others int, completed bool) bool {
		c := Peers{Base: &step.Base{}}
		var l LargeCalls
		c.Config.AwayMillis = away
		for range others { // completed earlier
			id := l.push(LargeCall{Sent: true, Call: Call{bytes: size}})
			l.complete(id)
		}
		mine := l.push(LargeCall{Call: Call{bytes: size}})
		for range others {
			id := l.push(LargeCall{Sent: true, Call: Call{bytes: size}})
			if completed {
				l.complete(id)
			}
		}
		c.Time.MonoMillis = millis
		return c.IsTooSlow(&l, &l.List[l.Find(mine)])
	}
	for _, x := range []struct {
		millis   int64
		others   int
		answered bool
		want     bool
	}{
		{10_000, 0, false, false},
		{10_200, 0, false, true},
		{80_000, 9, false, false},
		{80_000, 9, true, false},
		{84_000, 9, true, true},
	} {
		if got := at(x.millis, x.others, x.answered); got != x.want {
			t.Errorf("after %d ms, beside %d others: %v", x.millis, x.others, got)
		}
	}
}
