package children

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"
)

// TestMain acts as a dsctl that prints its name, if a test has installed this program as that.
func TestMain(m *testing.M) {
	if os.Args[0] == "dsctl" {
		RestoreName()
		name, _ := os.ReadFile("/proc/self/comm")
		fmt.Printf("the first release, named %s", name)
		return
	}
	goleak.VerifyTestMain(m)
}
