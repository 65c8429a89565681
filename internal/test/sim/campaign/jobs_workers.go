package campaign

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jobs"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/receipt"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// jobWorker is a connection that pops jobs, with the front end's part. Each reply is one byte of its output.
type jobWorker struct {
	collectionClient
	tracker       receipt.Tracker
	written, read int64 // positions in the output; the replies between them are lost with the connection
	unanswered    int
	held          map[uint64]*heldJobs // by step.Reply.Delivery; nil once the connection has ended
}

// heldJobs is an unconfirmed reply.
type heldJobs struct {
	id                uint64
	jobs              []*oracle.Job
	queue             *jobQueue
	end               int64
	sentAt, repliedAt int64
	byScript          bool
	precedesWrite     bool // the worker has written since
}

func (p *jobPhase) newWorker(rt *sim.Router) *jobWorker {
	return &jobWorker{collectionClient: p.newClient(rt), held: map[uint64]*heldJobs{}}
}

func (w *jobWorker) isServed() bool { return w != nil && !w.hasLostCore() && w.router.Accepts() }

// connectWorker returns worker i, or nil if it has no core that accepts requests.
func (p *jobPhase) connectWorker(i int) *jobWorker {
	if w := p.workers[i]; w != nil && w.hasLostCore() {
		p.closeWorker(i)
	}
	if p.workers[i] == nil && p.collections.connect(0) {
		p.workers[i] = p.newWorker(p.collections.clients[0].router)
	}
	if !p.workers[i].isServed() {
		return nil
	}
	return p.workers[i]
}

func (p *jobPhase) closeWorker(i int) { p.endWorker(i, p.rng.IntN(3) == 0) }

// endWorker ends a connection, in order or with a reset. It does nothing while the core is paused.
func (p *jobPhase) endWorker(i int, isOrderly bool) {
	w := p.workers[i]
	if w == nil || !w.hasLostCore() && !w.isServed() {
		return
	}
	p.tracef("jobs: connection %d ends", w.conn)
	if isOrderly {
		p.judge(w, byClose, func(judge receipt.Judge) { w.tracker.OnOrderlyClose(w.read, judge) })
	}
	for _, reply := range w.held { //lint:order jobs are updated independently
		for _, job := range reply.jobs {
			job.Release()
		}
	}
	w.held, p.workers[i] = nil, nil
	p.tell(w, step.Input{Kind: step.InClientClosed})
}

// tell gives w's core an input that has no reply.
func (p *jobPhase) tell(w *jobWorker, in step.Input) {
	in.Conn = w.conn
	if !w.hasLostCore() {
		p.w.As(w.router, func() { w.router.Step(in) })
	}
}

// verdictCause is the event for which a tracker has given a verdict.
type verdictCause string

const (
	byNextPop    verdictCause = "the next pop"
	byNextScript verdictCause = "the next script"
	byWindow     verdictCause = "the window"
	byClose      verdictCause = "an orderly close"
)

// isConfirmedBy reports whether the design accepts the event as the reply's receipt.
func (h *heldJobs) isConfirmedBy(cause verdictCause) bool {
	switch cause {
	case byNextPop:
		return !h.byScript && (h.queue.receipt != jobs.ByChildRecord || !h.precedesWrite)
	case byNextScript:
		return h.byScript
	case byWindow:
		return h.queue.records == ""
	}
	return h.queue.receipt == jobs.ByClose || h.queue.receipt == jobs.BySignOff && h.precedesWrite
}

// judge passes the verdicts of a call of w's tracker to the core. It does so afterwards, because a step of the core can
// call the tracker.
func (p *jobPhase) judge(w *jobWorker, cause verdictCause, call func(receipt.Judge)) {
	var inputs []step.Input
	call(func(id uint64, v receipt.Verdict) {
		in := step.Input{Kind: step.InReceived, Seq: id}
		if v == receipt.Released {
			in.Kind = step.InReleased
		}
		inputs = append(inputs, in)
	})
	for _, in := range inputs {
		switch h := w.held[in.Seq]; {
		case h == nil: // its record has come in between
		case h.end > w.read:
			p.failf("NOLOSS", "", "a reply is judged before its worker has read it")
		case in.Kind == step.InReleased:
			p.release(w, h, cause)
		case !h.isConfirmedBy(cause):
			p.failf("NOLOSS", "", "%s confirms job %s of %s", cause, h.jobs[0].Name, h.queue.key)
		default:
			p.confirm(w, h)
		}
		delete(w.held, in.Seq)
		p.tell(w, in)
	}
}

func (p *jobPhase) confirm(w *jobWorker, h *heldJobs) {
	p.clock++
	for _, job := range h.jobs {
		p.tracef("jobs: %s is confirmed", job.Name)
		if job.Core == w.incarnation {
			job.ConfirmedAt = p.clock
		}
	}
}

// release records that w has given up a reply, unless it has signed off.
func (p *jobPhase) release(w *jobWorker, h *heldJobs, cause verdictCause) {
	hasSignedOff, mayHaveSignedOff := p.findSignOff(w, h)
	if hasSignedOff {
		p.cover(stateJobSignedOff)
		p.confirm(w, h)
		return
	}
	if cause == byWindow {
		p.cover(stateJobAbandoned)
	}
	for _, job := range h.jobs {
		p.tracef("jobs: %s is given up", job.Name)
		job.MaybeSignedOff = job.MaybeSignedOff || mayHaveSignedOff
		job.GiveUp(w.incarnation)
	}
}

