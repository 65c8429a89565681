package resp

import "slices"

// With three routers, a command that changes users or settings is answered only when the change is
// committed to the replicated log. The command itself runs at once. Its reply waits behind a barrier: a slot
// that has no reply of its own and ends with Committed. Later commands wait too, so a session has at most one
// barrier.

// needsBarrier reports whether the reply of the command has to wait for a commit.
func (s *Session) needsBarrier(c *commandSpec) bool {
	if c.name == "exec" && s.multi.open && !s.multi.failed {
		return slices.ContainsFunc(s.multi.items, func(it item) bool { return it.cmd.commits }) && s.host.Replicated()
	}
	return c.commits && s.host.Replicated()
}

// runBehindBarrier executes a command and holds its reply back.
func (s *Session) runBehindBarrier(c *commandSpec) {
	s.barrier = s.replies.tail
	s.replies.push().join = joinBarrier
	c.run(s, c, s.argv)
	s.wait = waitDrained
	if c.commits { // the commands of a transaction run when the core has answered: see Complete
		s.host.AwaitCommit(s.id)
	}
}

// barrierPending reports whether the session has a barrier that has not ended.
func (s *Session) barrierPending() bool {
	return s.barrier >= s.replies.head && s.barrier < s.replies.tail && s.replies.at(s.barrier).join == joinBarrier &&
		!s.replies.at(s.barrier).done
}

// Committed releases the reply that waits for Host.AwaitCommit.
func (s *Session) Committed() {
	if s.barrierPending() {
		s.replies.at(s.barrier).done = true
		s.sendFinished()
	}
}
