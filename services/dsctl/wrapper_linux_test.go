package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// detachingDocker runs dsctl in a process group of its own, so that it outlives "docker exec", as in a
// container.
const detachingDocker = `#!/usr/bin/env bash
[ "$1" = exec ] || { echo router r0; exit; }
for (( ; $#; )); do
	case $1 in
	--env) export "$2" ;;
	/dsctl) shift; break ;;
	esac
	shift
done
set -m; DS_TEST_COPY=1 "$TEST_BINARY" '-test.run=^TestCopyProcess$' -- "$@" <&0 & set +m
wait $!
`

// A restore connects once it has all of its input. Its store never responds, so only Ctrl-C ends it early.
func TestCtrlCStopsARestoreThroughTheWrapper(t *testing.T) {
	require.SkipInQuickRun(t, "starts dsctl")
	dir := installWrapper(t, detachingDocker)
	store := require.Listen(t)
	defer store.Close()
	var out strings.Builder
	cmd := exec.Command(filepath.Join(dir, "dsctl"), "--addr", store.Addr().String(), "restore", "-")
	cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "TMPDIR=" + dir, "TEST_BINARY=" + os.Args[0]}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(`{"key":"k","value":"v"}`), &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, cmd.Start())
	go func() {
		if conn, err := store.Accept(); err == nil {
			t.Cleanup(func() { conn.Close() })
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT)
		}
	}()
	_ = cmd.Wait() // also for the restore, which holds the output
	left, _ := filepath.Glob(filepath.Join(dir, ".dsctl-*"))
	if cmd.ProcessState.ExitCode() != exitFailed || !strings.Contains(out.String(), "interrupted (context canceled). Nothing was restored") || len(left) > 0 {
		t.Errorf("%v, files %q: %s", cmd.ProcessState, left, &out)
	}
}
