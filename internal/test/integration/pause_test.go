package integration

import (
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestServersPaused(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for i, p := range s.Servers {
			require.NoError(s.T, p.Signal(syscall.SIGSTOP)) // shorter than any timeout, on a fast machine
			require.NoError(s.T, p.Signal(syscall.SIGCONT))
			s.awaitProgress()
			require.NoError(s.T, p.Signal(syscall.SIGSTOP)) // longer than every timeout
			s.awaitState(i, "away")
			s.awaitProgress()
			require.NoError(s.T, p.Signal(syscall.SIGCONT))
			s.awaitInSync()
		}
	})
}

func TestAllServersPaused(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for _, p := range s.Servers {
			require.NoError(s.T, p.Signal(syscall.SIGSTOP))
		}
		for i := range s.Servers {
			s.awaitState(i, "away")
		}
		s.awaitProgress()
		for _, p := range s.Servers {
			require.NoError(s.T, p.Signal(syscall.SIGCONT))
		}
		s.awaitInSync()
	})
}

func TestRouterPaused(t *testing.T) {
	runScenario(t, func(s *scenario) {
		mark := s.Servers[0].LogPosition()
		require.NoError(s.T, s.Router.Signal(syscall.SIGSTOP))
		s.awaitLogAfter(s.Servers[0], mark, "session ended") // the server has timed out
		require.NoError(s.T, s.Router.Signal(syscall.SIGCONT))
		s.awaitInSync()
		s.awaitProgress()
	})
}
