package syncfilter

import (
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// The test re-executes this binary as a process that syncs.
func TestMain(m *testing.M) {
	if len(os.Args) != 2 || os.Args[1] != "sync" {
		os.Exit(m.Run())
	}
	err := os.Stdout.Sync() // the kernel refuses this for /dev/null
	if err != nil {
		os.Exit(1)
	}
}

func childSyncSucceeds() bool { return exec.Command(os.Args[0], "sync").Run() == nil }

//test:syncs
func TestSkipReachesChildren(t *testing.T) {
	runtime.LockOSThread() // the filter is permanent, so the thread must end with this goroutine
	require.Equal(t, IsSkipping(), false)
	require.Equal(t, childSyncSucceeds(), false)
	require.NoError(t, Skip())
	require.Equal(t, IsSkipping(), true)
	require.Equal(t, childSyncSucceeds(), true)
}
