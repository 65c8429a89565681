package sessions

import (
	"slices"

	"github.com/distributedstorage/ds/internal/coord/hints"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Admission lets requests wait in the order in which they came. There are four reasons:
//
//  1. No server has ever connected to a router with this journal. So it may be an empty volume that
//     was mounted in place of the right one.
//  2. The router stood still for so long that its servers may have left for another one
//     (peers.Doubt).
//  3. The router has just started, and the servers of the key have not connected yet.
//  4. A copy of the key's partition is about to join or leave: for some milliseconds.
//
// No request waits for longer than --away-after. After that, those with the third reason go on
// without the servers. The others get an error that says why, until a server has connected or
// answered.
//
// Rejected: NOSERVER at once, after which no client library tries again.
type Admission struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers
	Work    *rounds.Work
	History *hints.History
	Rounds  *rounds.Rounds
	Queries *rounds.Queries

	shut reqtable.PartitionSet // partitions whose requests wait
	held reqtable.PartitionSet // those whose copies are about to change: see Hold
	// Crossing has the partitions of waiting steps over several keys. Other requests for them wait
	// too, so that they don't overtake the step.
	Crossing reqtable.PartitionSet
	until    int64             // when the waiting ends, in steady milliseconds
	Queue    []*rounds.Request // requests that wait, oldest first
}

// HoldAll lets all requests wait for servers, from now on for --away-after at most.
func (c *Admission) HoldAll() {
	for i := range c.shut {
		c.shut[i] = ^uint64(0)
	}
	c.until = c.Time.MonoMillis + c.Config.AwayMillis
}

// Hold lets the requests for a partition wait until Release.
func (c *Admission) Hold(p kv.Partition) {
	c.shut.Add(p)
	c.held.Add(p)
}

// Release ends that.
func (c *Admission) Release(p kv.Partition) {
	if c.held.Has(p) {
		c.held.Remove(p)
		c.Admit()
	}
}

// Enter begins a request or lets it wait. If it has to wait and the time for that is over, it gets
// an error.
func (c *Admission) Enter(r *rounds.Request) {
	if !c.waitsOutside(r) {
		c.start(r)
		return
	}
	if why := c.barred(); why != fault.OK && c.Time.MonoMillis >= c.until {
		c.Work.Reply(r, why)
		return
	}
	c.wait(r)
}

// abandon forgets all requests that wait.
func (c *Admission) abandon() { c.Queue, c.Crossing = c.Queue[:0], reqtable.PartitionSet{} }

// wait puts a request at the end of the line.
func (c *Admission) wait(r *rounds.Request) {
	c.Queue = append(c.Queue, r)
	if t := r.Txn; t != nil {
		for i := range t.Keys {
			c.Crossing.Add(t.Keys[i].Hash.Partition())
		}
	}
}

// waitsOutside reports whether the request must not begin yet. A flush needs no server, so it waits
// only while nobody may be served. DS WHY never waits: it says what is known now.
func (c *Admission) waitsOutside(r *rounds.Request) bool {
	switch t := r.Txn; {
	case t != nil && len(t.Keys) == 0:
		return c.barred() != fault.OK
	case r.Op == step.OpWhy:
		return false
	case t != nil:
		return slices.ContainsFunc(t.Keys, func(h rounds.LockedKey) bool {
			return c.shut.Has(h.Hash.Partition()) || c.Crossing.Has(h.Hash.Partition())
		})
	}
	return c.shut.Has(r.Partition) || c.Crossing.Has(r.Partition)
}

// barred returns the reason why nobody may be served yet, or fault.OK if there is none.
func (c *Admission) barred() fault.Kind {
	switch {
	case !c.Serves:
		return fault.Busy
	case c.Peers.Doubt.On:
		return fault.Doubt
	case c.History.NeverServed():
		return fault.Stranger
	}
	return fault.OK
}

// Admit begins the requests that need not wait any longer. Those that have waited for too long
// get an error.
func (c *Admission) Admit() {
	if c.shut.Empty() {
		return
	}
	why, over := c.barred(), c.Time.MonoMillis >= c.until
	for p := range kv.Partition(kv.Partitions) {
		if why == fault.OK && !c.held.Has(p) && (over || c.spokenFor(p)) {
			c.shut.Remove(p)
		}
	}
	line := c.Queue
	c.Queue, c.Crossing = c.Queue[:0], reqtable.PartitionSet{}
	for _, r := range line {
		r.Born = c.Time.LastMono // the wait is not latency
		switch {
		case !c.waitsOutside(r):
			c.start(r)
		case over && why != fault.OK:
			c.Work.Reply(r, why)
		default:
			c.wait(r)
		}
	}
}

// spokenFor reports whether the partition can be read: one of its servers is connected and owed
// nothing at all, or all of them are connected.
func (c *Admission) spokenFor(p kv.Partition) bool {
	for i := range c.AllCopies(p).All() {
		if s := c.Peers.ServerOf(p, i); s.Phase == peers.SessionReady && s.Owed == 0 && s.DirtyCount == 0 {
			return true
		}
	}
	return c.Peers.ReadyCopies(p) == c.AllCopies(p)
}

// start begins a request. A command joins the queue of its key.
func (c *Admission) start(r *rounds.Request) {
	if r.Op == step.OpCommand {
		c.Rounds.Join(r)
		return
	}
	if r.Txn == nil {
		c.Queries.Start(r)
		return
	}
	o := c.Work.Ops.Alloc()
	o.Kind, o.Served = rounds.KindTxn, rounds.Queue{First: r, Last: r}
	c.Rounds.Txns.StartTogether(o, r.Txn)
}

// TickDoubt ends the wait of those that are finished but held back, while the router may have been
// replaced (peers.Doubt). If no server has answered within --away-after, their clients are told.
func (c *Admission) TickDoubt() {
	if c.Peers.Doubt.On && c.Time.MonoMillis >= c.until {
		c.Rounds.WakeDoubted()
	}
}
