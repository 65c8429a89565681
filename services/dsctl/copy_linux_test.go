package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// TestCopyProcess is dsctl itself when the test below starts it.
func TestCopyProcess(*testing.T) {
	if os.Getenv("DS_TEST_COPY") != "" {
		os.Args = os.Args[2:] // after -test.run, "--" stands for the program name
		main()
	}
}

// TestCopyHidesItsPasswordAndAborts: a cutover that waits for a silent store ends at the second signal.
func TestCopyHidesItsPasswordAndAborts(t *testing.T) {
	require.SkipInQuickRun(t, "starts dsctl")
	socket, dir := difftest.StartRedis(t, "--requirepass", "hunter"), installWrapper(t, detachingDocker)
	dev(t, t.TempDir(), func(addr string) {
		for _, program := range [][]string{{os.Args[0], "-test.run=^TestCopyProcess$", "--"}, {filepath.Join(dir, "dsctl")}} {
			link, err := faultproxy.New()
			require.NoError(t, err)
			defer link.Close()
			link.Upstream(addr)
			cmd := exec.CommandContext(t.Context(), program[0], append(program[1:],
				"--addr", link.Addr(), "--timeout", "1h", "copy", "--replace", "--from", "unix://:hunter@"+socket)...)
			cmd.Env = []string{"DS_TEST_COPY=1", "PATH=" + dir + ":" + os.Getenv("PATH"), "TMPDIR=" + dir, "TEST_BINARY=" + os.Args[0]}
			abortCutover(t, cmd, link)
		}
	})
}

func abortCutover(t *testing.T, cmd *exec.Cmd, link *faultproxy.Proxy) {
	notes := &watchWriter{text: "Switch your clients", passed: make(chan struct{})}
	cmd.Stderr, cmd.WaitDelay = struct{ io.Writer }{notes}, time.Second
	require.NoError(t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-notes.passed:
	case err := <-ended:
		t.Fatal(err, notes)
	}
	if list, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", cmd.Process.Pid)); err != nil || bytes.Contains(list, []byte("hunter")) {
		t.Errorf("the process list has %q, %v", list, err)
	}
	link.Both(faultproxy.Rules{Hold: true})
	for tick := time.Tick(100 * time.Millisecond); len(ended) == 0; <-tick {
		_ = cmd.Process.Signal(syscall.SIGTERM)
	}
	<-ended
	if status := cmd.ProcessState.ExitCode(); status != exitFailed || !strings.Contains(notes.String(), "the cutover was interrupted") {
		t.Errorf("%s: status %d: %s", cmd.Path, status, notes)
	}
}

// TestCutoverOutlivesItsLog: in "dsctl copy 2>&1 | tee log", Ctrl-C also ends tee.
func TestCutoverOutlivesItsLog(t *testing.T) {
	require.SkipInQuickRun(t, "starts dsctl")
	socket := difftest.StartRedis(t)
	old := redis.NewClient(&redis.Options{Network: "unix", Addr: socket})
	defer old.Close()
	dev(t, t.TempDir(), func(addr string) {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCopyProcess$", "--",
			"--addr", addr, "--timeout", "1m", "copy", "--from", "unix://"+socket)
		var out bytes.Buffer
		cmd.Env, cmd.Stdout = append(os.Environ(), "DS_TEST_COPY=1"), &out
		log, err := cmd.StderrPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		for lines := bufio.NewScanner(log); lines.Scan() && !strings.Contains(lines.Text(), "Switch your clients"); {
		}
		require.NoError(t, log.Close())
		require.NoError(t, old.Set(t.Context(), "last", "write", 0).Err())
		require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
		if err := cmd.Wait(); err != nil || !strings.Contains(out.String(), "all keys copied: 1 key") {
			t.Errorf("%v: %s", err, &out)
		}
	})
}

func TestCopyFromTLS(t *testing.T) {
	dir, port := t.TempDir(), testbed.FreePort()
	require.Success(t)(certs.Generate(dir, []string{"provider"}))
	ca := filepath.Join(dir, certs.CAFile)
	difftest.StartRedis(t, "--bind", "127.0.0.1", "--tls-port", fmt.Sprint(port.Port()), "--tls-auth-clients", "no",
		"--tls-cert-file", filepath.Join(dir, certs.CertFile), "--tls-key-file", filepath.Join(dir, certs.KeyFile))
	dev(t, t.TempDir(), func(addr string) {
		for args, want := range map[string]string{
			"redis://%s":                                     "requires TLS: use rediss://",
			"rediss://%s --cacert " + ca:                     "--from-sni",
			"rediss://%s --from-sni provider":                "is not trusted",
			"rediss://%s --from-sni provider --cacert " + ca: "can be copied",
			"rediss://%s --from-insecure":                    "can be copied",
		} {
			out, notes, _ := dsctl(addr, strings.Fields("--timeout 1m copy --check --from "+fmt.Sprintf(args, port))...)
			if !strings.Contains(out+notes, want) {
				t.Errorf("%s: %s%s", args, out, notes)
			}
		}
	})
}
