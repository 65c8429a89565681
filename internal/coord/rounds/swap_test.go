package rounds

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A repair and a lock have the zero Op, which is step.OpCommand, but no command.
func TestAnyWriteSkipsRequestsWithoutACommand(t *testing.T) {
	var requests Requests
	requests.Alloc(FromRepair)
	requests.Alloc(FromLock)
	require.Equal(t, requests.AnyWrite(), false)
	requests.Alloc(FromEviction).Cmd = command.Evict
	require.Equal(t, requests.AnyWrite(), true)
}
