package resp

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

const (
	// pendingCommandBytes is the memory of a pending command: its slot, the core's request and operation, and a
	// short value.
	pendingCommandBytes = 2 << 10
	// argumentCopies is how often the arguments are copied on their way to a server. A large value is shared.
	argumentCopies = 3
)

// commandMemory estimates the memory that the core needs for a command of this size, in bytes. A slot without a
// command has size 0.
func commandMemory(size int32) int {
	if size == 0 {
		return 0
	}
	return pendingCommandBytes + argumentCopies*min(int(size), wire.LargeValue)
}

// countKeys must follow the reservation of a command's slot. Each key of its statements after the first counts as
// another pending command, because it needs as much memory, and takes a place in the core's queues, in which other
// clients wait behind it.
func (c *call) countKeys(statements []step.Statement) {
	keys := 0
	for i := range statements {
		keys += len(statements[i].Keys)
	}
	extra := max(0, keys-1)
	c.replies.at(c.requests.seq).extraKeys = int32(extra)
	c.replies.extraKeys += extra
}

// CommandBytes estimates the memory that the core needs for the pending commands, beyond HeldBytes.
func (s *Session) CommandBytes() int { return s.replies.pendingBytes() }

func (q *replyQueue) pendingBytes() int { return q.commandBytes + q.extraKeys*pendingCommandBytes }

// LimitCommands makes the next command wait while CommandBytes exceeds bytes. 0 means no limit.
func (s *Session) LimitCommands(bytes int) { s.replies.commandLimit = bytes }

// SetPermit decides whether commands on keys may start. One that was admitted needs no permit. Nor does a client that
// has hung up, because only the core can drop its commands.
func (s *Session) SetPermit(has bool) { s.client.lacksPermit = !has && !s.HasHungUp() }

// AwaitsKeys reports whether the next reply is that of a command on keys.
func (s *Session) AwaitsKeys() bool {
	return s.replies.len() > 0 && s.replies.at(s.replies.head).cmd.needsPermit()
}

// AwaitsPermit reports whether the next command waits for SetPermit.
func (s *Session) AwaitsPermit() bool {
	return s.dispatcher.wait == waitPermit && s.client.lacksPermit && !s.client.quitting
}

func (c *commandSpec) needsPermit() bool { return c != nil && (c.keyCommand != nil || c.atomic) }

// maxPendingRequestBytes limits a connection's part of the servers' lanes, in which other clients' commands wait
// behind its values. Two commands of any length may be pending, so that the transfer of one overlaps the other's sync.
const maxPendingRequestBytes = 2 << 20

// extraKeyWeight is how many commands a further key counts as against Limits.MaxPending. A transaction's keys also
// pass through the journal, where other clients' transactions wait behind them.
const extraKeyWeight = 8

// isFull reports whether the pending commands have reached one of their limits.
func (q *replyQueue) isFull(limits *Limits) bool {
	tooMany := q.len()+extraKeyWeight*q.extraKeys >= limits.MaxPending
	tooLong := q.len() > 1 && q.requestBytes >= maxPendingRequestBytes
	return tooMany || tooLong || q.commandLimit > 0 && q.pendingBytes() > q.commandLimit
}
