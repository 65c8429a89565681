package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/pages"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// A transaction waits for pages as a round does (collections.go). If its commands exceed the budget of an
// ordinary run, it repeats them as a long run: a coroutine that keeps the locks, and is suspended for pages,
// for checkpoints and after each time slice. Then it commits as usual. So SUNIONSTORE of millions of members
// is atomic, and delays only the clients of its keys.
//
// Rejected: a state machine for each long command, which would not help scripts and transactions.

// runOrdinary runs t's statements without waiting. If valid is false, the results are void: the run was
// aborted, or it lacked the pages in trees.Missing.
func (c *Txns) runOrdinary(t *Txn, trees *tree.Reader) (reply command.Reply, refusal string, valid bool) {
	created := t.CreatedBytes
	completed := tree.Run(func() { reply, refusal = c.runStatements(t, c.request(t), trees) })
	t.Env.Cost += int64(trees.Work())
	if !completed {
		t.CreatedBytes, t.long = created, t.long || t.lender == nil
	}
	return reply, refusal, completed && !trees.Lacks()
}

// rerun discards a void run of t, which holds its first held keys, and repeats it when that is possible.
func (c *Txns) rerun(t *Txn, lead *Op, trees *tree.Reader, held int) {
	t.discardRun(held)
	waits := !t.long && c.Work.loadPages(&lead.pages, trees, func(absent bool, k fault.Kind) {
		if t.long = absent; k != fault.OK {
			c.rounds.fail(lead, k)
			return
		}
		c.runTxn(t)
	})
	if !waits {
		t.long = true
		c.runTxn(t)
	}
}

// takeOver turns the first queued command of a round into a transaction with a long run. The round's
// operation becomes its lock, so the command keeps its place.
func (c *Txns) takeOver(o *Op) {
	r := o.Pending.Pop()
	p := step.Statement{Cmd: r.Cmd, Keys: [][]byte{r.Key}, DBs: []kv.DB{r.DB}, Args: []command.Args{r.Args}}
	t := newTxn(&step.Input{Statements: []step.Statement{p}, Shared: true}, r.Args.Flags&(command.Notify|command.NotifyNew), c.Config.MaxValue)
	r.Txn, t.Left, t.long, t.Keys[0].Op = t, 1, true, o.ID
	c.newLead(r)
	o.Kind, o.Txn, o.KeyIndex, o.pages = KindLocked, t, 0, pageWaits{}
	c.keyReady(o)
}

// runLong runs t's statements as a long run, and then concludes the transaction.
func (c *Txns) runLong(t *Txn, lead *Op) {
	t.long, lead.pages = false, pageWaits{}
	held, created, flushes := len(t.Keys), t.CreatedBytes, c.Work.flushCount
	had := make([]tree.ID, held)
	for i := range had {
		had[i] = t.Keys[i].Record.Tree()
	}
	keyOf := func(id tree.ID) pages.Key { return t.Keys[max(0, slices.Index(had, id))].name() }
	var reply command.Reply
	var refusal string
	trees := &tree.Reader{Cache: c.Work.Pages.Cache}
	c.Work.Pages.RunLong(trees, keyOf, func(run *pages.LongRun) {
		if reply, refusal = c.runStatements(t, c.request(t), trees); refusal == "" && len(t.Keys) == held {
			t.moveAnchors(run, had)
		}
	}, func(run *pages.LongRun) {
		t.CreatedBytes = created
		switch {
		case run.Fault != fault.OK:
			t.discardRun(held)
			c.rounds.fail(lead, run.Fault)
		case run.Refusal != "":
			t.discardRun(held)
			c.conclude(t, lead, held, reply, run.Refusal)
		case c.outdated(t, flushes, &reply):
			t.discardRun(held)
			c.runTxn(t)
		default:
			c.conclude(t, lead, held, reply, refusal)
		}
	})
}

// outdated reports whether something that locks do not prevent has happened during t's long run: one of its
// databases was flushed, or a key that its client watches was written. flushes is Work.flushCount at its
// start.
func (c *Txns) outdated(t *Txn, flushes uint64, reply *command.Reply) bool {
	if t.Watched && reply.Kind != command.Nil && c.watchBroken(t) {
		return true
	}
	return c.Work.flushCount != flushes && slices.ContainsFunc(t.Keys, func(h LockedKey) bool { return c.Work.flushedAt[h.DB] > flushes })
}

// moveAnchors rewrites the anchor of each tree that is now in another key than its anchor may name. had is
// the tree of each key before the run.
func (t *Txn) moveAnchors(run *pages.LongRun, had []tree.ID) {
	for i := range t.Keys {
		id := t.Keys[i].Record.Tree()
		if id == 0 || id == had[i] {
			continue
		}
		if from := slices.Index(had, id); from >= 0 {
			run.MoveAnchor(id, t.Keys[from].name(), t.Keys[i].name())
		} else if i > 0 && run.Anchored(id) {
			run.MoveAnchor(id, t.Keys[i].name())
		}
	}
}

func (h *LockedKey) name() pages.Key { return pages.Key{DB: h.DB, Name: h.Key} }

// holdsTree reports whether one of t's records has the tree.
func (t *Txn) holdsTree(id tree.ID) bool {
	for i := range t.Keys {
		if t.Keys[i].Record.Tree() == id {
			return true
		}
	}
	return false
}

// OnFlush is called when a database is flushed.
func (c *Work) OnFlush(db kv.DB) {
	if c.flushedAt == nil {
		c.flushedAt = map[kv.DB]uint64{}
	}
	c.flushCount++
	c.flushedAt[db] = c.flushCount
	c.Watches.Flush(db)
	c.Waiters.readers.wakeWhere(func(l *readerList) bool { return l.key.db == db })
	c.Pages.OnFlush()
}
