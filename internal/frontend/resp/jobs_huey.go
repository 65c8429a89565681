package resp

import (
	"cmp"

	"github.com/distributedstorage/ds/internal/command/jobs"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/receipt"
)

// hueyState follows the commands of Huey. Its threads share their connections, so the command after a pop may be that
// of another thread, and a thread may continue on any connection. Huey pipelines only transactions.
type hueyState struct {
	hasPopped bool      // the latest pop was Huey's
	unnamed   jobs.Name // stands for the latest task, if it shows no ID and is neither started nor dropped
	checked   jobs.Name // the task of the latest check, until a further command shows that the worker has read its reply
	isPushing bool      // the latest command is a push, or ends a transaction with one
	events    HueyEvents
}

// HueyEvents is what the commands of a client show about the tasks of Huey, whichever connection has popped them.
type HueyEvents struct {
	Started jobs.Name // the worker has read the reply to this task's check
	Dropped jobs.Name // the store has refused this task's check
	Pushes  receipt.Pushes
}

// beginCommand precedes the prechecks of each known command. A command that must wait comes here again.
func (h *hueyState) beginCommand(c *call, inTransaction bool) {
	isOfHuey := jobs.IsOfHuey(c.argv)
	h.isPushing = isOfHuey && jobs.IsTaskPush(c.cmd.name, c.argv) || inTransaction && h.isPushing
	switch {
	case isOfHuey && jobs.IsTaskCheck(c.cmd.name, c.argv):
		h.checked = cmp.Or(h.unnamed, jobs.FindTask(c.argv[1:]...), h.checked)
	case h.checked == 0:
	case inTransaction || c.cmd.name == "multi": // Huey 2 checks in two transactions
	default:
		h.events.Started, h.checked, h.unnamed = h.checked, 0, 0
	}
}

// noteWrite handles the start of a write.
func (h *hueyState) noteWrite() {
	if h.isPushing {
		h.events.Pushes.Started++
	}
}

func (h *hueyState) noteRefusal() {
	if h.checked != 0 {
		h.events.Dropped, h.checked, h.unnamed = h.checked, 0, 0
	}
	if h.isPushing {
		h.events.Pushes.Refused++
	}
}

// describeJob completes the job of a reply to Huey.
func (h *hueyState) describeJob(job *receipt.Job, r *step.Reply, body []byte) {
	if job.TakenBy == receipt.ScriptPop {
		job.Tasks = uint64(r.N)
		return
	}
	job.TakenBy, job.Task, h.unnamed = receipt.PooledPop, jobs.FindTask(body), 0
	if job.Task == 0 { // the task shows no ID, so the connection's next check counts as its own
		job.Task = jobs.Name(job.ID)
		h.unnamed = job.Task
	}
}

// TakeHueyEvents returns the events since the last call.
func (s *Session) TakeHueyEvents() HueyEvents {
	events := s.client.jobs.huey.events
	s.client.jobs.huey.events = HueyEvents{}
	return events
}
