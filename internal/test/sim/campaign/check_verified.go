package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// sweepLog records the anti-entropy sweeps that one core started, to check the last-verified time that it
// reports. Times are on the core's expiry clock.
type sweepLog struct {
	began  map[int64]bool // start times of sweeps
	latest []int64        // start of the latest sweep, by participating server
	last   int64          // last-verified time reported most recently
}

func (ic *invariantChecker) sweepsOf(incarnation int) *sweepLog {
	p := ic.sweeps[incarnation]
	if p == nil {
		p = &sweepLog{began: map[int64]bool{}, latest: make([]int64, len(ic.w.Servers))}
		ic.sweeps[incarnation] = p
	}
	return p
}

// onCompared records that a router has included server n in a sweep.
func (ic *invariantChecker) onCompared(rt *sim.Router, n placement.Server) {
	p, now := ic.sweepsOf(rt.Incarnation()), rt.Vitals().Expiry
	p.began[now], p.latest[n] = true, now
}

// oldestSweep returns the time up to which every server with replicas has been compared.
func (ic *invariantChecker) oldestSweep(p *sweepLog) int64 {
	at := int64(math.MaxInt64)
	for part := range kv.Partition(kv.Partitions) {
		for _, n := range ic.w.Holders(part) {
			at = min(at, p.latest[n])
		}
	}
	return at
}

// checkVerifiedAt checks a reported last-verified time. It must not decrease, a sweep must have started at
// that time, and every server must have taken part in that sweep or a later one.
func (ic *invariantChecker) checkVerifiedAt(at int64) {
	p := ic.sweepsOf(ic.w.Router.Incarnation())
	const prefix = "the reported last-verified time is %d, but "
	switch {
	case at == p.last:
	case at < p.last:
		ic.failf("CONV", "", prefix+"earlier it was %d", at, p.last)
	case !p.began[at]:
		ic.failf("CONV", "", prefix+"no sweep started then", at)
	case ic.oldestSweep(p) < at:
		ic.failf("CONV", "", prefix+"the servers were last compared at %d", at, p.latest)
	}
	p.last = at
}
