package respserver

import (
	"flag"
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
)

var programs = flag.Int("programs", 60, "random programs of 400 commands to compare with redis-server")

// TestDifferential compares the replies with redis-server's, using a map as the store. -programs 2500 runs
// a million commands.
//
//test:large
func TestDifferential(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.Run(t, s.Addr().String(), *programs, 400)
}

func TestDifferentialTalks(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunRandomPushes(t, s.Addr().String(), max(5, *programs/10), 100)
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
	difftest.RunLua(t, s.Addr().String(), 50**programs)
}

func TestDifferentialCommandInfo(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunCommandInfo(t, s.Addr().String())
}
