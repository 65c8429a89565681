package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	tick = 250 * time.Millisecond
	// minCredit is the share of a tick that always counts, so that a store that never recovers fails even
	// on the busiest machine.
	minCredit = tick / 10
)

// creditTime returns how much of a tick counts against the store. elapsed is the tick's real length, and
// starved the longest time that any process waited for a CPU. A late tick counts no more than a punctual
// one.
func creditTime(elapsed, starved time.Duration) time.Duration {
	return min(elapsed, tick, max(minCredit, elapsed-starved))
}

// runQueues measures how long processes wait for a CPU. It holds each one's total so far.
type runQueues map[int]time.Duration

// measureWorst returns the longest that one of the processes has waited since the last call.
func (q runQueues) measureWorst(pids []int) (worst time.Duration) {
	for _, pid := range pids {
		var total time.Duration
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
		for _, thread := range threads {
			var ran, waited int64
			if text, err := os.ReadFile(thread); err == nil {
				_, _ = fmt.Sscan(string(text), &ran, &waited)
			}
			total += time.Duration(waited)
		}
		worst, q[pid] = max(worst, total-q[pid]), total
	}
	return worst
}
