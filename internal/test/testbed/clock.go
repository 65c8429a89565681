package testbed

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
)

const (
	// ClockPoll is the interval at which a caller must read Now while it measures a time.
	ClockPoll = 50 * time.Millisecond
	// clockStep is the real time after which the clock moves.
	clockStep = 200 * time.Millisecond
	// maxCredit is the most that one step counts. A longer step means that the whole machine stood still.
	maxCredit = clockStep + 2*ClockPoll
	// minCredit always counts, so that a store that never recovers fails even on the busiest machine.
	minCredit = clockStep / 10
)

var clock = struct {
	sync.Mutex
	now     time.Duration
	stepped time.Time
	waited  map[int]time.Duration // by PID: the time that a watched process has waited for a CPU so far
}{waited: map[int]time.Duration{os.Getpid(): 0}}

// Now reads the clock of all time limits. The clock excludes the time in which this process, or a process or
// container of the testbed, waited for a CPU. Only Linux reports such waits.
func Now() time.Duration {
	clock.Lock()
	defer clock.Unlock()
	if elapsed := time.Since(clock.stepped); elapsed >= clockStep {
		clock.stepped = time.Now()
		var starved time.Duration
		for pid, before := range clock.waited {
			total, alive := readCPUWait(pid)
			if starved, clock.waited[pid] = max(starved, total-before), total; !alive {
				delete(clock.waited, pid)
			}
		}
		clock.now += creditTime(elapsed, starved)
	}
	return clock.now
}

// creditTime returns how much of a step counts. elapsed is its real length, and starved the longest time
// that any process waited for a CPU.
func creditTime(elapsed, starved time.Duration) time.Duration {
	return min(maxCredit, max(minCredit, elapsed-starved))
}

// watchCPUWait makes the clock exclude the waits of a process, until it exits.
func watchCPUWait(pid int) {
	clock.Lock()
	defer clock.Unlock()
	clock.waited[pid], _ = readCPUWait(pid)
}

// readCPUWait returns the time that the threads of a process have spent in run queues.
func readCPUWait(pid int) (total time.Duration, alive bool) {
	dir := fmt.Sprintf("/proc/%d/task/", pid)
	threads, err := os.ReadDir(dir)
	for _, thread := range threads {
		var ran, waited int64
		text, _ := os.ReadFile(dir + thread.Name() + "/schedstat") // the thread may have exited
		_, _ = fmt.Sscan(string(text), &ran, &waited)
		total += time.Duration(waited)
	}
	return total, err == nil
}

// WithTimeout is like context.WithTimeout, on the clock of Now. The context has no deadline; its cause tells
// whether it has timed out.
func WithTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		for end := Now() + limit; load.Sleep(ctx, ClockPoll); {
			if Now() > end {
				cancel(fmt.Errorf("timed out after %v", limit))
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
