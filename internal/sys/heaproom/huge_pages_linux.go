package heaproom

import "golang.org/x/sys/unix"

// DisableHugePages turns transparent huge pages off for the process and its children. Where they are always on, the
// kernel refills memory that the Go runtime has released, and no longer counts against its limit.
func DisableHugePages() {
	_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) // a kernel that refuses has no such pages
}
