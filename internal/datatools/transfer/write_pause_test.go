package transfer

import (
	"testing"
	"time"
)

// Long rounds are paused only once clients have outrun the backup, and then for longer each time.
func TestPausesEscalate(t *testing.T) {
	var p writePause
	for i, round := range []struct {
		changed     int
		paused, gap bool // the gap is for a round that will last three more seconds
	}{
		{80_000, false, true}, {40_000, false, true}, {39_000, true, true}, {20_000, true, true},
		{9000, true, false}, {9000, true, false}, {9000, true, false}, {100, true, false},
	} {
		p.beginRound(round.changed)
		if p.coversRound() != round.paused || p.needsGap(3*time.Second) != round.gap || p.stall > maxStall {
			t.Errorf("round %d: %+v", i, p)
		}
	}
}
