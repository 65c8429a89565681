package rounds

import (
	"cmp"
	"maps"
	"slices"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// AnyUses reports whether a client's request in progress may access a database for which match is true.
func (rs *Requests) AnyUses(match func(kv.DB) bool) bool {
	return rs.anyOfClients(func(r *Request) bool { return r.uses(match) })
}

// AnyOnKeys reports whether a client's request in progress may access a key.
func (rs *Requests) AnyOnKeys() bool {
	return rs.anyOfClients(func(r *Request) bool { return r.Op != step.OpTurn && r.Op != step.OpWhy })
}

// AnyWrite reports whether a command that writes is in progress, such as an eviction.
func (rs *Requests) AnyWrite() (found bool) {
	rs.Each(func(r *Request) {
		found = found || r.used && r.runsCommand() && r.Op == step.OpCommand && r.Cmd.Is(spec.Write)
	})
	return found
}

// anyOfClients reports whether f is true for a client's request on keys, or for the return of a job.
func (rs *Requests) anyOfClients(f func(*Request) bool) (found bool) {
	rs.Each(func(r *Request) {
		found = found || r.used && (r.Origin == FromClient || r.returned != nil) && r.Op < step.OpResize && f(r)
	})
	return found
}

func (r *Request) uses(match func(kv.DB) bool) bool {
	return match(r.DB) || r.Txn != nil && r.Txn.uses(match) || r.Waiter != nil && slices.ContainsFunc(r.Waiter.statement.DBs, match)
}

func (t *Txn) uses(match func(kv.DB) bool) bool {
	flushes := func(p Statement) bool { return p.flushes() && (p.DB == step.AllDatabases || match(p.DB)) }
	return t.open || slices.ContainsFunc(t.Statements, flushes) || slices.ContainsFunc(t.Keys, func(h *LockedKey) bool { return match(h.DB) })
}

// OnSwap is called when two stored databases exchange their numbers for clients, and no request for them is
// in progress. It aborts the transactions that watch their keys, and moves their waiters to the other one.
func (c *Work) OnSwap(a, b kv.DB) {
	c.ChangeLogs.breakDatabase(a)
	c.ChangeLogs.breakDatabase(b)
	for _, by := range c.Watches.clients { //lint:order watchers are updated independently
		by.touched = by.touched || slices.ContainsFunc(by.keys, func(k *watched) bool { return k.db == a || k.db == b })
	}
	s := &c.Waiters
	moved := slices.SortedFunc(maps.Values(s.byConn), func(v, w *Waiter) int { return cmp.Compare(v.arrival, w.arrival) })
	moved = slices.DeleteFunc(moved, func(w *Waiter) bool { return w.statement.DBs[0] != a && w.statement.DBs[0] != b })
	for _, w := range moved {
		s.leaveLists(w)
	}
	for _, w := range moved {
		for i := range w.statement.DBs { // all keys of a blocking command are in one database
			w.statement.DBs[i] ^= a ^ b
		}
		s.enterLists(w)
	}
}
