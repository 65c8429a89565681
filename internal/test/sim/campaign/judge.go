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

// judge demands what must hold once everything was healed.
func (r *run) judge() {
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		r.equalCopies(k)
		r.kept(i)
		if r.out.Failure != nil {
			return
		}
		if err := r.history.Fresh(i, k.DB); err != nil {
			r.failf("FRESH", string(k.Name), "%s: %v", k.Name, err)
			r.out.Failure.Unjudged = errors.Is(err, oracle.ErrTooHard)
			return
		}
		r.ghosts(i)
	}
	r.equalDigests()
	r.spread()
	r.w.Pass(2500) // what is written lazily gets its turn
	for _, row := range r.inside().Debts() {
		r.failf("BOUNDED", "", "the journal still holds row %q", row)
	}
	if err := r.inside().Idle(); err != nil {
		r.failf("BOUNDED", "", "not idle: %v", err)
	}
	if n := r.w.Router.Pending(); n > 0 {
		r.failf("BOUNDED", "", "%d rows of the journal are pending", n)
	}
}

// ghosts demands that a write which died with its router is not seen after a delete that was asked
// later and carried out: the delete is newer. As a register the key might take it for a write that
// was slow.
func (r *run) ghosts(key int) {
	k := &r.p.Keys[key]
	if k.Class != register || r.volume.excused[place{k.DB, k.part()}] {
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
			if d.Key == key && d.In.Cmd == command.Del && done(d) && d.Began > at && d.Ended < c.Began {
				r.failf("NOGHOST", string(k.Name), "%s, written before %s", c, d)
			}
		}
	}
}

// equalCopies demands that all copies of the key are the same to the byte.
func (r *run) equalCopies(k *Key) {
	var first kv.Head
	var value []byte
	have := false
	for _, n := range r.w.Holders(k.part()) {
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

func (r *run) equalDigests() {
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

// journalHead is the newest record of a key that the journal's disk holds whole.
func (r *run) journalHead(k *Key) kv.Head {
	note := r.note(k)
	return r.certain(k, &note)
}

// certain is the record of a note, if it is whole and stays.
func (r *run) certain(k *Key, note *rows.Hint) kv.Head {
	if !note.Head.Exists() || r.inside().Changing(k.DB, k.Name) {
		return kv.Head{}
	}
	return note.Whole()
}

// expendable reports whether everything on the server's disk is on another's too, or in the
// journal.
func (r *run) expendable(n int) bool { return r.expendableBut(n, -1) }

// expendableBut is expendable whatever becomes of one key.
func (r *run) expendableBut(n, key int) bool {
	if r.volume.adopting {
		return false // what it knows of its router is needed
	}
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		if i == key {
			continue
		}
		mine := r.w.Servers[n].DurableHead(k.DB, k.Name)
		if !mine.Exists() && r.contradicted(n, k) {
			return false
		}
		if !mine.Exists() || !r.w.Holds(k.part(), placement.Server(n)) {
			continue
		}
		best := r.bestElsewhere(n, k)
		if r.rotten(k) || r.trusted(n, k) { // the journal may let go of what a server holds, though it is rotten or gone there
			best = r.bestServer(n, k)
		}
		if mine.Newer(best) {
			return false
		}
	}
	return true
}

// trusted reports whether the router may rely on a server's having a record: as far as it knows
// that one is there, and has confirmed it or is not owed it.
func (r *run) trusted(n int, k *Key) bool {
	return r.inside().Contact(placement.Server(n)).Connected && !r.owedUnheard(n, k)
}
