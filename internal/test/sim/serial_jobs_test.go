package sim

import (
	"regexp"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// serialJobQueue is the key whose pops are redelivered. The model has no redelivery, so the calls on this key
// are left out of the serial order, and checkJobs accounts for each job instead.
const serialJobQueue = "jobs"

var jobNames = regexp.MustCompile(`job\d+`)

// serialJobs is what a trial knows about its jobs.
type serialJobs struct {
	unconfirmed []serialDelivery
	confirmed   []string      // the names of jobs
	pauses      []serialPause // in force
}

// serialDelivery is a reply with jobs.
type serialDelivery struct {
	call *serialCall
	id   uint64 // step.Reply.Delivery
}

// serialPause is a step.InPauseJobs.
type serialPause struct {
	conn step.ConnID
	at   serialMoment
}

func (m *serialMix) hasJobs() bool { return strings.Contains(m.setup, serialJobQueue) }

func (c *serialCall) usesJobs() bool { return strings.Contains(c.line, " "+serialJobQueue) }

// recordDelivery records the jobs of a successful reply.
func (w *serialTrial) recordDelivery(c *serialCall, r *step.Reply) {
	if r.Delivery == 0 {
		return
	}
	for _, p := range w.jobs.pauses {
		applies := p.conn == r.Conn || p.conn == step.AllConns
		if applies && p.at.event < c.sent.event && c.in.Op == step.OpBlocking && !w.restarted {
			w.t.Fatalf("call %d has taken a job during a pause", r.Tag)
		}
	}
	w.jobs.unconfirmed = append(w.jobs.unconfirmed, serialDelivery{c, r.Delivery})
}

// confirmJob confirms the receipt of a reply, at any position among those of its client.
func (w *serialTrial) confirmJob() {
	jobs := &w.jobs
	jobs.unconfirmed = slices.DeleteFunc(jobs.unconfirmed, func(d serialDelivery) bool { return d.call.client.closed })
	if len(jobs.unconfirmed) == 0 {
		return
	}
	i := w.rng.IntN(len(jobs.unconfirmed))
	d := jobs.unconfirmed[i]
	jobs.unconfirmed = slices.Delete(jobs.unconfirmed, i, i+1)
	jobs.confirmed = append(jobs.confirmed, jobNames.FindAllString(d.call.answer, -1)...)
	w.note("the reply to call %d is received", d.call.in.Tag)
	w.Router.Step(step.Input{Kind: step.InReceived, Conn: d.call.in.Conn, Seq: d.id})
}

// confirmSomeJobs leaves the other jobs to be returned when their clients disconnect.
func (w *serialTrial) confirmSomeJobs() {
	for range w.rng.IntN(len(w.jobs.unconfirmed) + 1) {
		w.confirmJob()
	}
}

// togglePause pauses or resumes the blocking pops of the latest client, or of all clients.
func (w *serialTrial) togglePause() {
	client := w.clients[len(w.clients)-1]
	conn := drawOne(w.rng, client.conn, step.AllConns)
	if client.closed {
		conn = step.AllConns
	}
	i := slices.IndexFunc(w.jobs.pauses, func(p serialPause) bool { return p.conn == conn })
	if i >= 0 {
		w.endPause(i)
		return
	}
	w.jobs.pauses = append(w.jobs.pauses, serialPause{conn, w.note("the jobs of client %d pause", int64(conn))})
	w.Router.Step(step.Input{Kind: step.InPauseJobs, Conn: conn})
}

func (w *serialTrial) endPause(i int) {
	conn := w.jobs.pauses[i].conn
	w.jobs.pauses = slices.Delete(w.jobs.pauses, i, i+1)
	w.note("the jobs of client %d resume", int64(conn))
	if !slices.ContainsFunc(w.clients, func(c *serialClient) bool { return c.conn == conn && c.closed }) {
		w.Router.Step(step.Input{Kind: step.InResumeJobs, Conn: conn})
	}
}

func (w *serialTrial) resumeJobs() {
	for len(w.jobs.pauses) > 0 {
		w.endPause(0)
	}
}

// checkJobs empties the queue, after all clients have disconnected. Each job that was pushed must be
// confirmed or in the queue. Only a fault may repeat one.
func (w *serialTrial) checkJobs() {
	if !w.mix.hasJobs() {
		return
	}
	w.runClient("lrange jobs 0 -1 ; del jobs")
	found := map[string]int{}
	for _, job := range slices.Concat(w.jobs.confirmed, jobNames.FindAllString(w.calls[len(w.calls)-1].answer, -1)) {
		found[job]++
	}
	for _, c := range w.calls {
		for _, job := range jobNames.FindAllString(c.line, -1) {
			lost := c.outcome == callExecuted && found[job] == 0
			repeated := found[job] > 1 && !w.faulty
			if lost || repeated || c.outcome == callRefused && found[job] > 0 {
				w.t.Fatalf("%s of call %d is confirmed or queued %d times", job, c.in.Tag, found[job])
			}
		}
	}
}
