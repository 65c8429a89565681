package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go/log"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// joinedSwarm is set if TestSwarm has put the engine into a Swarm.
var joinedSwarm bool

func TestMain(m *testing.M) {
	load.SilenceRedisLog()
	log.SetDefault(log.NewNoopLogger())
	// By default, testcontainers starts a reaper from an image that may be unavailable, and assumes a
	// remote Docker host when it runs inside a container.
	os.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
	os.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1")
	if m.Run(); joinedSwarm {
		if err := command(waitTimeout, "docker", "swarm", "leave", "--force"); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

func command(limit time.Duration, name string, args ...string) error {
	ctx, cancel := testbed.WithTimeout(context.Background(), limit)
	defer cancel()
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, out)
	}
	return nil
}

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
	if os.Getenv("TEST_E2E") != "1" {
		t.Skip("skipped: make test-e2e builds the images and runs this test")
	}
}
