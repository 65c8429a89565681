package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
)

// collapseMillis exceeds the time that the core needs to start and finish one collapse pass over the
// partitions of a plan's keys.
const collapseMillis = 1000

// collapseTracker records since when, in the core's time, each partition's hints could have been collapsed
// into a dirty flag.
type collapseTracker struct {
	incarnation int // of the core
	since       map[kv.Partition]int64
}

// reset restarts the timer of a partition. Call it when one of its hints is written or removed.
func (u *collapseTracker) reset(p kv.Partition) { delete(u.since, p) }

// checkCollapse checks that hints collapse promptly while the request table is over its budget.
func (ic *invariantChecker) checkCollapse() {
	rt, u := ic.w.Router, &ic.uncollapsed
	if rt.Incarnation() != u.incarnation || rt.Down() {
		*u = collapseTracker{rt.Incarnation(), map[kv.Partition]int64{}}
	}
	if rt.Down() || ic.out.Failure != nil {
		return
	}
	now, parts := ic.internals().Uncollapsed()
	for p := range u.since {
		if !slices.Contains(parts, p) {
			delete(u.since, p)
		}
	}
	for _, p := range parts {
		since, known := u.since[p]
		if !known {
			u.since[p] = now
		} else if now-since > collapseMillis {
			ic.failf("BOUNDED", "", "the table is over its budget, and partition %d could have collapsed for %d ms", p, now-since)
			return
		}
	}
}
