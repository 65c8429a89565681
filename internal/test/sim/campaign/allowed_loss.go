package campaign

import (
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Losing the router's volume, possibly with a server that is then given up, may lose only data that existed
// nowhere else: a key's newest record, or a flush, that is neither on a server's disk nor on the
// replacement volume. Every other key must be intact. From the adoption on, an affected key must have
// exactly the newest surviving record, as if a client had written it at that moment.

// lossAllowance tracks the keys that may lose data with the router's volume.
type lossAllowance struct {
	*env
	calls      *callLog
	model      *replicaModel
	durability *durabilityChecker

	survivors map[int]kv.Head // newest surviving record, by key whose newest record was lost
	collected []kv.Head       // newest record that a server had collected when the volume was replaced, by key
}

// allowLoss calls change to replace the volume of a stopped router, and records the keys whose newest
// record was only on the old volume.
func (la *lossAllowance) allowLoss(change func()) {
	had := make([]kv.Head, len(la.p.Keys))
	for i := range la.p.Keys {
		had[i] = la.model.newestDurable(&la.p.Keys[i])
	}
	change()
	la.durability.lastDurable = nil
	collected := make([]kv.Head, len(la.p.Keys))
	for i := range la.p.Keys {
		collected[i] = la.model.newestCollected(&la.p.Keys[i])
	}
	la.collected = collected
	clear(la.model.collected) // the router no longer knows which replicas are authoritative
	for i := range la.p.Keys {
		k := &la.p.Keys[i]
		left := la.model.newestDurable(k)
		if la.hint(k).Head.Newer(left) {
			// An older journal can refer to a record whose value it has released, and which was deleted and
			// garbage-collected since. The router cannot know that, and reports the record as lost.
			la.excuseLoss(excusedRouterDisk, k, left)
		}
		gone := had[i].Kind == kv.Tombstone && !left.Exists()
		if _, already := la.survivors[i]; already || had[i].Newer(left) && !gone {
			la.survivors[i] = left
			expired := left.Expiry != 0 && collected[i].Version == left.Version
			hint := la.hint(k) // a replica without a hint has acknowledged the record
			overwritten := had[i].Newer(left) && hint.Head == left && hint.Owed.Count() <= la.p.Duplication
			if left.Kind == kv.Live && (collected[i].Newer(left) || expired || overwritten) {
				// The key was deleted, has expired, or was overwritten after a server acknowledged the value.
				// So the adoption may drop the journal's stale value.
				la.survivors[i] = la.model.newestOnServers(k)
			}
			la.excuseLoss(excusedRouterDisk, k, had[i])
			la.cover(stateOnlyInJournal)
		} else if left.Kind == kv.Live && left.Newer(had[i]) && !collected[i].Exists() {
			la.survivors[i] = kv.Head{} // only wiped volumes knew of the delete, so the older journal revives the key
			la.countExcuse(excusedRouterDisk)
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

// resolveAllowedLosses sets each affected key, in the history, to its newest surviving record.
func (la *lossAllowance) resolveAllowedLosses() {
	for _, srv := range la.w.Servers {
		srv.Persist() // what a server reported must survive, or two outcomes would be valid
	}
	for i, was := range la.durability.lastDurable {
		// The adoption may have dropped an older journal's value that has since been replaced, or has expired.
		if _, replaced := la.survivors[i]; replaced || !la.collected[i].Version.Less(was.Version) {
			la.durability.lastDurable[i] = kv.Head{}
		}
	}
	for i := range la.p.Keys {
		least, allowed := la.survivors[i]
		if !allowed {
			continue
		}
		k := &la.p.Keys[i]
		left := la.model.newestDurable(k)
		if least.Newer(left) && !la.model.onUnrecordedReplica(k, least) {
			la.failf("NOLOSS", string(k.Name), "%s was %s on a disk when the journal was lost, and is %s after the adoption",
				k.Name, la.w.Head(least), la.w.Head(left))
		}
		la.recordState(i, left)
		if hint := la.hint(k).Head; hint.Newer(left) && hint.Expiry != 0 || left.Version.Router == foreignRouter {
			la.recordPossibleDelete(i)
		}
	}
	clear(la.survivors)
}

// allowLeftovers handles a partition whose replicas were all on servers that the adoption gave up. A server
// that has left the partition may not have purged its records yet. If it joins again, they are the newest
// that remain, so each may reappear.
func (la *lossAllowance) allowLeftovers(givenUp uint64) {
	for i := range la.p.Keys {
		k := &la.p.Keys[i]
		if slices.ContainsFunc(la.w.Holders(k.partition()), func(n placement.Server) bool { return givenUp>>n&1 == 0 }) {
			continue
		}
		for _, srv := range la.w.Servers {
			h := srv.DurableHead(k.DB, k.Name)
			value, intact := srv.Value(k.DB, k.Name, h)
			if h.Kind != kv.Live || !intact {
				continue
			}
			la.clock++
			c := &oracle.Call{
				Client: oracle.MaxClients - 1, Key: i, Began: la.clock, Ended: math.MaxInt64, Unknown: true, Repeats: true,
				Low: math.MinInt64, High: math.MaxInt64,
				In: step.Input{Op: step.OpCommand, Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: value}},
			}
			if h.Expiry != 0 {
				c.In.Flags, c.In.N = command.PXAT, h.Expiry
			}
			la.calls.history.Calls = append(la.calls.history.Calls, c)
			la.countExcuse(excusedLeftovers)
			la.tracef("only a former replica has a record: %s", c)
		}
	}
}

// recordState appends a synthetic call to the history that gives the key the state of record h.
func (la *lossAllowance) recordState(key int, h kv.Head) {
	k := &la.p.Keys[key]
	c := &oracle.Call{Client: oracle.MaxClients - 1, Key: key, Began: la.clock + 1, Ended: la.clock + 2, Code: command.OK, Repeats: true}
	c.Low, c.High = math.MinInt64, math.MaxInt64
	la.clock += 2
	c.In = step.Input{Op: step.OpFlush, DB: k.DB, Key: k.Name}
	if h.Kind == kv.Live {
		c.In.Op, c.In.Cmd, c.In.Value = step.OpCommand, command.Set, la.model.findValue(k, h)
		if h.Expiry != 0 {
			c.In.Flags, c.In.N = command.PXAT, h.Expiry
		}
	}
	la.calls.history.Calls = append(la.calls.history.Calls, c)
	la.tracef("only the lost journal had the newest record: %s", c)
}

// recordPossibleDelete appends a delete of unknown outcome to the history. There are two uses. The journal
// may know of a newer record whose value is lost, which acts as a delete once it expires. Or a single
// server may have a record of unknown outcome, which counts only if no other replica reports the key as
// absent.
func (la *lossAllowance) recordPossibleDelete(key int) {
	k := &la.p.Keys[key]
	la.clock++
	la.calls.history.Calls = append(la.calls.history.Calls, &oracle.Call{
		Client: oracle.MaxClients - 1, Key: key, Began: la.clock, Ended: math.MaxInt64, High: math.MaxInt64, Unknown: true,
		In: step.Input{Op: step.OpCommand, Cmd: command.Del, DB: k.DB, Key: k.Name},
	})
}
