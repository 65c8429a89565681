package campaign

import (
	"bytes"
	"errors"

	"github.com/distributedstorage/ds/internal/coord/rows"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// checkFinalState checks the client history and the state of the healed store.
func (r *run) checkFinalState() {
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		r.checkReplicasEqual(k)
		r.checkAcknowledgedWrites(i)
		if r.out.Failure != nil {
			return
		}
		if err := r.history.Fresh(i, k.DB); err != nil {
			r.failf("FRESH", string(k.Name), "%s: %v", k.Name, err)
			r.out.Failure.Unjudged = errors.Is(err, oracle.ErrTooHard)
			return
		}
		r.checkNoResurrection(i)
	}
	r.checkDigestsEqual()
	r.checkPlacement()
	r.w.Pass(2500) // let lazy journal writes finish
	for _, row := range r.internals().Debts() {
		r.failf("BOUNDED", "", "the journal still holds row %q", row)
	}
	if err := r.internals().Idle(); err != nil {
		r.failf("BOUNDED", "", "not idle: %v", err)
	}
	if n := r.w.Router.Pending(); n > 0 {
		r.failf("BOUNDED", "", "%d rows of the journal are pending", n)
	}
}

// checkNoResurrection checks that a write which was pending when its router died is not read after a later,
// successful delete. The delete has the newer version. The linearizability check alone would accept the
// read, by treating the write as slow.
func (r *run) checkNoResurrection(key int) {
	k := &r.p.Keys[key]
	if k.Class != register || r.volume.lossyPartitions[dbPartition{k.DB, k.partition()}] {
		return
	}
	lost := map[string]int64{}
	for _, c := range r.history.Calls {
		if c.Key == key && c.In.Cmd == command.Set && c.Lost != 0 {
			lost[string(c.In.Value)] = c.Lost
		}
	}
	for _, c := range r.history.Calls {
		at, ghost := lost[c.Value]
		if !ghost || c.Key != key || c.Code != command.Bulk {
			continue
		}
		for _, d := range r.history.Calls {
			if d.Key == key && d.In.Cmd == command.Del && succeeded(d) && d.Began > at && d.Ended < c.Began {
				r.failf("NOGHOST", string(k.Name), "%s, written before %s", c, d)
			}
		}
	}
}

// checkReplicasEqual checks that all replicas of the key are byte-identical.
func (r *run) checkReplicasEqual(k *Key) {
	var first kv.Head
	var value []byte
	have := false
	for _, n := range r.w.Holders(k.partition()) {
		h, v, _, status := r.w.Servers[n].Store().Read(k.DB, k.Name, nil)
		if status == wire.StatusRotten {
			r.failf("CONV", string(k.Name), "%s is still corrupt on server %d after a scrub", k.Name, n)
		}
		if !have {
			first, value, have = h, v, true
		}
		if h != first || !bytes.Equal(v, value) {
			r.failf("CONV", string(k.Name), "of %s server %d holds %s (status %d), the home server %s", k.Name, n, r.w.Head(h), status, r.w.Head(first))
		}
	}
}

func (r *run) checkDigestsEqual() {
	for p := range kv.Partition(kv.Partitions) {
		holders := r.w.Holders(p)
		first := r.w.Servers[holders[0]].Store().Digest(p)
		for _, n := range holders[1:] {
			if d := r.w.Servers[n].Store().Digest(p); d != first {
				r.failf("CONV", "", "converged, but the digests of partition %d differ", p)
			}
		}
	}
}

// journalHead returns the key's record if the journal's disk has it with its value.
func (r *run) journalHead(k *Key) kv.Head {
	hint := r.hint(k)
	return r.stableHead(k, &hint)
}

// stableHead returns a hint's record if it includes the value and no pending journal write changes it.
func (r *run) stableHead(k *Key, hint *rows.Hint) kv.Head {
	if !hint.Head.Exists() || r.internals().Changing(k.DB, k.Name) {
		return kv.Head{}
	}
	return hint.Whole()
}

// expendable reports whether everything on server n's disk is also on another server or in the journal.
func (r *run) expendable(n int) bool { return r.expendableExcept(n, -1) }

// expendableExcept is like expendable, but ignores one key.
func (r *run) expendableExcept(n, key int) bool {
	if r.volume.adopting {
		return false // the adoption needs its knowledge of the router
	}
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		if i == key {
			continue
		}
		mine := r.w.Servers[n].DurableHead(k.DB, k.Name)
		if !mine.Exists() && r.absenceContradicted(n, k) {
			return false
		}
		if !mine.Exists() || !r.w.Holds(k.partition(), placement.Server(n)) {
			continue
		}
		best := r.newestElsewhere(n, k)
		// the journal may release a record that a server holds, even if it is corrupt or gone there
		if r.anyCorrupt(k) || r.routerReliesOn(n, k) {
			best = r.newestOnOtherServer(n, k)
		}
		if mine.Newer(best) {
			return false
		}
	}
	return true
}

// routerReliesOn reports whether the router may assume that server n has the key's record: it considers n
// connected, and has no unconfirmed hint for it.
func (r *run) routerReliesOn(n int, k *Key) bool {
	return r.internals().Contact(placement.Server(n)).Connected && !r.hasUnconfirmedHint(n, k)
}
