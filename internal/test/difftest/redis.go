package difftest

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Need returns the path of a program from the Debian package pkg. If the program is missing, the test is
// skipped, or fails when CI=true. TEST_TOOLS=off, which make test sets, always skips the test.
func Need(t testing.TB, program, pkg string) string {
	t.Helper()
	require.SkipInQuickRun(t, "needs "+program)
	path, err := exec.LookPath(program)
	if err == nil {
		return path
	}
	if os.Getenv("CI") == "true" {
		t.Fatalf("%s is missing: install the package %s", program, pkg)
	}
	t.Skipf("skipped: %s is missing (package %s)", program, pkg)
	return ""
}

// StartRedis runs an empty redis-server until the test ends, and returns its socket path. The settings are
// additional command-line arguments.
func StartRedis(t testing.TB, settings ...string) string {
	t.Helper()
	program := Need(t, "redis-server", "redis-server")
	dir, err := os.MkdirTemp("", "redis") // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "s")
	cmd := exec.Command(program, append([]string{"--port", "0", "--unixsocket", socket, "--save", "", "--appendonly", "no", "--dir", dir}, settings...)...)
	cmd.Env = append(os.Environ(), "LC_ALL=C") // SORT ALPHA follows the locale
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	lines := bufio.NewScanner(out)
	ready := false
	for !ready && lines.Scan() {
		ready = strings.Contains(lines.Text(), "ready to accept connections")
	}
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		for lines.Scan() {
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-drained
		_ = cmd.Wait()
	})
	if !ready {
		t.Fatal("redis-server did not start")
	}
	return socket
}
