package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go/log"

	"github.com/distributedstorage/ds/internal/test/load"
)

// absent says why the stories cannot run; "" = they can.
var absent string

func TestMain(m *testing.M) {
	flag.Parse()
	load.Hush()
	log.SetDefault(log.NewNoopLogger())
	// It would start a container that removes what is left, from an image that may not be had, and take a
	// host that is itself a container for another one.
	os.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
	os.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1")
	if testing.Short() {
		absent = "stories on containers are left out with -short"
	} else if err := command(20*time.Second, "docker", "version"); err != nil {
		absent = "Docker does not answer: " + err.Error()
	} else if os.Getenv("E2E_BUILD") != "0" { // that takes the images that are there
		if err := command(20*time.Minute, "../deploy/images.sh"); err != nil {
			fmt.Fprintln(os.Stderr, "e2e:", err)
			os.Exit(1)
		}
	}
	os.Exit(m.Run())
}

func command(limit time.Duration, name string, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, out)
	}
	return nil
}

// story begins a test that runs beside others.
func story(t *testing.T) {
	t.Helper()
	needDocker(t)
	t.Parallel()
}

// needDocker begins every test here: where no Docker is, it is left out.
func needDocker(t *testing.T) {
	t.Helper()
	if absent != "" && os.Getenv("CI") == "true" && !testing.Short() {
		t.Fatal(absent)
	}
	if absent != "" {
		t.Skip(absent)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
