package testbed

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Binaries holds the paths of the executables under test.
type Binaries struct{ Router, Server, Dsctl string }

// Build compiles the binaries into dir, either as for the images or with the race detector, which needs
// cgo.
func Build(dir string, race bool) (Binaries, error) {
	args, cgo := []string{"build", "-buildvcs=false", "-o", dir + string(filepath.Separator)}, "CGO_ENABLED=0"
	if race {
		args, cgo = append(args, "-race"), "CGO_ENABLED=1"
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
