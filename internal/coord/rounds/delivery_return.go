package rounds

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// The return of an unconfirmed job is an internal request, which clients see as an ordinary push.
//
//  1. The row is deleted only after the return has settled, and errors are retried. A crash in between repeats
//     the job, where the other order would lose it.
//  2. The return compares the pop's version with the latest flush when it runs. Otherwise a flushed job appears.
//  3. The latest pop returns first, which restores the queue's order. A return that fails may be overtaken.
//  4. The returns of a batch start together, once the journal has answered all reads of their rows. Otherwise they
//     start in the order of the answers, or an outage fails only the first of them.
//  5. A job that is set aside loses its row in the commit of that move, so it is never both dead and queued.

// Limits on the returns in progress. Those of one key share a round, so 2,000 small jobs take about 8 writes.
const (
	maxReturns     = 256
	maxReturnBytes = 16 << 20
)

// returnQueue holds the deliveries that no client can confirm.
type returnQueue struct {
	due     []*delivery
	sorted  bool        // due is in the order of the pops
	failed  []*delivery // they wait until due is empty, so that an unavailable key does not starve the others
	retryAt int64       // in monotonic milliseconds

	batch []*delivery // the next to start, latest pop first
	reads int         // of their rows, which the journal has yet to answer

	running      int // including batch
	runningBytes int64
	bytes        int64 // due, failed and running
}

func (q *returnQueue) add(d *delivery) {
	q.due, q.sorted = append(q.due, d), false
	q.bytes += d.size()
}

// takeLatest moves the latest pop from due to running.
func (q *returnQueue) takeLatest() *delivery {
	if !q.sorted {
		slices.SortFunc(q.due, func(a, b *delivery) int { return bytes.Compare(a.key, b.key) })
		q.sorted = true
	}
	last := len(q.due) - 1
	d := q.due[last]
	q.due = slices.Delete(q.due, last, last+1)
	q.running++
	q.runningBytes += d.size()
	return d
}

func (q *returnQueue) removeRunning(d *delivery) {
	q.running--
	q.runningBytes -= d.size()
}

// ReturnJobs starts the returns that are due, and passes their requests to admit.
func (c *Rounds) ReturnJobs(admit func(*Request)) {
	q := &c.Work.Deliveries.returns
	if c.Work.Deliveries.Counts.Bytes == 0 {
		return
	}
	c.Work.applyDeliveryBudget()
	free := (c.Config.MaxOperations - c.Work.Requests.Load() + 1) / 2
	if len(q.batch) == 0 {
		c.Work.fillReturnBatch(min(free, maxReturns-q.running))
	}
	for ; free > 0 && len(q.batch) > 0 && q.reads == 0; free-- {
		d := q.batch[0]
		q.batch = slices.Delete(q.batch, 0, 1)
		if d.row == nil { // the journal's answer was invalid
			c.Work.postponeReturn(d)
			continue
		}
		admit(c.newReturn(d))
	}
}

// fillReturnBatch takes up to limit of the returns that are due, and requests the rows that are not in memory.
func (c *Work) fillReturnBatch(limit int) {
	q := &c.Deliveries.returns
	if len(q.due) == 0 && c.Time.MonoMillis >= q.retryAt {
		q.due, q.failed, q.sorted = q.failed, nil, false
	}
	for len(q.batch) < limit && len(q.due) > 0 && q.runningBytes < min(maxReturnBytes, c.Config.LargeBytes) {
		d := q.takeLatest()
		if d.row == nil {
			from := peers.ByReturn.Number(int32(len(q.batch)))
			read := step.JournalRead{Token: uint64(from), Key: c.Journal.BytesToJournal(d.key)}
			c.Effects.JournalReads = append(c.Effects.JournalReads, read)
			q.reads++
		}
		q.batch = append(q.batch, d)
	}
}

