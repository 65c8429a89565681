package rounds

import (
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jobs"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// This file recognizes the jobs that a request takes, commits their rows, and hands them to the client.

// Large jobs pass through the journal in portions. One long step or batch could cost the leader its role.
const (
	deliveryBytesPerWork = 8       // so Config.MaxStepWork is 4 MB
	roundDeliveryBytes   = 1 << 20 // after which a round starts no further pop
	groupDeliveryBytes   = 4 << 20 // after which the rounds on the group's keys wait for the sync in progress
)

// isGroupCrowded reports whether the open group has its fill of jobs, and waits for its predecessor's sync.
func (c *Work) isGroupCrowded() bool {
	s := &c.Commits
	return s.open != nil && s.open.deliveryBytes > groupDeliveryBytes && (s.sealedSeq > c.Journal.Synced || s.hasDirectGroup())
}

// awaitsNextGroup reports whether o is a round on a key of a crowded group.
func (c *Work) awaitsNextGroup(o *Op) bool {
	if o.Kind != KindRound || !c.isGroupCrowded() {
		return false
	}
	w := c.Commits.newestWrite(o.DB, o.Hash, o.Key)
	return w != nil && w.group == c.Commits.open
}

// jobEffects is what a request does with jobs. A run sets it, and it takes effect when the request's write is staged.
type jobEffects struct {
	// A pop sets these, if it has taken jobs.
	job    jobs.Job
	db     kv.DB
	expiry int64 // of the queue
	undos  []command.Undo

	deliveries []*delivery // replaces undos once they are staged

	records []awaitedName // see noteReceipt
}

// changesDeliveries reports whether r's write must be in a commit group, with rows or their deletion.
func (r *Request) changesDeliveries() bool {
	return r.jobs != nil || r.returned != nil && r.returned.setsAside
}

func (r *Request) listDeliveries() []*delivery {
	if r.jobs == nil {
		return nil
	}
	return r.jobs.deliveries
}

// popJob runs a round's pop that may take a job. Over the budget it refuses the pop, which could wait forever for the
// receipt of a later reply in its own pipeline. A blocking pop has already waited for the budget.
func (c *Rounds) popJob(r *Request, rec *command.Record) command.Reply {
	if c.Work.Deliveries.full && r.Waiter == nil && rec.Live {
		return command.Reply{Kind: command.Error, Text: errDeliveriesFull}
	}
	expiry := rec.Expiry
	reply := c.runTimed(r, rec)
	r.jobs = recognizePop(r.Cmd, r.DB, r.Key, &r.Args, expiry, &reply)
	return reply
}

// noteTxnPop is like popJob for a statement that has run: a script, a pop on several keys, or one that was too long for
// a round. It returns the refusal, or "".
func (c *Txns) noteTxnPop(t *Txn, cmd *command.Command, p *Statement, reply *command.Reply) (refusal string) {
	r := c.request(t)
	var popped *jobEffects
	if p.Script != nil {
		popped = t.recognizeRemoval(r.Args.Redeliver, reply)
	} else if i := slices.IndexFunc(p.Keys, func(k int) bool { return t.Keys[k].Record.Writes > 0 }); i >= 0 {
		h := t.Keys[p.Keys[i]]
		popped = recognizePop(cmd, h.DB, h.Key, &p.Args[i], h.Record.Found.Expiry, reply)
	}
	switch {
	case popped == nil:
	case c.Work.Deliveries.full && r.Waiter == nil:
		return errDeliveriesFull
	default:
		r.jobs = popped
	}
	return ""
}

// recognizePop returns nil unless a pop with this reply has taken jobs.
func recognizePop(cmd *command.Command, db kv.DB, key []byte, a *command.Args, expiry int64, reply *command.Reply) *jobEffects {
	job := jobs.Recognize(a.Redeliver, cmd.Name, key, cmd.PoppedElement(reply))
	if job.Receipt == jobs.NoJob {
		return nil
	}
	undos := cmd.UndoPop(key, a, reply)
	if len(undos) == 0 {
		return nil
	}
	return &jobEffects{job: job, db: db, expiry: expiry, undos: undos}
}

// recognizeRemoval returns nil unless t's script has only removed jobs, and has replied with them.
func (t *Txn) recognizeRemoval(pop jobs.Pop, reply *command.Reply) *jobEffects {
	if len(t.undos) == 0 || len(t.Keys) != 1 || len(t.FlushedDBs) > 0 || !command.ListsMembers(reply, t.undos) {
		return nil
	}
	h := t.Keys[0]
	var element []byte
	if reply.Kind == command.Bulk {
		element = reply.Bytes
	}
	job := jobs.Recognize(pop, jobs.Script, h.Key, element)
	if job.Receipt == jobs.NoJob {
		return nil
	}
	return &jobEffects{job: job, db: h.DB, expiry: h.Record.Found.Expiry, undos: t.undos}
}

// addDeliveries adds to o's group what its requests, which are written with version v, have done with jobs.
func (c *Work) addDeliveries(o *Op, v kv.Version) {
	g := o.group
	for r := o.Served.First; r != nil; r = r.Next {
		if d := r.returned; d != nil && d.setsAside {
			d.durable = false // if the move is abandoned, only memory may have the row
			g.ended = append(g.ended, d)
		}
		if r.jobs != nil {
			c.stagePop(g, r.jobs, v)
			c.takeRecords(r, func(d *delivery) { g.ended = append(g.ended, d) })
		}
	}
}

func (c *Work) stagePop(g *commitGroup, popped *jobEffects, v kv.Version) {
	for _, undo := range popped.undos {
		d := newDelivery(v, len(g.deliveries), popped.db, popped.expiry, undo)
		d.job, d.sum = popped.job, xxh3.HashSeed(undo, uint64(d.db))
		popped.deliveries = append(popped.deliveries, d)
		g.deliveries = append(g.deliveries, d)
		g.deliveryBytes += d.size()
		c.ready.charge(len(undo) / deliveryBytesPerWork)
		c.Deliveries.count(d, 1)
	}
	popped.undos = nil
	c.applyDeliveryBudget()
}

// writeDeliveries adds the rows of a group that is being sealed to its batch, and the deletion of those that it ends.
func (c *Work) writeDeliveries(g *commitGroup) {
	for _, d := range g.deliveries {
		c.Journal.PutValue(d.key, d.row)
	}
	for _, d := range g.ended {
		c.Journal.Del(d.key)
		if !d.setsAside { // that one counts until its move has ended
			c.Deliveries.count(d, -1)
			c.applyDeliveryBudget()
		}
	}
	g.deliveries, g.ended = nil, nil
}

// handOut returns step.Reply.Delivery and its receipt, for a request that has ended with k.
func (c *Work) handOut(r *Request, k fault.Kind) (id uint64, receipt jobs.Receipt) {
	s, list, to := &c.Deliveries, r.listDeliveries(), r.receiver
	if len(list) == 0 {
		return 0, jobs.NoJob
	}
	for _, d := range list {
		d.durable = k == fault.OK // a successful reply follows its group's commit point
	}
	if k != fault.OK || to.closed {
		for _, d := range list {
			s.returns.add(d)
		}
		return 0, jobs.NoJob
	}
	// A connection outlives a core whose journal has failed. The version keeps its old IDs from naming new jobs.
	s.lastID = max(s.lastID+1, list[0].version().Seq)
	for _, d := range list {
		d.id = s.lastID
		to.attach(d)
		s.releaseRow(d)
	}
	c.applyDeliveryBudget()
	return s.lastID, r.jobs.job.Receipt
}
