package rounds

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Late implements peers.Caller. A write goes on, and the copy is owed the record. But if its server
// has just become slow, it goes on only if another copy takes the record. A read goes on if the other
// copies are enough; otherwise it still waits. Clients wait for a key under repair, so the repair
// ends, and is tried again later.
func (c *Rounds) Late(t *peers.Call, s *peers.Server, expired bool) {
	o := c.asks(t)
	switch {
	case o == nil:
		c.Peers.LetGo(s, t.RequestID)
	case !expired && o.Phase == PhaseSettle && !c.othersTake(o, int(t.Copy)):
	case o.Repair():
		c.GiveUp(t, s)
	case o.Phase == PhaseSettle:
		c.Peers.LetGo(s, t.RequestID)
		c.applyGone(o, int(t.Copy))
	default:
		c.readLate(o, int(t.Copy))
	}
}

// othersTake reports whether a copy other than this one has confirmed o's record, or is about to.
func (c *Rounds) othersTake(o *Op, copy int) bool {
	if o.Confirmed&^(1<<copy) != 0 {
		return true
	}
	return c.Peers.AnyFast(o.Partition(), o.Waiting&^(1<<copy))
}

// GiveUp implements peers.Caller: the operation goes on as if the server had gone.
func (c *Rounds) GiveUp(t *peers.Call, s *peers.Server) {
	c.Peers.LetGo(s, t.RequestID)
	if o := c.asks(t); o != nil && o.Phase == PhaseFetch {
		o.Responses.Copies[t.Copy].Hung = true
	}
	c.Gone(t, s)
}

// Gone implements peers.Caller.
func (c *Rounds) Gone(t *peers.Call, _ *peers.Server) {
	o := c.asks(t)
	switch {
	case o == nil:
	case o.Phase == PhaseSettle:
		c.applyGone(o, int(t.Copy))
	case o.Phase == PhaseRead, o.Phase == PhaseFetch:
		c.readGone(o, int(t.Copy))
	}
}

// Wake goes on with those whose rows the journal has synced. While the router does not know whether
// it was replaced, they go on waiting.
func (c *Rounds) Wake() {
	for !c.Peers.Doubt.On {
		from, ok := c.Work.synced(c.Journal.Synced)
		if !ok {
			return
		}
		c.wake(from, fault.OK)
	}
}

// WakeDoubted ends the wait of those that are finished, and held back because the router may have
// been replaced: their clients get an error. A record that was noted first has yet to be sent to its
// copies, and no client waits for a repair, so these go on.
func (c *Rounds) WakeDoubted() {
	for from, ok := c.Work.synced(c.Journal.Synced); ok; from, ok = c.Work.synced(c.Journal.Synced) {
		c.wake(from, fault.Doubt)
	}
}

// JournalFailed ends everything that waits for the journal.
func (c *Rounds) JournalFailed() {
	for from, ok := c.Work.synced(rows.Never); ok; from, ok = c.Work.synced(rows.Never) {
		c.wake(from, fault.NoJournal)
	}
	c.Work.Ops.Each(func(o *Op) {
		if o.Phase == PhaseRow {
			c.Fail(o, fault.NoJournal)
		}
	})
}

// wake goes on with somebody who waited for the journal. k is an error for clients, or fault.OK.
func (c *Rounds) wake(from peers.From, k fault.Kind) {
	if from.Asker() == peers.ByQuery {
		c.Work.Reply(c.Work.Requests.Get(from.Number()), k)
		return
	}
	o := c.Work.Ops.Get(OpID(from.Number()))
	switch goesOn := k == fault.Doubt && (o.Repair() || o.Phase == PhaseHintSync); {
	case k != fault.OK && !goesOn:
		c.Fail(o, k)
	case o.Phase == PhaseHintSync:
		c.Settle(o, c.AllCopies(o.Partition()), 0)
	default:
		c.complete(o)
	}
}
