package integration

import (
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// A single router resumes with the same core, whereas the paused leader of chaos/mixed is replaced.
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
