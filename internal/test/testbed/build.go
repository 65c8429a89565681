package testbed

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/distributedstorage/ds/internal/test/load"
)

// Binaries holds the paths of the executables under test.
type Binaries struct{ Router, Server, Dsctl string }

// Build compiles the binaries into dir, either as for the images or with the race detector, which needs
// cgo. If deploy/test.sh has already built them, Build returns those.
func Build(dir string, race bool) (Binaries, error) {
	if built := os.Getenv("TEST_BINARIES"); built != "" && !race {
		return BinariesIn(built), nil
	}
	args, cgo := []string{"build", "-buildvcs=false", "-ldflags=-w", "-o", dir + string(filepath.Separator)}, "CGO_ENABLED=0"
	if race {
		// The tag is that of deploy/test.sh, so that both share the build cache.
		args, cgo = append(args, "-race", "-tags", "pebblegozstd"), "CGO_ENABLED=1"
	}
	const services = "github.com/distributedstorage/ds/services/"
	cmd := exec.Command("go", append(args, services+"router", services+"server", services+"dsctl")...)
	cmd.Env = append(os.Environ(), cgo)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return Binaries{}, fmt.Errorf("go build: %w\n%s", err, out)
	}
	return BinariesIn(dir), nil
}

// BinariesIn returns the paths of the binaries in dir.
func BinariesIn(dir string) Binaries {
	return Binaries{filepath.Join(dir, "router"), filepath.Join(dir, "server"), filepath.Join(dir, "dsctl")}
}

// WithBinaries calls use with a temporary directory, which it removes afterwards, and with the binaries in
// the directory bin. If bin is empty, it builds them. SIGINT, SIGTERM and SIGHUP cancel the context.
func WithBinaries(bin string, use func(ctx context.Context, b Binaries, dir string) error) error {
	load.SilenceRedisLog()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed stdout must not prevent the cleanup
	dir, err := os.MkdirTemp("", "ds-testbed-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binaries := BinariesIn(bin)
	if bin == "" {
		if binaries, err = Build(dir, false); err != nil {
			return err
		}
	}
	return use(ctx, binaries, dir)
}
