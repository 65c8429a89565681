package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go/log"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

func TestMain(m *testing.M) {
	if isEnabled() && runID == "" {
		err := superviseTests()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	load.SilenceRedisLog()
	log.SetDefault(log.NewNoopLogger())
	// By default, testcontainers starts a reaper from an image that may be unavailable, and assumes a
	// remote Docker host when it runs inside a container.
	os.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
	os.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1")
	// docker-compose 1.29.2 times out after 60 s, which is too short on a busy host.
	os.Setenv("COMPOSE_HTTP_TIMEOUT", "300")
	m.Run()
}

func isEnabled() bool { return os.Getenv("TEST_E2E") == "1" }

// readOutput runs a command, and returns its trimmed stdout.
func readOutput(limit time.Duration, name string, args ...string) (string, error) {
	ctx, cancel := testbed.WithTimeout(context.Background(), limit)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stderr = &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C must not reach the supervisor's commands
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", name, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func command(limit time.Duration, name string, args ...string) error {
	_, err := readOutput(limit, name, args...)
	return err
}

func docker(args ...string) error { return command(waitTimeout, "docker", args...) }

func queryDocker(args ...string) (string, error) { return readOutput(waitTimeout, "docker", args...) }

// parallelDockerTest skips the test if needDocker does, and otherwise marks it as parallel.
func parallelDockerTest(t *testing.T) {
	t.Helper()
	needDocker(t)
	t.Parallel()
}

// needDocker skips the test unless the caller has just built the images, as make test-e2e does. Existing
// images may be stale.
func needDocker(t *testing.T) {
	t.Helper()
	if !isEnabled() {
		t.Skip("skipped: make e2e builds the images and runs this test")
	}
}
