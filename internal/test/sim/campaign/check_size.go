package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

const (
	// sizeMillis is the time within which a healed store must report its true size.
	sizeMillis = 5000
	// sizeTolerance is the allowed error of that size, in bytes. The router rounds the size of each database.
	sizeTolerance = 16
)

// sizeChecker checks the store's own figure for its size, and what the store does because of it.
type sizeChecker struct {
	*env
	hasRoom  bool        // the live data is well below the limit: see churn.go
	reported step.Stored // by the newest core
}

// onStep checks that a store with room neither evicts keys nor makes its driver refuse writes.
func (sc *sizeChecker) onStep(e *step.Effects) {
	if sc.w.Router.IsLatest() {
		sc.reported = e.Stored
	}
	if !sc.hasRoom || e.Limit.Bytes == 0 {
		return
	}
	const cause = "although the live data is at most 1/%d of the limit of %d bytes; the router counts %+v"
	if e.Evicted > 0 {
		sc.failf("NOLOSS", "", "a key is evicted "+cause, limitFactor, e.Limit.Bytes, e.Stored)
	} else if e.Limit.Refuses(&e.Stored) {
		sc.failf("LIVE", "", "writes are refused "+cause, limitFactor, e.Limit.Bytes, e.Stored)
	}
}

// measureStored returns the bytes of the unexpired records of a converged store, in one replica. The router
// weights each partition by its number of replicas: skew is the most that this can change its figure.
func (sc *sizeChecker) measureStored() (bytes, skew int64) {
	var page []byte
	now, replicas := sc.internals().Vitals().Expiry, int64(0)
	byReplicas := make([]int64, len(sc.w.Servers)+1)
	for p := range kv.Partition(kv.Partitions) {
		holders := sc.w.Holders(p)
		replicas += int64(len(holders))
		page, _, _ = sc.w.Servers[holders[0]].Store().Scan(p, kv.Cursor{Hash: p.First()}, page[:0], math.MaxInt)
		var e wire.Entry
		for rest, ok := wire.NextEntry(page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			if e.Head.LiveAt(now) {
				byReplicas[len(holders)] += int64(len(e.Key)) + int64(e.Head.Length)
			}
		}
	}
	for n, size := range byReplicas {
		off := size*int64(n)*kv.Partitions/replicas - size
		bytes, skew = bytes+size, skew+max(off, -off)
	}
	return bytes, skew
}

// checkReported checks the size that a healed store reports. Call it once the store has no garbage.
func (sc *sizeChecker) checkReported() {
	for began := sc.now(); sc.out.Failure == nil; sc.w.Pass(sc.p.Config.HeartbeatMillis) {
		stored, skew := sc.measureStored()
		if off := int64(sc.reported.Bytes) - stored; max(off, -off) <= skew+sizeTolerance && sc.reported.Unverified == 0 {
			return
		}
		if sc.now()-began > sizeMillis {
			sc.failf("BOUNDED", "", "the healed store has %d live bytes, but the router counts %+v", stored, sc.reported)
		}
	}
}
