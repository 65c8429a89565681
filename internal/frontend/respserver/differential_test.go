package respserver

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestDifferential compares the replies with redis-server's, using a map as the store. TEST_SCALE=42 runs
// a million commands.
//
//test:large
func TestDifferential(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.Run(t, s.Addr().String(), require.Seeds(t, 60), 400)
}

func TestDifferentialTalks(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunRandomPushes(t, s.Addr().String(), require.Seeds(t, 6), 100)
}

func TestDifferentialRaw(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunRaw(t, s.Addr().String())
}

//test:large
func TestDifferentialScripts(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunScripts(t, s.Addr().String())
}

func TestDifferentialLua(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunLua(t, s.Addr().String(), require.Seeds(t, 3000))
}

func TestDifferentialCommandInfo(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunCommandInfo(t, s.Addr().String())
}
