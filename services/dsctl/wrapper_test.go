package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// fakeDocker lists routers 2 and 1 as running. Its exec prints what it was given, and for a command that
// waits it interrupts its parent and exits with 0, as the real one does at Ctrl-C. For copy it interrupts its
// parent, and ends with its input.
const fakeDocker = `#!/bin/sh
[ "$1" = exec ] || { printf 'server-0 s0\nrouter-2 r2\nrouter-1 r1\n'; exit; }
echo "$* [$DS_PASSWORD]"
case "$*" in
*--wait) kill -TERM $PPID ;;
*restore*) cat ;;
*copy*) kill -TERM $PPID; read -r _; echo the copy is incomplete; exit 1 ;;
*) exit 1 ;;
esac
`

// installWrapper returns a directory with deploy/dsctl, and with fakes of the programs that it runs.
func installWrapper(t *testing.T, docker string) string {
	difftest.Need(t, "bash", "bash")
	dir := t.TempDir()
	script, err := filepath.Abs("../../deploy/dsctl")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(script, filepath.Join(dir, "dsctl")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "compose"), []byte("#!/bin/sh\necho s0 r0 r1 r2\n"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "docker"), []byte(docker), 0o700))
	return dir
}

// TestComposeWrapper runs deploy/dsctl while router 0 is down.
func TestComposeWrapper(t *testing.T) {
	require.SkipInQuickRun(t, "starts a shell")
	dir := installWrapper(t, fakeDocker)
	for _, c := range []struct {
		args, want string
		status     int
	}{
		{"--password secret status", "--env DS_PASSWORD r1 /dsctl status [secret]", exitNo},
		{"status", "DS_ADDR=127.0.0.1:6379,router-2:6379 ", exitNo},
		{"restore -", " r1 /dsctl restore - []\ninput", exitOK},
		{"converged --wait", "DS_STOP_WITH_STDIN=1 r1", exitFailed},
		{"copy --from redis://old", "DS_FROM r1 /dsctl copy []\nthe copy is incomplete", exitNo},
	} {
		cmd := exec.Command(filepath.Join(dir, "dsctl"), strings.Fields(c.args)...)
		cmd.Env, cmd.Stdin = []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, strings.NewReader("input")
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != c.status || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: %v: %s", c.args, err, out)
		}
	}
}
