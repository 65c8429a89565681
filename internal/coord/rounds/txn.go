package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/hints"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// Multi-key commands, MULTI/EXEC and scripts run as transactions, which are atomic even if the router
// crashes:
//
//	join the queues of all keys at once →
//	lock each key on reaching the front of its queue →
//	run the commands on all records →
//	write hints for all changes and all replicas, in one atomic journal batch →
//	after its sync, send the records to the replicas → reply
//
// A transaction joins all its queues at the same moment. So two transactions have the same order in every
// queue that they share, and cannot deadlock. The sync of the hints is the commit point: after any later
// failure, early correction delivers the records.
//
// Transactions that wait for the same keys are committed together: see txn_batch.go.
//
// A script that accesses an unlocked key extends its transaction's locks: see txn_locks.go.

// Txns locks, runs and commits transactions.
type Txns struct {
	*step.Base
	Peers  *peers.Peers
	Work   *Work
	Hints  *hints.Hints
	reads  *reader
	writes *writer
	rounds lockManager

	Batched int // transactions committed in another one's batch: see txn_batch.go

	blocked func(*Request) bool // see SetAdmission
}

// lockManager provides the key queues that serve as a transaction's locks, and ends the operations that
// hold them. Rounds implements it.
type lockManager interface {
	Enqueue(r *Request)
	WaitMemory(o *Op) bool
	finishRead(o *Op)
	finish(o *Op)
	fail(o *Op, k fault.Kind)
	complete(o *Op)
	startNextRound(o *Op)
}

// maxTxnBytes limits a transaction's reply, and the values that it creates.
const maxTxnBytes = 64 << 20

// Start begins the transaction of a request.
func (c *Txns) Start(r *Request) { c.joinQueues(c.newLead(r), r.Txn) }

// newLead returns the operation that replies to a request's transaction.
func (c *Txns) newLead(r *Request) *Op {
	lead := c.Work.Ops.Alloc()
	lead.Kind, lead.Txn, r.Txn.Lead = KindTxn, r.Txn, lead.ID
	lead.Served.Push(r)
	return lead
}

// joinQueues adds a transaction to the queues of all its keys at once.
func (c *Txns) joinQueues(lead *Op, t *Txn) {
	t.Lead, t.Left = lead.ID, len(t.Keys)
	c.assignTicket(t)
	if t.Left == 0 {
		c.runTxn(t)
		return
	}
	for i := range t.Keys {
		c.rounds.Enqueue(c.newLockRequest(t, i))
	}
}

// lockKey is called when t reaches the front of a key's queue. It reads the record if the commands need it.
// index is the key's position in t.Keys.
func (c *Txns) lockKey(o *Op, t *Txn, index int32) {
	o.Kind, o.Txn, o.KeyIndex = KindLocked, t, index
	h := &t.Keys[index]
	h.Op = o.ID
	switch {
	case t.Lead == noOp:
		c.unlockKey(o)
	case h.Needs == command.Nothing && !c.Peers.AnyLowOnCapacity(o.Partition()):
		c.keyReady(o)
	default:
		c.reads.startRead(o)
	}
}

// keyReady is called when a key is locked and the required part of its record is known. The last key starts
// the commands.
//
// A key may be read again after that, if a newer record arrived during its late correction.
func (c *Txns) keyReady(o *Op) {
	t := o.Txn
	if t.Ran && t.Lead != noOp {
		c.rounds.finishRead(o)
		return
	}
	o.Phase = PhaseLocked
	o.Gen++
	if t.Lead == noOp {
		c.unlockKey(o)
		return
	}
	if t.Left--; t.Left == 0 {
		c.runTxn(t)
	} else if c.mustYield(o) {
		c.yieldKey(o)
	}
}

// runTxn runs a transaction that holds all its locks, and commits its changes. If it needs large values, it
// fetches them first and is called again.
func (c *Txns) runTxn(t *Txn) {
	lead := c.Work.Ops.Get(t.Lead)
	lead.Phase = PhaseLocked
	if t.CreatedBytes > maxTxnBytes || t.findsKeys && c.lockedBytes(t) > maxTxnBytes {
		c.refuseLargeValues(lead)
		return
	}
	c.dropBadPrefetches(t)
	if c.mayPassWaiting(t) {
		c.suspend(t, lead)
		return
	}
	if c.fetchLargeValues(t, lead) {
		return
	}
	for i := range t.Keys {
		c.beginRecord(&t.Keys[i])
	}
	if t.long {
		c.runLong(t, lead)
		return
	}
	held, trees := len(t.Keys), c.Work.beginRun(&lead.pages)
	// A long run needs a locked key, which the anchors of its new trees name. So a script locks its first
	// keys before.
	if reply, refusal, valid := c.runOrdinary(t, trees); valid || held == 0 && len(t.Keys) > 0 && t.open {
		c.conclude(t, lead, held, reply, refusal)
	} else {
		c.rerun(t, lead, trees, held)
	}
}

// conclude acts on the result of a run that began with held keys: it locks more keys, refuses or commits.
func (c *Txns) conclude(t *Txn, lead *Op, held int, reply command.Reply, refusal string) {
	r := lead.Served.First
	lead.pages = pageWaits{}
	if len(t.Keys) > held && refusal != errUnforeseenKey {
		c.extendLocks(t, lead, held)
		return
	}
	if refusal != "" {
		t.FlushedDBs = nil
		r.Reply = command.Reply{Kind: command.Error, Text: refusal}
		c.rounds.finish(lead)
		return
	}
	r.Reply, r.Notifications = reply, t.Notifications
	c.commit(t, lead)
}

