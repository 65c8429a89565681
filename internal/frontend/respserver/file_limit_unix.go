//go:build unix

package respserver

import (
	"math"
	"syscall"
)

// openFilesMost is how many files the process may have open.
func openFilesMost() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32
	}
	return int(min(uint64(limit.Cur), math.MaxInt32))
}
