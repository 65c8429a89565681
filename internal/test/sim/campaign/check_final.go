package campaign

import (
	"bytes"
	"fmt"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// finalChecker runs the checks at the end of a run, after healing.
type finalChecker struct {
	*env
	calls *callLog
	model *replicaModel
}

// checkFinalState checks the client history and the state of the healed store.
func (fc *finalChecker) checkFinalState() {
	for i := range fc.p.Keys {
		k := &fc.p.Keys[i]
		fc.checkReplicasEqual(k)
		fc.checkAcknowledgedWrites(i)
		if fc.out.Failure != nil {
			return
		}
		if err := fc.calls.history.CheckLinearizable(i, k.DB); err != nil {
			fc.failHistory("FRESH", string(k.Name), fmt.Errorf("%s: %w", k.Name, err))
			return
		}
		fc.checkNoResurrection(i)
	}
	// An allowed loss is a write in the history, so it excuses no reply.
	fc.out.tallies[judgedRegisters].part += fc.out.Replies["answered"]
	fc.checkDigestsEqual()
	fc.checkPlacement()
	pageChanges := func() int64 {
		stats := fc.internals().Vitals().Pages
		return stats.PagesWritten + stats.PagesDeleted
	}
	before, epoch := pageChanges(), fc.internals().Vitals().Epoch
	fc.w.Pass(2500) // let lazy journal writes finish
	// A hash field may have just expired. Its purge takes time, and with tiny lanes it leaves hints to heal.
	// A leader may also hand over for the packets that it lost before the healing, which leaves suspect versions.
	hasNewWork := func() bool {
		mayHaveDebts := pageChanges() > before || fc.group != nil && fc.internals().Vitals().Epoch != epoch
		return fc.internals().Idle() != nil || mayHaveDebts && len(fc.internals().Debts()) > 0
	}
	for waited := 0; waited < 10_000 && hasNewWork(); waited += 100 {
		fc.w.Pass(100)
	}
	for _, row := range fc.internals().Debts() {
		fc.failf("BOUNDED", "", "the journal still holds row %q", row)
	}
	if err := fc.internals().Idle(); err != nil {
		fc.failf("BOUNDED", "", "not idle: %v", err)
	}
	if n := fc.w.Router.Pending(); n > 0 {
		fc.failf("BOUNDED", "", "%d rows of the journal are pending", n)
	}
}

// checkNoResurrection checks that a write which was pending when its router died is not read after a later,
// successful delete. The delete has the newer version. The linearizability check alone would accept the
// read, by treating the write as slow.
func (fc *finalChecker) checkNoResurrection(key int) {
	k := &fc.p.Keys[key]
	if k.Class != register {
		return
	}
	lost := map[string]int64{}
	for _, c := range fc.calls.history.Calls {
		if c.Key == key && c.In.Cmd == command.Set && c.Lost != 0 {
			lost[string(c.In.Value)] = c.Lost
		}
	}
	for _, c := range fc.calls.history.Calls {
		at, ghost := lost[c.Value]
		if !ghost || c.Key != key || c.Code != command.Bulk {
			continue
		}
		for _, d := range fc.calls.history.Calls {
			undone := func(x excuse) bool { return !x.corrupt && d.Began <= x.since && x.since < c.Ended }
			if d.Key == key && d.In.Cmd == command.Del && succeeded(d) && d.Began > at && d.Ended < c.Began && !fc.isExcused(k, undone) {
				fc.failf("NOGHOST", string(k.Name), "%s, written before %s", c, d)
			}
		}
	}
}

// checkReplicasEqual checks that all replicas of the key are byte-identical.
func (fc *finalChecker) checkReplicasEqual(k *Key) {
	var first kv.Head
	var value []byte
	have := false
	for _, n := range fc.w.Holders(k.partition()) {
		h, v, _, status := fc.w.Servers[n].Store().Read(k.DB, k.Name, nil)
		if status == wire.StatusCorrupt {
			fc.failf("CONV", string(k.Name), "%s is still corrupt on server %d after a scrub", k.Name, n)
		}
		if !have {
			first, value, have = h, v, true
		}
		if h != first || !bytes.Equal(v, value) {
			fc.failf("CONV", string(k.Name), "replicas of %s differ: server %d holds %s (status %d), the first replica holds %s", k.Name, n, fc.w.Head(h), status, fc.w.Head(first))
		}
	}
}

func (fc *finalChecker) checkDigestsEqual() {
	for p := range kv.Partition(kv.Partitions) {
		holders := fc.w.Holders(p)
		first := fc.w.Servers[holders[0]].Store().Digest(p)
		for _, n := range holders[1:] {
			if d := fc.w.Servers[n].Store().Digest(p); d != first {
				fc.failf("CONV", "", "converged, but the digests of partition %d differ", p)
			}
		}
	}
}

// checkPlacement checks that the replicas match the latest target layout.
func (fc *finalChecker) checkPlacement() {
	l := fc.w.Router.Layout()
	if l.Version.IsZero() {
		return
	}
	if fc.cover(stateMoved); l.Status == placement.Stopped || !fc.model.resized {
		return
	}
	fc.cover(stateResized)
	for p := range kv.Partition(kv.Partitions) {
		holders := fc.w.Holders(p)
		for _, n := range holders {
			if l.Target.Servers>>n&1 == 0 {
				fc.failf("CONV", "", "partition %d still has a replica on server %d, but the target servers are %b", p, n, l.Target.Servers)
			}
		}
		// A scenario may have shifted a replica before a resize that was then refused.
		if len(holders) != l.Target.Copies && !fc.model.shifted.Has(p) {
			fc.failf("CONV", "", "partition %d has replicas on %v, but the target count is %d", p, holders, l.Target.Copies)
		}
	}
}
