package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// A blocking command, such as BRPOP, waits in the core. No later command starts until it has ended, or
// the core reports that it will not block (turns.go). Input that arrives meanwhile is buffered, so that its end
// is noticed: the core must not pop an element for a client that is gone.

// waitState is the state of a session's blocking command.
type waitState uint8

const (
	notWaiting waitState = iota
	waiting
	cancelling // the core was told to end the wait
)

// MayBlock reports whether the latest command is a blocking one that has no result yet.
func (s *Session) MayBlock() bool { return s.client.wait != notWaiting }

// Blocked reports whether such a command is the only pending one.
func (s *Session) Blocked() bool { return s.MayBlock() && s.replies.head == s.requests.seq }

// mustCancelWait reports whether a blocking command waits although the session is ending.
func (s *Session) mustCancelWait() bool {
	return s.client.wait == waiting && s.Blocked() && (s.HasHungUp() || s.client.quitting)
}

// cancelWait tells the core to end the wait.
func (s *Session) cancelWait() {
	s.client.wait = cancelling
	s.requests.batch = append(s.requests.batch, step.Input{Kind: step.InCancelWait, Conn: s.client.id})
}

// endWait handles the core's response to the blocking command in sl. A cancelled command has no reply, and
// the commands behind it never run.
func (s *Session) endWait(sl *slot, r *step.Reply) {
	s.client.wait = notWaiting
	s.client.Blocking, s.client.kept.blocking = nil, 0
	if r.Waited {
		sl.start = s.stats.host.Micros() // the wait is not latency
	}
	if r.Code == step.ReplyFault && r.Fault == fault.RoleChanged { // as Redis does, so that the client reconnects
		s.client.quitting, s.parked = true, false
	}
	if r.Code == step.ReplyCancelled {
		r.Code, sl.suppress, s.client.quitting, s.parked = command.NilArray, true, true, false
	}
}

// unblock implements CLIENT UNBLOCK.
func (h *clientHandler) unblock(c *call) {
	if len(c.argv) > 4 {
		c.fail(usageText("CLIENT", c.argv))
		return
	}
	withError := len(c.argv) == 4 && command.EqualFold(c.argv[3], "error")
	id, ok := command.ParseInt(c.argv[2])
	switch {
	case len(c.argv) == 4 && !withError && !command.EqualFold(c.argv[3], "timeout"):
		c.fail("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
	case !ok:
		c.fail(command.ErrNotInteger)
	default:
		in := c.submit(step.OpUnblock, nil)
		in.N, in.M = id, command.BoolToInt(withError)
	}
}
