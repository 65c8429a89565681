package heaproom

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestDisableHugePages(t *testing.T) {
	DisableHugePages()
	disabled, err := unix.PrctlRetInt(unix.PR_GET_THP_DISABLE, 0, 0, 0, 0)
	if disabled != 1 {
		t.Errorf("the kernel reports %d, %v", disabled, err)
	}
}
