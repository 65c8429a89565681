package rows

import "testing"

// A later core had a different wall clock, and its row arrived too late to be observed. The next core
// subtracts the stored offset, so the clock that it is given must include it.
func TestWallIncludesStoredOffset(t *testing.T) {
	var times RowClock
	times.Observe(MetaKey, (&Meta{ExpiryTime: 5000}).Append(nil), 100)
	later := func([]byte) ([]byte, bool) { return (&Meta{ExpiryTime: 5100, WallOffset: -3000}).Append(nil), true }
	if wall := times.Wall(300, later); wall != 5200-3000 {
		t.Errorf("the wall clock is %d", wall)
	}
}