// HandleDeliveryRow handles the step.InJournalRow of a return.
func (c *Work) HandleDeliveryRow(in *step.Input) {
	q := &c.Deliveries.returns
	d := q.batch[peers.From(in.Token).Number()]
	q.reads--
	switch {
	case !in.Found || !isDeliveryRow(in.Bytes):
		c.Event(step.Event{Kind: step.EventCorruptRow, DB: d.db})
	case in.Shared:
		c.Deliveries.setRow(d, in.Bytes)
	default:
		c.Deliveries.setRow(d, bytes.Clone(in.Bytes))
	}
}

// Returning reports whether jobs await their return.
func (s *Deliveries) Returning() bool { return s.returns.bytes > 0 }

func (c *Rounds) newReturn(d *delivery) *Request {
	in := step.Input{Op: step.OpCommand, Conn: step.AllConns, DB: d.db, Shared: true}
	isFlushed := func() bool { return c.Hints.Flushed(d.db, d.version()) }
	if d.setsAside {
		p := step.Statement{DBs: []kv.DB{d.db, d.db, d.db}}
		p.Cmd, p.Keys, p.Args = d.undo().ParseSetAside(d.expiry(), isFlushed)
		in.Op, in.Statements = step.OpMultiKey, []step.Statement{p}
	} else {
		in.Cmd, in.Key, in.Args = d.undo().Parse(d.expiry(), isFlushed)
	}
	r := c.Work.NewRequest(&in, FromMaintenance)
	r.returned = d
	r.Done = func(_ *command.Reply, k fault.Kind) { c.Work.endReturn(r, k) }
	return r
}

// isVisible reports whether clients notice r's writes.
func (r *Request) isVisible() bool { return r.Origin != FromMaintenance || r.returned != nil }

// endReturn handles the outcome k of a return.
func (c *Work) endReturn(r *Request, k fault.Kind) {
	s, q, d := &c.Deliveries, &c.Deliveries.returns, r.returned
	switch {
	case k == fault.OK && r.Reply.Kind == command.Nil: // the job was flushed, or has expired
	case k == fault.OK && r.Reply.Kind == command.Int:
		s.Counts.Returned += d.elements
	case k == fault.OK && r.Reply.Kind == command.OK:
		s.Counts.SetAside += d.elements
		c.Event(step.Event{Kind: step.EventJobSetAside, DB: d.db, N: d.elements})
	case k == fault.OK && r.Reply.Text == command.ErrWrongType && !d.setsAside: // only the dead key can keep the job
		d.setsAside = true
		c.postponeReturn(d)
		return
	case k == fault.OK && r.Reply.Text == command.ErrWrongType:
		s.Counts.Dropped += d.elements
		c.Event(step.Event{Kind: step.EventJobDropped, DB: r.DB, Partition: r.Partition, N: d.elements})
	default:
		c.postponeReturn(d)
		return
	}
	q.removeRunning(d)
	q.bytes -= d.size()
	c.endDelivery(d)
}

// postponeReturn moves d from running to failed. It releases the row, or an outage would fill the memory with rows.
func (c *Work) postponeReturn(d *delivery) {
	q := &c.Deliveries.returns
	q.removeRunning(d)
	q.failed = append(q.failed, d)
	q.retryAt = c.Time.MonoMillis + retryMillis
	c.Deliveries.releaseRow(d)
}

// abandonDeliveries queues the jobs of the requests that Abandon drops, for a return after an adoption.
func (c *Work) abandonDeliveries() {
	open := c.Commits.open
	c.Requests.Each(func(r *Request) {
		if r.returned != nil {
			c.endReturn(r, fault.NotServing)
		}
		for _, d := range r.listDeliveries() {
			if open != nil && slices.Contains(open.deliveries, d) {
				c.endDelivery(d) // the pop is never written
			} else {
				c.Deliveries.returns.add(d)
			}
		}
	})
	c.returnUnrecorded()
}

// returnUnrecorded queues the jobs whose records are in the open group, which is about to be dropped.
func (c *Work) returnUnrecorded() {
	if c.Commits.open == nil {
		return
	}
	for _, d := range c.Commits.open.ended {
		if !d.setsAside { // that one is retried when its request fails
			c.Deliveries.returns.add(d)
		}
	}
}
