package campaign

import (
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
)

// TestEveryCommandIsDrawn: whoever adds a command need not think of the simulator.
func TestEveryCommandIsDrawn(t *testing.T) {
	d := jointDrawer{rng: rand.New(rand.NewPCG(1, 1)), first: jointDB}
	drawn := map[*command.Command]bool{}
	for range 5000 {
		p, _, _ := d.part(true)
		drawn[p.Cmd] = true
	}
	for _, c := range command.Table {
		if !drawn[c] && c != command.IdleTime {
			t.Errorf("%s is not drawn with arguments that it takes", c.Name)
		}
	}
}
