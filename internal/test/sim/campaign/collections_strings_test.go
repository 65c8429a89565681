package campaign

import (
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// TestEveryCommandIsDrawn checks that the simulator covers every command, including newly added ones.
func TestEveryCommandIsDrawn(t *testing.T) {
	g := collectionGenerator{rng: rand.New(rand.NewPCG(1, 1))}
	drawn := map[*command.Command]bool{}
	for range 5000 {
		cmd, _ := oracle.LookUp(g.drawStringCommand().Argv)
		drawn[cmd] = true
	}
	for _, c := range stringCommands {
		if !drawn[c] {
			t.Errorf("%s is never generated with valid arguments", c.Name)
		}
	}
}
