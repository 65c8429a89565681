package orphans

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestOrphansAreCollectedAndChildrenKeepTheirStatus(t *testing.T) {
	require.NoError(t, unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)) // it inherits orphans, as process 1 does
	go collectOnSignal(t.Context())
	for range 50 {
		var orphan bytes.Buffer
		cmd := exec.Command("sh", "-c", "sleep 0.01 & echo $!; exit 7")
		cmd.Stdout = &orphan
		require.NoError(t, StartChild(cmd))
		require.NoError(t, unix.Waitid(unix.P_PID, cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil))
		collectExited() // while the child is a zombie
		require.ErrorContains(t, cmd.Wait(), "exit status 7")
		require.NoError(t, require.Poll(t.Context(), require.WaitLimit, func() bool {
			_, err := os.Stat("/proc/" + strings.TrimSpace(orphan.String()))
			return os.IsNotExist(err)
		}))
	}
	collectExited()
	children.Lock()
	defer children.Unlock()
	require.Equal(t, len(children.ids), 0)
}
