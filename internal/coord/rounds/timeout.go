package rounds

import (
	"cmp"

	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// OnLate implements peers.Caller. A write continues with a hint for the replica; if the server has merely
// become slow or has a backlog, it does so only if another replica accepts the record. A read continues if
// the other replicas suffice, and otherwise keeps waiting. A repair blocks clients of its key, so it ends and
// is retried later.
func (c *Rounds) OnLate(t *peers.Call, s *peers.Server, expired bool) {
	o := c.Work.opFor(t)
	switch {
	case o == nil:
		c.Peers.Cancel(s, t.RequestID)
	case !expired && o.Phase == PhaseSettle && !c.writes.otherCopyAccepts(o, int(t.Copy)):
	case o.Repair():
		c.OnTimeout(t, s)
	case c.awaitsBacklog(o, t):
	case o.Phase == PhaseSettle:
		c.Peers.Cancel(s, t.RequestID)
		c.writes.handleApplyFailure(o, int(t.Copy))
	default:
		c.reads.handleLateRead(o, int(t.Copy))
	}
}

// awaitsBacklog reports whether o is a new write whose last available replica is making progress.
//
// The wait is the backpressure on o's clients. With a hint they would get their replies and send more, while the
// server would still have to handle this call, and then the hint's replay.
func (c *Rounds) awaitsBacklog(o *Op, t *peers.Call) bool {
	needsReplica := o.Phase == PhaseSettle && o.New && !c.writes.otherCopyAccepts(o, int(t.Copy))
	return needsReplica && !c.Peers.IsStalled(t, c.Config.DeadlineMillis)
}

// otherCopyAccepts reports whether another replica has acknowledged o's record, or is about to.
func (c *writer) otherCopyAccepts(o *Op, copy int) bool {
	if o.Acked&^(1<<copy) != 0 {
		return true
	}
	return c.Peers.AnyFast(o.Partition(), o.Waiting&^(1<<copy))
}

// OnTimeout implements peers.Caller. The operation continues as if the server had disconnected.
func (c *Rounds) OnTimeout(t *peers.Call, s *peers.Server) {
	c.Peers.Cancel(s, t.RequestID)
	if o := c.Work.opFor(t); o != nil && o.Phase == PhaseFetch {
		o.Responses.Copy(int(t.Copy)).Hung = true
	}
	c.OnDisconnect(t, s)
}

// BlocksMedium reports whether t is a read that holds memory in Work.Medium while others wait for it.
func (c *Work) BlocksMedium(t *peers.Call) bool {
	if t.Typ != wire.Read || t.From.Caller() != peers.ByRound || c.Medium.Waiting() == 0 {
		return false
	}
	o := c.opFor(t)
	return o != nil && o.MediumCharged > 0
}

// YieldMemory ends a read from a last replica if others may wait for its memory, and reports whether it did.
// The operation then waits for the replica with another read, until the replica's timeout has passed.
func (c *Rounds) YieldMemory(t *peers.Call, s *peers.Server) bool {
	if t.From.Caller() != peers.ByRound {
		return false
	}
	o := c.Work.opFor(t)
	if o == nil {
		return false
	}
	fetchBlocks := o.Phase == PhaseFetch && (o.Charged > 0 && c.Work.Memory.Waiting() > 0 || o.MediumCharged > 0)
	readBlocks := o.Phase == PhaseRead && c.Work.BlocksMedium(t)
	if !fetchBlocks && !readBlocks {
		return false
	}
	o.stalledSince = cmp.Or(o.stalledSince, t.At)
	if c.Time.MonoMillis-o.stalledSince >= c.Peers.Timeout(s, c.Peers.CallTimeout()) {
		c.OnTimeout(t, s)
		return true
	}
	c.Peers.Cancel(s, t.RequestID)
	o.Responses.Copy(int(t.Copy)).LateFetch = false
	c.Work.FreeMemory(o)
	o.Retries = 0 // the timeout limits these attempts
	c.reads.restartRead(o)
	c.Work.Memory.Admit()
	return true
}

// OnDisconnect implements peers.Caller.
func (c *Rounds) OnDisconnect(t *peers.Call, _ *peers.Server) {
	o := c.Work.opFor(t)
	switch {
	case o == nil:
	case o.Phase == PhaseSettle:
		c.writes.handleApplyFailure(o, int(t.Copy))
	case o.Phase == PhaseRead, o.Phase == PhaseFetch:
		c.reads.handleReadFailure(o, int(t.Copy))
	}
}

// awaitReconnect holds back a round whose read has found no server while the key's servers are expected to
// connect, and reports whether it did. Servers disconnect from a router that gets no CPU time, and return at
// once. Admission limits the wait, as it does for new requests.
func (c *Rounds) awaitReconnect(o *Op) bool {
	isReading := o.Kind == KindRound && o.Served.Empty() && (o.Phase == PhaseRead || o.Phase == PhaseFetch)
	if !isReading || !c.Txns.admission.AwaitsServers(o.Partition()) {
		return false
	}
	o.leaveWindow()
	o.Gen++
	c.Work.holdBack(&window{}, pacedOp{o, 0, func(c *Txns, o *Op) { c.reads.restartRead(o) }})
	return true
}

// ResumeSynced resumes the waiters whose journal rows are synced. They keep waiting while the router may
// have been replaced.
func (c *Rounds) ResumeSynced() {
	for !c.Peers.Doubt.On {
		from, ok := c.Work.popSynced(c.Journal.Synced)
		if !ok {
			return
		}
		c.resume(from, fault.OK)
	}
}

// FailUnconfirmed fails the finished requests that are held back because the router may have been replaced.
// Repairs, which have no client, and writes that still have to be sent after their hint's sync continue.
func (c *Rounds) FailUnconfirmed() {
	for from, ok := c.Work.popSynced(c.Journal.Synced); ok; from, ok = c.Work.popSynced(c.Journal.Synced) {
		c.resume(from, fault.MaybeReplaced)
	}
	for c.Work.Commits.hasDurableGroup() {
		c.answerGroup(fault.MaybeReplaced)
	}
}

// JournalFailed fails all operations that wait for the journal.
func (c *Rounds) JournalFailed() {
	c.failGroups()
	for from, ok := c.Work.popSynced(rows.Never); ok; from, ok = c.Work.popSynced(rows.Never) {
		c.resume(from, fault.NoJournal)
	}
	c.Work.Ops.Each(func(o *Op) {
		if o.Phase == PhaseRow {
			c.fail(o, fault.NoJournal)
		}
	})
}

// resume continues a journal waiter. k is the error for its clients, or fault.OK.
func (c *Rounds) resume(from peers.From, k fault.Kind) {
	if from.Caller() == peers.ByQuery {
		c.Work.replyAfterTurns(c.Work.Requests.Get(from.Number()), k)
		return
	}
	o := c.Work.Ops.Get(OpID(from.Number()))
	switch goesOn := k == fault.MaybeReplaced && (o.Repair() || o.Phase == PhaseHintSync); {
	case k != fault.OK && !goesOn:
		c.fail(o, k)
	case o.Phase == PhaseHintSync && o.Kind == KindPending:
		c.onCommitted(o)
	case o.Phase == PhaseHintSync:
		c.Txns.writeKey(o)
	default:
		c.complete(o)
	}
}
