package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// bystanderVariable makes TestAbortedRunLeavesNothing play the aborted run. It names a volume of the outer run.
const bystanderVariable = "TEST_E2E_BYSTANDER"

// TestAbortedRunLeavesNothing starts the suite below a shell, which stands for go test, and aborts it. A timeout is
// a panic in another goroutine.
//
//test:full
func TestAbortedRunLeavesNothing(t *testing.T) {
	parallelDockerTest(t)
	if bystander := os.Getenv(bystanderVariable); bystander != "" {
		abandonObjects(t, bystander)
	}
	for name, abort := range map[string]func(shell int, stdin io.Closer) error{
		"panic":              func(_ int, stdin io.Closer) error { return stdin.Close() },
		"Ctrl-C":             func(shell int, _ io.Closer) error { return syscall.Kill(-shell, syscall.SIGINT) },
		"SIGTERM to all":     func(shell int, _ io.Closer) error { return syscall.Kill(-shell, syscall.SIGTERM) },
		"SIGTERM to go test": func(shell int, _ io.Closer) error { return syscall.Kill(shell, syscall.SIGTERM) },
	} {
		t.Run(name, func(t *testing.T) { checkAbortedRun(t, abort) })
	}
}

func checkAbortedRun(t *testing.T, abort func(shell int, stdin io.Closer) error) {
	bystander, dir := newName(), t.TempDir()
	require.NoError(t, docker("volume", "create", bystander))
	shell := exec.Command("sh", "-c", `"$0" -test.run AbortedRunLeavesNothing 2>&1; exit $?`, os.Args[0])
	shell.Env = append(os.Environ(), runVariable+"=", bystanderVariable+"="+bystander, "TMPDIR="+dir)
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdin, err := shell.StdinPipe()
	require.NoError(t, err)
	stdout, err := shell.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, shell.Start())
	var id, anonymousVolume string
	var session int
	require.Success(t)(fmt.Fscanln(bufio.NewReader(stdout), &id, &anonymousVolume, &session))

	require.NoError(t, abort(shell.Process.Pid, stdin))
	printed, err := io.ReadAll(stdout) // ends when the supervisor has exited
	require.NoError(t, err)
	err = shell.Wait()
	if err == nil {
		t.Errorf("the aborted run has passed:\n%s", printed)
	}
	objects, err := readOutput(waitTimeout, "sh", "-ec", "docker ps -a; docker network ls; docker volume ls; ls "+dir)
	require.NoError(t, err)
	if strings.Contains(objects, id) || strings.Contains(objects, anonymousVolume) {
		t.Errorf("the run %s has left objects:\n%s\n%s", id, objects, printed)
	}
	processes, err := listSession(session)
	require.NoError(t, err)
	require.Equal(t, len(processes), 0)
	require.NoError(t, docker("volume", "rm", bystander))
}

// abandonObjects creates Docker objects and a process, and panics when stdin ends. The objects also have the outer
// run's ID, in case that run is aborted too.
func abandonObjects(t *testing.T, bystander string) {
	name := runID + "-" + bystander
	require.NoError(t, docker("network", "create", name))
	require.NoError(t, docker("run", "-d", "--name", name, "--network", name, "-v", name+":/named",
		"--no-healthcheck", "--entrypoint", "sleep", containerImage, "600"))
	volume, err := queryDocker("inspect", "--type", "container", "--format",
		`{{range .Mounts}}{{if eq .Destination "/data"}}{{.Name}}{{end}}{{end}}`, name)
	require.NoError(t, err)
	process := exec.Command("sleep", "600")
	process.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, process.Start())
	fmt.Println(runID, volume, os.Getpid())
	_, _ = io.Copy(io.Discard, os.Stdin)
	go panic("the run is aborted")
	select {}
}
