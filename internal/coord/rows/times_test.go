package rows

import "testing"

// A later core had another wall clock, and its step came too late to tell the time. The next core takes that
// difference off again, so it must be in the clock that it is given.
func TestWallIsAsFarOffAsTheRowsSay(t *testing.T) {
	var times Times
	times.Note(MetaKey, (&Meta{Mark: 5000}).Append(nil), 100)
	later := func([]byte) ([]byte, bool) { return (&Meta{Mark: 5100, Apart: -3000}).Append(nil), true }
	if wall := times.Wall(300, later); wall != 5200-3000 {
		t.Errorf("the wall clock is %d", wall)
	}
}
