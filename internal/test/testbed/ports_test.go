package testbed

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestProcessesGetDifferentPorts: go test runs packages in parallel, and a port is unused while its server
// restarts. Without a reservation, the two processes would share about 30 ports.
func TestProcessesGetDifferentPorts(t *testing.T) {
	const ports, isChild = 800, "TESTBED_PRINT_PORTS"
	taken := map[string]bool{}
	for range ports {
		taken[FreePort().String()] = true
	}
	if len(taken) != ports {
		t.Fatalf("%d calls returned %d ports", ports, len(taken))
	}
	if os.Getenv(isChild) != "" {
		for addr := range taken {
			fmt.Println(addr)
		}
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), isChild+"=1")
	out, err := child.Output()
	if err != nil || strings.Count(string(out), "127.0.0.1:") != ports {
		t.Fatalf("the second process failed: %v\n%s", err, out)
	}
	for addr := range strings.FieldsSeq(string(out)) {
		if taken[addr] {
			t.Errorf("both processes got %s", addr)
		}
	}
}
