package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Losing the router's volume, possibly with a server that is then given up, may lose only data that existed
// nowhere else: a key's newest record, or a flush, that is neither on a server's disk nor on the
// replacement volume. Every other key must be intact. From the adoption on, an affected key must have
// exactly the newest surviving record, as if a client had written it at that moment.

// allowLoss calls change to replace the volume of a stopped router, and records the keys whose newest
// record was only on the old volume.
func (r *run) allowLoss(change func()) {
	r.multiKey.uncheckable = true
	had := make([]kv.Head, len(r.p.Keys))
	for i := range r.p.Keys {
		had[i] = r.newestDurable(&r.p.Keys[i])
	}
	change()
	r.lastDurable = nil
	collected := make([]kv.Head, len(r.p.Keys))
	for i := range r.p.Keys {
		collected[i] = r.newestCollected(&r.p.Keys[i])
	}
	clear(r.collected) // the router no longer knows which replicas are authoritative
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		left := r.newestDurable(k)
		if r.hint(k).Head.Newer(left) {
			// An older journal can refer to a record whose value it has released, and which was deleted and
			// garbage-collected since. The router cannot know that, and reports the record as lost.
			r.volume.lossyPartitions[dbPartition{k.DB, k.partition()}] = true
		}
		gone := had[i].Kind == kv.Tombstone && !left.Exists()
		if _, already := r.volume.survivors[i]; already || had[i].Newer(left) && !gone {
			r.volume.survivors[i] = left
			if left.Kind == kv.Live && collected[i].Newer(left) {
				// The key was deleted or has expired since, so the adoption may drop the journal's stale value.
				r.volume.survivors[i] = r.newestOnServers(k)
			}
			r.volume.lossyPartitions[dbPartition{k.DB, k.partition()}] = true
			r.cover(stateOnlyInJournal)
		}
	}
}

// flushHead represents a flush as a tombstone for each key of the database.
func flushHead(v kv.Version) kv.Head { return kv.Head{Version: v, Kind: kv.Tombstone} }

func newer(a, b kv.Head) kv.Head {
	if b.Newer(a) {
		return b
	}
	return a
}

// newestInJournal returns the newer of a key's record and its database's flush on the journal's disk.
func (r *run) newestInJournal(k *Key) kv.Head {
	hint := r.hint(k)
	best := r.stableHead(k, &hint)
	if !hint.Flushed.IsZero() {
		best = newer(best, flushHead(hint.Flushed))
	}
	return best
}

// newestDurable returns the newest intact record of a key on any disk, the journal's or a server's.
func (r *run) newestDurable(k *Key) kv.Head { return newer(r.newestInJournal(k), r.newestOnServers(k)) }

// newestCollected returns the newest record of a key that a server has collected on its current volume.
func (r *run) newestCollected(k *Key) (newest kv.Head) {
	for _, n := range r.w.Holders(k.partition()) {
		newest = newer(newest, r.collectedHead(int(n), k))
	}
	return newest
}

// newestOnServers returns the newest record or flush of a key on the servers' disks.
func (r *run) newestOnServers(k *Key) kv.Head {
	best := r.newestOnOtherServer(-1, k)
	for _, srv := range r.w.Servers {
		best = newer(best, flushHead(srv.DurableFlush(k.DB)))
	}
	return best
}

// resolveAllowedLosses sets each affected key, in the history, to its newest surviving record.
func (r *run) resolveAllowedLosses() {
	for _, srv := range r.w.Servers {
		srv.Persist() // what a server reported must survive, or two outcomes would be valid
	}
	for i := range r.p.Keys {
		least, allowed := r.volume.survivors[i]
		if !allowed {
			continue
		}
		k := &r.p.Keys[i]
		left := r.newestDurable(k)
		if least.Newer(left) {
			r.failf("NOLOSS", string(k.Name), "%s was %s on a disk when the journal was lost, and is %s after the adoption",
				k.Name, r.w.Head(least), r.w.Head(left))
		}
		r.recordState(i, left)
		if hint := r.hint(k).Head; hint.Newer(left) && hint.Expiry != 0 || left.Version.Router == foreignRouter {
			r.recordPossibleDelete(i)
		}
	}
	clear(r.volume.survivors)
}

// recordState appends a synthetic call to the history that gives the key the state of record h.
func (r *run) recordState(key int, h kv.Head) {
	k := &r.p.Keys[key]
	c := &oracle.Call{Client: oracle.MaxClients - 1, Key: key, Began: r.clock + 1, Ended: r.clock + 2, Code: command.OK, Repeats: true}
	c.Low, c.High = math.MinInt64, math.MaxInt64
	r.clock += 2
	c.In = step.Input{Op: step.OpFlush, DB: k.DB, Key: k.Name}
	if h.Kind == kv.Live {
		c.In.Op, c.In.Cmd, c.In.Value = step.OpCommand, command.Set, r.findValue(k, h)
		if h.Expiry != 0 {
			c.In.Flags, c.In.N = command.PXAT, h.Expiry
		}
	}
	r.history.Calls = append(r.history.Calls, c)
	r.tracef("only the lost journal had the newest record: %s", c)
}

// recordPossibleDelete appends a delete of unknown outcome to the history. There are two uses. The journal
// may know of a newer record whose value is lost, which acts as a delete once it expires. Or a single
// server may have a record of unknown outcome, which counts only if no other replica reports the key as
// absent.
func (r *run) recordPossibleDelete(key int) {
	k := &r.p.Keys[key]
	r.clock++
	r.history.Calls = append(r.history.Calls, &oracle.Call{
		Client: oracle.MaxClients - 1, Key: key, Began: r.clock, Ended: math.MaxInt64, High: math.MaxInt64, Unknown: true,
		In: step.Input{Op: step.OpCommand, Cmd: command.Del, DB: k.DB, Key: k.Name},
	})
}

// findValue returns the value of record h from a server or from the journal.
func (r *run) findValue(k *Key, h kv.Head) []byte {
	for _, n := range r.w.Holders(k.partition()) {
		srv := r.w.Servers[n]
		if v, ok := srv.Value(k.DB, k.Name, h); ok {
			return v
		}
	}
	return r.hint(k).Value
}

// firstKeyIn returns the name of the plan's first key in p, or "".
func (r *run) firstKeyIn(p dbPartition) string {
	for i := range r.p.Keys {
		if k := &r.p.Keys[i]; (dbPartition{k.DB, k.partition()}) == p {
			return string(k.Name)
		}
	}
	return ""
}
