package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// What may be lost with the router's volume, and with that of a server that is given up, is what
// was nowhere else: the newest record of a key, or a flush, that neither a server's disk nor the
// volume put in its place has. No other key is excused. An excused one has, from the adoption on,
// the newest of what is left: exactly that, as if somebody had written it then.

// excuse changes the volume of a router that is down, and notes what only the former one held.
func (r *run) excuse(change func()) {
	r.joint.spoilt = true
	had := make([]kv.Head, len(r.p.Keys))
	for i := range r.p.Keys {
		had[i] = r.remains(&r.p.Keys[i])
	}
	change()
	r.lasting = nil
	collected := make([]kv.Head, len(r.p.Keys))
	for i := range r.p.Keys {
		collected[i] = r.newestCollected(&r.p.Keys[i])
	}
	clear(r.forgotten) // nobody knows any more whose word counts
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		left := r.remains(k)
		if r.note(k).Head.Newer(left) {
			// An older journal names a record that it has let go of, and that was deleted and forgotten
			// since. The router can't know that, and tells that it is lost.
			r.volume.excused[place{k.DB, k.part()}] = true
		}
		gone := had[i].Kind == kv.Tombstone && !left.Exists()
		if _, already := r.volume.excuses[i]; already || had[i].Newer(left) && !gone {
			r.volume.excuses[i] = left
			if left.Kind == kv.Live && collected[i].Newer(left) {
				// The key was deleted or has expired since, so the adoption may drop the journal's stale value.
				r.volume.excuses[i] = r.remainsOnServers(k)
			}
			r.volume.excused[place{k.DB, k.part()}] = true
			r.saw(stateOnlyInJournal)
		}
	}
}

// flushHead is a flush as a record of each of its keys.
func flushHead(v kv.Version) kv.Head { return kv.Head{Version: v, Kind: kv.Tombstone} }

func newer(a, b kv.Head) kv.Head {
	if b.Newer(a) {
		return b
	}
	return a
}

// journalBest is the newest that the journal's disk knows of a key: its record, or the flush of its
// database.
func (r *run) journalBest(k *Key) kv.Head {
	note := r.note(k)
	best := r.certain(k, &note)
	if !note.Flushed.IsZero() {
		best = newer(best, flushHead(note.Flushed))
	}
	return best
}

// remains is the newest of a key that is whole on a disk, the journal's or a server's.
func (r *run) remains(k *Key) kv.Head { return newer(r.journalBest(k), r.remainsOnServers(k)) }

// newestCollected returns the newest record of a key that a server has collected on its current volume.
func (r *run) newestCollected(k *Key) (newest kv.Head) {
	for _, n := range r.w.Holders(k.part()) {
		newest = newer(newest, r.forgot(int(n), k))
	}
	return newest
}

// remainsOnServers returns the newest record or flush of a key on the servers' disks.
func (r *run) remainsOnServers(k *Key) kv.Head {
	best := r.bestServer(-1, k)
	for _, srv := range r.w.Servers {
		best = newer(best, flushHead(srv.DurableFlush(k.DB)))
	}
	return best
}

// settleExcuses gives every excused key the newest that is left of it.
func (r *run) settleExcuses() {
	for _, srv := range r.w.Servers {
		srv.Persist() // what a server told of itself stays: else there were two answers
	}
	for i := range r.p.Keys {
		least, excused := r.volume.excuses[i]
		if !excused {
			continue
		}
		k := &r.p.Keys[i]
		left := r.remains(k)
		if least.Newer(left) {
			r.failf("NOLOSS", string(k.Name), "%s was %s on a disk when the journal was lost, and is %s after the adoption",
				k.Name, r.w.Head(least), r.w.Head(left))
		}
		r.becomes(i, left)
		if note := r.note(k).Head; note.Newer(left) && note.Expiry != 0 || left.Version.Router == foreignRouter {
			r.mayGo(i)
		}
	}
	clear(r.volume.excuses)
}

// becomes writes into the history that a key has the state of a record from now on.
func (r *run) becomes(key int, h kv.Head) {
	k := &r.p.Keys[key]
	c := &oracle.Call{Client: oracle.MaxClients - 1, Key: key, Began: r.clock + 1, Ended: r.clock + 2, Code: command.OK, Repeats: true}
	c.Low, c.High = math.MinInt64, math.MaxInt64
	r.clock += 2
	c.In = step.Input{Op: step.OpFlush, DB: k.DB, Key: k.Name}
	if h.Kind == kv.Live {
		c.In.Op, c.In.Cmd, c.In.Value = step.OpCommand, command.Set, r.recordOf(k, h)
		if h.Expiry != 0 {
			c.In.Flags, c.In.N = command.PXAT, h.Expiry
		}
	}
	r.history.Calls = append(r.history.Calls, c)
	r.notef("only the lost journal had the newest record: %s", c)
}

// mayGo writes into the history that a key may be deleted from now on. Either the journal knows of a
// newer record whose value is lost: once that has expired, it is as good as a delete. Or a single
// server has a record of unknown outcome, which counts only if nobody else says that there is none.
func (r *run) mayGo(key int) {
	k := &r.p.Keys[key]
	r.clock++
	r.history.Calls = append(r.history.Calls, &oracle.Call{
		Client: oracle.MaxClients - 1, Key: key, Began: r.clock, Ended: math.MaxInt64, High: math.MaxInt64, Unknown: true,
		In: step.Input{Op: step.OpCommand, Cmd: command.Del, DB: k.DB, Key: k.Name},
	})
}

// recordOf is the value of a record that is whole somewhere.
func (r *run) recordOf(k *Key, h kv.Head) []byte {
	for _, n := range r.w.Holders(k.part()) {
		srv := r.w.Servers[n]
		if v, ok := srv.Value(k.DB, k.Name, h); ok {
			return v
		}
	}
	return r.note(k).Value
}

// keyIn is the first key of a place.
func (r *run) keyIn(p place) string {
	for i := range r.p.Keys {
		if k := &r.p.Keys[i]; (place{k.DB, k.part()}) == p {
			return string(k.Name)
		}
	}
	return ""
}