// beginRecord initializes a key's record from the result of its read.
func (c *Txns) beginRecord(h *LockedKey) {
	o := c.Work.Ops.Get(h.Op)
	if o.Found.Exists() && c.Hints.Flushed(o.DB, o.Found.Version) {
		o.Found, o.WaitSeq = kv.Head{}, max(o.WaitSeq, c.Hints.Flushes[o.DB].Seq)
	}
	var found *kv.Head
	if o.Found.LiveAt(c.Time.Expiry) {
		found = &o.Found
	} else if o.Found.Kind == kv.Live { // it may have expired while the transaction waited
		c.reads.History.ObserveExpired(&o.Write, o.Found.Expiry)
	}
	h.Record.Begin(found, o.ReadValue)
	h.Record.Unread, h.Record.Used, h.Undone = !o.Read(), o.Responses.Used, false
	h.Record.ReadAt = c.Time.Expiry
}

const errValuesTooLarge = "ERR the values exceed 64 MiB in total, the limit for one command or transaction: nothing was done"

// runStatements executes a transaction's statements in order. The reply to EXEC is an array of their
// replies, or nil if a watched key was written. If refusal is not empty, the client gets that error and
// nothing may be written.
func (c *Txns) runStatements(t *Txn, r *Request, trees *tree.Reader) (reply command.Reply, refusal string) {
	if t.Runs == 0 {
		t.Env = c.Env()
	}
	t.Runs++
	t.Env.Trees, t.Env.Seed, t.Env.MayStream = trees, r.seed(), r.mayStream
	t.Env.InScript, t.foundCost = false, 0
	t.FlushedDBs, t.Notifications = t.FlushedDBs[:0], t.Notifications[:0]
	if t.Watched && c.watchBroken(t) {
		return command.Reply{Kind: command.Nil}, ""
	}
	if reply, refusal = c.runEach(t, r); len(reply.Bytes) > maxTxnBytes && refusal == "" {
		refusal = command.ErrReplyTooLarge
	}
	return reply, refusal
}

// watchBroken reports whether t must be aborted because of a key that its client watches. The abort tells the
// client that a key or field has expired, so the reply waits until that time is durable.
func (c *Txns) watchBroken(t *Txn) bool {
	touched, expired := c.Work.Watches.touched(c.request(t).Conn, c.Time.Expiry)
	if t.lender != nil {
		t = t.lender // a batch replies when its first transaction does
	}
	c.reads.History.ObserveExpired(&c.Work.Ops.Get(t.Lead).Write, expired)
	return touched
}

func (c *Txns) runEach(t *Txn, r *Request) (reply command.Reply, refusal string) {
	var all command.Folded
	for i := range t.Statements {
		p := &t.Statements[i]
		switch {
		case p.Script != nil:
			reply, refusal = c.runScript(t, p.Script)
		case p.Do != nil:
			reply = t.Do(p, t.records(p))
			if p.Do == command.Watch {
				c.watch(t, p, r.Conn)
			}
		case p.DB == step.AllDatabases:
			for db := range c.Hints.Flushes {
				t.Flush(kv.DB(db))
			}
		default:
			t.Flush(p.DB)
		}
		if r.Op != step.OpExec || refusal != "" {
			return reply, refusal
		}
		if all.Add(command.List, &reply); len(all.Bytes) > maxTxnBytes {
			return command.Reply{}, command.ErrReplyTooLarge
		}
		reply = command.Reply{}
	}
	all.Kind = command.Array
	return all.Reply, ""
}

func (c *Txns) watch(t *Txn, p *Statement, conn step.ConnID) {
	if p.Args[0].N == 1 { // the client's first WATCH since its last transaction
		c.Work.Watches.Drop(conn)
	}
	for _, k := range p.Keys {
		h := &t.Keys[k]
		c.Work.Watches.Add(conn, h.DB, h.Hash, h.Key, &h.Record)
	}
}

// fetchLargeValues fetches the large values that t needs, and reports whether t must wait or has ended. It
// reserves memory for all of them first, because two transactions with partial reservations could deadlock.
func (c *Txns) fetchLargeValues(t *Txn, lead *Op) (waits bool) {
	var missing []*Op
	t.Large = t.CreatedBytes
	for i := range t.Keys {
		o := c.Work.Ops.Get(t.Keys[i].Op)
		if o.Read() && c.reads.lacksValue(o) {
			missing = append(missing, o)
			t.Large += int64(o.Found.Length)
		}
	}
	if t.Large > max(c.Work.Memory.Limit, 2*maxTxnBytes, 2*int64(c.Config.MaxValue)) {
		c.refuseLargeValues(lead)
		return true
	}
	if t.Large > lead.Charged && c.rounds.WaitMemory(lead) {
		return true
	}
	if len(missing) == 0 {
		return false
	}
	t.Admitted, t.Left = true, len(missing)
	for _, o := range missing {
		if t.Lead != noOp { // otherwise a fetch has failed the transaction
			c.reads.fetchNow(o)
		}
	}
	return true
}

func (c *Txns) refuseLargeValues(lead *Op) {
	lead.Served.First.Reply = command.Reply{Kind: command.Error, Text: errValuesTooLarge}
	c.rounds.finish(lead)
}
