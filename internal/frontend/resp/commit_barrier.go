package resp

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
)

// commitBarrier delays the reply of a command that changes users, settings or stored code until the change
// is committed to the journal.
//
// The command itself runs at once. Its reply queues behind a barrier slot, which has no reply of its
// own and which Session.Committed finishes. Unless it is exclusive, later commands go ahead, so the changes of a
// pipeline share a sync.
// A commit covers all earlier changes, so it does not matter which call of AwaitCommit has ended.
type commitBarrier struct {
	host    CommitHost
	client  *clientState
	replies *replyQueue
	tx      *transaction
	pending []uint64 // sequence numbers of the unfinished barrier slots, ascending
	isExec  bool     // the latest barrier belongs to an EXEC, which is exclusive
	bytes   int      // saved since pending was last empty
}

// maxUncommittedBytes is the size of the saved changes at which later commands wait for their commit. A short
// command may save all users.
const maxUncommittedBytes = 1 << 20

// required reports whether the reply of c must wait for a commit.
func (b *commitBarrier) required(c *call) bool {
	cmd := c.cmd
	if b.client.marksRestore(cmd, c.argv) { // otherwise a crash could keep the first keys, and lose the mark
		return b.host.Durable()
	}
	if cmd.exec && b.tx.open && !b.tx.failed {
		return slices.ContainsFunc(b.tx.commands, func(it queuedCommand) bool { return b.commits(it.cmd) })
	}
	return b.commits(cmd) && (cmd.commitsOnly == "" || command.EqualFold(c.argv[2], cmd.commitsOnly))
}

func (b *commitBarrier) commits(cmd *commandSpec) bool {
	return (cmd.commits || cmd.storesCode) && b.host.Durable()
}

// runBehind inserts a barrier slot and then runs the command.
func (b *commitBarrier) runBehind(h *handlers, c *call) {
	seq := b.replies.tail
	b.replies.push().barrier = true
	c.cmd.run(h, c)
	if c.cmd.commits && b.refused(seq+1) { // nothing has changed, so a failed journal must not hide the error
		b.release(seq)
		return
	}
	if !b.isPending() {
		b.bytes = 0
	}
	b.pending = append(b.pending, seq)
	b.isExec = c.cmd.exec
	if !b.isExec { // for EXEC, see commandFinished
		b.bytes += b.host.AwaitCommit(b.client.id)
	}
}

// refused reports whether a command has replied with an error.
func (b *commitBarrier) refused(seq uint64) bool {
	sl := b.replies.at(seq)
	return b.replies.contains(seq) && sl.done && len(sl.buf) > 0 && sl.buf[0] == '-'
}

// commandFinished must be called when a reply was rendered before its turn. The queued commands of a
// transaction run only at that point, so that is when EXEC starts to wait for the commit.
func (b *commitBarrier) commandFinished(cmd *commandSpec, seq uint64) {
	if cmd.exec && b.isPending() && seq == b.pending[0]+1 && b.isExec {
		b.host.AwaitCommit(b.client.id)
	}
}

func (b *commitBarrier) isPending() bool { return len(b.pending) > 0 }

func (b *commitBarrier) isFull() bool { return b.bytes >= maxUncommittedBytes }

// releaseOldest finishes the oldest barrier slot, if there is one.
func (b *commitBarrier) releaseOldest() {
	if b.isPending() {
		b.release(b.pending[0])
		b.pending = b.pending[1:]
	}
}

func (b *commitBarrier) release(seq uint64) {
	b.replies.at(seq).done = true
	b.replies.drainFinished()
}
