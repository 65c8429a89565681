package campaign

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// checkAcknowledgedWrites complements the linearizability check of a key. Every replica must hold the last
// acknowledged write, or one that may be later. No replica or reply may show a value that was never written
// or whose write was rejected, and no reply may show an expired or deleted one.
func (fc *finalChecker) checkAcknowledgedWrites(key int) {
	k := &fc.p.Keys[key]
	w := fc.calls.history.Writes(key, k.DB, string(k.Name))
	if err := w.CheckReads(); err != nil {
		fc.failf("NOGHOST", string(k.Name), "%v", err)
	}
	now := fc.internals().Vitals().Expiry
	for _, n := range fc.w.Holders(k.partition()) {
		h, v, _, status := fc.w.Servers[n].Store().Read(k.DB, k.Name, nil)
		switch {
		case status == wire.StatusCorrupt:
			continue
		case h.Kind != kv.Live || h.Expiry != 0 && h.Expiry <= now:
			if err := w.CheckLost(); err != nil {
				fc.failf("NOLOSS", string(k.Name), "server %d: %v", n, err)
			}
			continue
		}
		if err := w.CheckPhantom(string(v)); err != nil {
			fc.failf("NOGHOST", string(k.Name), "server %d: %v", n, err)
		}
		if err := w.CheckStale(string(v)); err != nil {
			fc.failf("NOLOSS", string(k.Name), "server %d: %v", n, err)
		}
	}
}
