package respserver

import (
	"flag"
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
)

var (
	write    = flag.Bool("write", false, "renew the descriptions of commands")
	programs = flag.Int("programs", 60, "random programs of 400 commands to compare with redis-server")
)

func TestDescriptions(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.Describe(t, s.Addr().String(), "../../command/redis.go", *write)
}

// TestDifferential: sessions answer as a redis-server does, over keys in a map. A million commands are
// -programs 2500.
func TestDifferential(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.Run(t, s.Addr().String(), *programs, 400)
}

func TestDifferentialTalks(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunTalks(t, s.Addr().String(), max(5, *programs/10), 100)
}

func TestDifferentialRaw(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunRaw(t, s.Addr().String())
}

func TestDifferentialScripts(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunScripts(t, s.Addr().String())
}

func TestDifferentialCommandInfo(t *testing.T) {
	s, _ := startPort(t, nil)
	difftest.RunCommandInfo(t, s.Addr().String())
}
