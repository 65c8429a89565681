package integration

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestPersistentFaultsDoNotFloodLog checks that the log names the cause of a recurring fault, but only a
// few times.
func TestPersistentFaultsDoNotFloodLog(t *testing.T) {
	runScenario(t, func(s *scenario) {
		leave := s.exhaustDescriptors()
		before, _ := s.Links[0].Connections()
		vain := s.startDuplicate(1, "--router", "127.0.0.1:1") // retries at least as often as the next one
		taken := s.startDuplicate(0)
		s.until("a server is refused again and again", func(context.Context) (bool, string) {
			now, _ := s.Links[0].Connections()
			return now-before > 2*maxLogLines, fmt.Sprint(now-before, " times")
		})
		s.awaitLog(taken, "stop the other server with this number")
		s.awaitLog(vain, "connection refused")
		s.awaitLog(s.Router, "number taken")
		s.awaitLog(s.Router, "max number of clients reached")
		leave()
		for _, p := range []*testbed.Program{taken, vain} {
			require.NoError(s.T, p.Stop())
			s.checkLogRate(p)
		}
	})
}

// startDuplicate starts another server with the flags of an existing one, on an empty volume.
func (s *scenario) startDuplicate(number int, more ...string) *testbed.Program {
	s.Helper()
	p := &testbed.Program{
		Name: "twin of " + s.Servers[number].Name, Binary: s.Servers[number].Binary, Dir: s.TempDir(),
		Args: append(slices.Clone(s.Servers[number].Args), more...),
	}
	p.SetFlag("--ops", "127.0.0.1:0")
	require.NoError(s.T, p.Start())
	s.Cleanup(p.Kill)
	return p
}
