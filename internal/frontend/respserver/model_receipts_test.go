//go:build linux && !portable

package respserver

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/receipt"
)

// modelDelivery is a job that awaits its receipt.
type modelDelivery struct {
	end         int64 // position after its reply
	isPipelined bool  // the router had read all of the client's input before the job was popped
	confirmed   bool
}

func (m *model) redelivers() bool { return m.seed%13 < 7 }

// deliverJob returns the step.Reply.Delivery of a client's next job.
func (m *model) deliverJob(id step.ConnID) uint64 {
	if !m.redelivers() {
		return 0
	}
	k := m.clients[id-1]
	var d modelDelivery
	var pops, requested int
	for _, cmd := range k.script {
		requested += len(cmd.request)
		if pops <= len(k.jobs) {
			d.end += int64(len(cmd.reply))
		}
		if cmd.blocks {
			pops++
		}
	}
	d.isPipelined = k.conn.received.Load() >= int64(requested)
	k.jobs = append(k.jobs, d)
	return uint64(len(k.jobs))
}

// checkConfirmation requires that a job has left the router before it is confirmed.
func (m *model) checkConfirmation(in *step.Input, byCommand bool) {
	k := m.clients[in.Conn-1]
	d := &k.jobs[in.Seq-1]
	if d.confirmed || k.conn.out.Written() < d.end || byCommand && d.isPipelined {
		m.fail(k, "job %+v is confirmed after %d bytes of output", *d, k.conn.out.Written())
	}
	d.confirmed = true
}

// tickReceipts lets a whole window pass, and reports whether any connection had a job.
func (m *model) tickReceipts() (hadJobs bool) {
	var confirmations []step.Input
	for _, k := range m.clients {
		if k.conn.mu.jobs.Len() > 0 && !k.detached {
			hadJobs = true
			k.conn.tickReceipt(receipt.Tick{ElapsedMillis: maxTickMillis, WindowMillis: maxTickMillis}, nil, &confirmations)
		}
	}
	for i := range confirmations {
		m.checkConfirmation(&confirmations[i], false)
	}
	return hadJobs
}
