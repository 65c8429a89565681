package resp

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/frontend/receipt"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// JobQueues has the patterns of the keys whose pops are redelivered.
type JobQueues struct {
	Patterns []string
	OnClose  []string // see receipt.Job.ReturnsOnClose
}

// jobState is a session's part in redelivery. The owner of the socket judges receipt: see package receipt.
type jobState struct {
	queues   JobQueues    // valid while CheckJobs is set
	replies  []pendingJob // not taken yet
	popsEnd  uint64       // 1 + the sequence number of the latest pop from a job queue
	confirms bool         // see TakeConfirmation
	wrote    bool         // see TakeWrite
	refused  bool         // the store has refused a command since the last pop that confirmed
	held     bool         // see HoldPops
	quits    bool         // see QuitAtHeldPop
	move     moveState
}

// moveState follows a job that a script has taken. Sidekiq's scheduler pushes it with its next command, and drops
// it if the store refuses that, as at maxmemory. Jobs from lists are exempt: workers must drain a full store.
type moveState uint8

const (
	notMoving  moveState = iota
	moving               // until the next pop
	mustReturn           // the store has refused a command, or the session has dropped one
)

// notePop handles a command that may take a job. A script may as well be the worker's record of a job from a list,
// so it confirms only after a job that a script took.
func (j *jobState) notePop(isScript bool) {
	if !isScript || j.move == moving {
		j.confirms, j.refused = true, false
	}
	j.move = notMoving
}

// noteError handles the prefix of an error reply. An error in the command itself would recur for ever, so only
// the store's refusals count.
func (j *jobState) noteError(prefix []byte) {
	if j.popsEnd == 0 || !isRefusal(prefix) {
		return
	}
	j.refused = true
	if j.move == moving {
		j.move = mustReturn
	}
}

func isRefusal(prefix []byte) bool {
	for k := range fault.Kind(fault.NumKinds) {
		if k.Prefix() == string(prefix) {
			return k.Prefix() != "ERR"
		}
	}
	return false
}

// MustReturnJobs reports whether the store has refused a command since a script took a job, or the session has
// dropped a command of any worker. If a job is unconfirmed, the caller must end the connection, which returns it.
func (s *Session) MustReturnJobs() bool { return s.client.jobs.move == mustReturn }

// AwaitsMove reports whether a script has taken a job, and the store has yet to answer a later command.
func (s *Session) AwaitsMove() bool {
	d := &s.dispatcher
	pending := s.replies.len() > 0 && !s.Blocked() || d.wait == waitPause || d.wait == waitHold || d.awaitsMemory()
	return s.client.jobs.move == moving && pending
}

type pendingJob struct {
	receipt.Job
	seq uint64 // of its command
}

func matchesAny(patterns []string, keys ...[]byte) bool {
	for _, pattern := range patterns {
		for _, key := range keys {
			if match, _ := spec.Match([]byte(pattern), key); match {
				return true
			}
		}
	}
	return false
}

// poppedKeys returns the keys of a pop, or of a script with one key, which the core may find to be a pop.
func (c *call) poppedKeys() [][]byte {
	switch {
	case c.cmd.script && len(c.argv) > 3 && string(c.argv[2]) == "1" && !strings.HasSuffix(c.cmd.name, "_ro"):
		return c.argv[3:4]
	case c.cmd.keyCommand != nil && c.cmd.keyCommand.UndoneBy() != "":
		return c.argv[1 : c.cmd.LastKey(len(c.argv))+1]
	}
	return nil
}

// expectJob records a pop from a job queue that has just reserved its slot, and reports whether the core must
// keep the job. A client that suppresses the reply has asked to discard the job.
func (c *call) expectJob() bool {
	sl := c.replies.at(c.requests.seq)
	sl.returnsOnClose = matchesAny(c.client.jobs.queues.OnClose, c.poppedKeys()...)
	c.client.jobs.popsEnd = c.requests.seq + 1
	return !sl.suppress
}

// HasJobs reports whether TakeJobs has any job to take, now or once earlier replies are complete.
func (s *Session) HasJobs() bool { return len(s.client.jobs.replies) > 0 }

// TakeJobs moves the jobs whose replies have been in Out to a tracker. end is the position after that output.
func (s *Session) TakeJobs(to *receipt.Tracker, end int64) {
	inOutput := func(j pendingJob) bool { return j.seq < s.replies.head }
	for _, j := range s.client.jobs.replies {
		if inOutput(j) {
			j.End = end
			to.Add(j.Job)
		}
	}
	s.client.jobs.replies = slices.DeleteFunc(s.client.jobs.replies, inOutput)
}

// TakeConfirmation reports whether a pop from a job queue or a QUIT was parsed since the last call.
func (s *Session) TakeConfirmation() bool {
	confirms := s.client.jobs.confirms
	s.client.jobs.confirms = false
	return confirms
}

// TakeWrite reports whether a write, a script or a transaction with a write has started since the last call.
func (s *Session) TakeWrite() bool {
	wrote := s.client.jobs.wrote
	s.client.jobs.wrote = false
	return wrote
}

// IsServedSincePop reports whether the store has answered every command since the last pop, and has refused none.
// Otherwise a worker may have dropped its job, and its last write may only record its own exit.
func (s *Session) IsServedSincePop() bool {
	return !s.client.jobs.refused && s.replies.len() == 0 && !s.dispatcher.awaitsMemory()
}

// HasBufferedCommands reports whether earlier input still waits to be executed.
func (s *Session) HasBufferedCommands() bool { return s.parked }

// HoldPops precedes a planned stop. The next pop from a job queue never runs, nor does any command behind it.
func (s *Session) HoldPops() { s.client.jobs.held = true }

// holdsPop reports whether such a pop has arrived.
func (s *Session) holdsPop() bool { return s.dispatcher.wait == waitStop }

// QuitAtHeldPop ends the session once it holds a pop, now or later.
func (s *Session) QuitAtHeldPop() {
	s.client.jobs.quits = true
	if s.holdsPop() {
		s.Quit()
	}
}

// HasPopped reports whether the client has ever run a pop from a job queue.
func (s *Session) HasPopped() bool { return s.client.jobs.popsEnd > 0 }

// AwaitsPop reports whether a non-blocking pop from a job queue is pending.
func (s *Session) AwaitsPop() bool { return s.client.jobs.popsEnd > s.replies.head && !s.Blocked() }
