package search

import (
	"os"
	"strconv"
	"syscall"
)

// niceness leaves the indexer a quarter of a core that the router wants too. With less, it would fall behind the
// writes that it must index.
const niceness = 5

// lowerPriority applies to each thread, because Linux keeps a priority for each. A new thread inherits it.
func lowerPriority() {
	const kernelBase = 20 // the system call returns this number minus the niceness
	current, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	if err != nil {
		return
	}
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		if id, err := strconv.Atoi(thread.Name()); err == nil {
			_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, kernelBase-current+niceness) // the indexer works without
		}
	}
}