func (p *jobPhase) tickWorkers() {
	const elapsed = 2 * step.TickInterval
	p.advance(elapsed)
	for i, w := range p.workers {
		if !w.isServed() {
			continue
		}
		tick := receipt.Tick{ElapsedMillis: elapsed, WindowMillis: elapsed, Acked: w.read}
		if p.rng.IntN(20) == 0 {
			tick.ElapsedMillis, tick.Silent = receipt.SilenceMillis, true
		}
		var unreachable bool
		p.judge(w, byWindow, func(judge receipt.Judge) { unreachable = w.tracker.OnTick(tick, judge) })
		if unreachable {
			p.closeWorker(i)
		}
	}
}

// pop makes an idle worker read its replies, and then send a blocking pop or a pipeline of others.
func (p *jobPhase) pop(w *jobWorker) {
	if w.unanswered > 0 {
		return
	}
	w.read = w.written
	switch n := p.rng.IntN(10); {
	case n < 3:
		p.fetch(w, pick(p.rng, jobQueues[len(declaredQueues):]...))
	case n < 6:
		p.sendPop(w, p.popInput(asBlocking, strings.Fields(pick(p.rng, blockingJobPops...))...))
	default:
		for range 1 + p.rng.IntN(3) {
			p.sendPop(w, p.drawPop())
		}
	}
}

// The pops from declaredQueues.
var (
	blockingJobPops = []string{
		"brpop cjobs1 cjobs2 0.3", "blpop cjobs1 cjobs2 0.3", "brpop cjobs2 cjobs1 0.3", "blpop cjobs2 cjobs1 0.3",
		"blmpop 0.3 2 cjobs1 cjobs2 left count 2", "blmpop 0.3 2 cjobs2 cjobs1 right",
		"bzpopmin cschedule 0.3", "bzmpop 0.3 1 cschedule max count 2",
	}
	jobPops = []string{
		"lpop cjobs1", "rpop cjobs1 2", "rpop cjobs2", "lpop cjobs2 2", "lmpop 2 cjobs1 cjobs2 right count 2",
		"zpopmin cschedule", "zpopmax cschedule 2", "zmpop 1 cschedule min count 2",
	}
)

func (p *jobPhase) drawPop() step.Input {
	if p.rng.IntN(5) > 0 {
		return p.popInput(asCommand, strings.Fields(pick(p.rng, jobPops...))...)
	}
	const key = "cschedule"
	in := step.Input{Op: step.OpMultiKey, DB: collectionDB}
	in.Statements = []step.Statement{callLua(popScheduled, collectionDB, []string{key}, nil)}
	in.Redeliver = jobSettings.Classify(jobs.Script, []byte(key), false)
	return in
}

// popInput returns the request for a pop, classified as by the front end.
func (p *jobPhase) popInput(form requestForm, argv ...string) step.Input {
	in := p.newInput(form, argv...)
	if in.Op == step.OpCommand {
		in.Redeliver = jobSettings.Classify(argv[0], in.Key, false)
		return in
	}
	statement := &in.Statements[0]
	for i, key := range statement.Keys {
		statement.Args[i].Redeliver = jobSettings.Classify(argv[0], key, false)
		if form != asBlocking {
			in.Redeliver |= statement.Args[i].Redeliver
		}
	}
	return in
}

func (p *jobPhase) sendPop(w *jobWorker, in step.Input) {
	kind, cause := receipt.CommandPop, byNextPop
	if len(in.Statements) > 0 && in.Statements[0].Script != nil {
		kind, cause = receipt.ScriptPop, byNextScript
	}
	p.judge(w, cause, func(judge receipt.Judge) { w.tracker.OnPop(kind, w.read, judge) })
	if !w.isServed() {
		return
	}
	w.unanswered++
	p.clock++
	sentAt := p.clock
	p.send(&w.collectionClient, in, func(rp *step.Reply, body []byte) {
		w.unanswered--
		w.written++
		if w.held != nil && rp.Code != step.ReplyFault {
			p.receive(w, kind, rp, body, sentAt)
		}
	})
}

// receive handles the reply to a pop of a connected worker.
func (p *jobPhase) receive(w *jobWorker, kind receipt.Pops, rp *step.Reply, body []byte, sentAt int64) {
	taken := p.findJobs(&command.Reply{Kind: rp.Code, N: rp.N, Bytes: body})
	if len(taken) == 0 {
		return
	}
	p.take(taken, w.incarnation, sentAt)
	q := p.queueOf[taken[0]]
	if rp.Receipt != q.receipt || (rp.Delivery == 0) != (q == tokenQueue) {
		p.failf("NOLOSS", "", "a pop from %s has the receipt %d and the delivery %d", q.key, rp.Receipt, rp.Delivery)
	}
	if q == tokenQueue {
		p.cover(stateTokenPopped)
		return
	}
	p.out.Replies["jobs delivered"]++
	if q.kind == kv.TypeSortedSet && len(taken) > 1 {
		p.cover(stateJobsShareReply)
	}
	p.clock++
	w.held[rp.Delivery] = &heldJobs{
		id: rp.Delivery, jobs: taken, queue: q, end: w.written, sentAt: sentAt, repliedAt: p.clock,
		byScript: kind == receipt.ScriptPop,
	}
	w.tracker.Add(receipt.Job{ID: rp.Delivery, End: w.written, Receipt: rp.Receipt, TakenBy: kind})
	for _, job := range p.jobs { // the sync of this pop has covered the earlier confirmations
		job.Settled = job.Settled || job.Core == w.incarnation && job.ConfirmedAt != 0 && job.ConfirmedAt < sentAt
	}
}
