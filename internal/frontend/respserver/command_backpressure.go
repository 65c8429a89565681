package respserver

import "sync/atomic"

const (
	// exemptCommandBytes is what the pending commands of a connection may use, within its allowance: about 32 short ones.
	exemptCommandBytes = 64 << 10
	// minCommandBudget lets one connection keep the servers busy, however small the other budgets are.
	minCommandBudget = 4 << 20
	// maxCommandBudget keeps all pipelines within half of one server's lane. A full lane refuses reads, so they would
	// fail during a stall instead of waiting.
	maxCommandBudget = 64 << 20
)

// commandBudget limits the memory that the core needs for pending commands, over all connections. A command of
// twenty bytes takes a hundred times that, so requestBudget, which counts received bytes, does not bound it.
//
// A connection may add half of the unused budget to its pipeline. Beyond that it waits for its own replies, and
// never for another client. permitQueue limits the number of such pipelines.
type commandBudget struct {
	configured  int64
	limit, used atomic.Int64
}

func (b *commandBudget) init(requestBytes int64) {
	b.configured = min(max(requestBytes, minCommandBudget), maxCommandBudget)
	b.limit.Store(b.configured)
}

// chargeCommandsLocked sets the connection's charge for pending commands that use this many bytes.
func (c *Conn) chargeCommandsLocked(bytes int) {
	chargeExcess(&c.server.commands.used, &c.mu.commandCharge, bytes-c.server.memory.capExemption(exemptCommandBytes))
}

// chargeExcess sets a connection's charge to its bytes beyond an exemption, if it has any, and updates the total.
func chargeExcess(total *atomic.Int64, charge *int64, excess int) {
	if now := int64(max(0, excess)); now != *charge {
		total.Add(now - *charge)
		*charge = now
	}
}

// limitCommandsLocked sets how many commands the session may have pending.
func (c *Conn) limitCommandsLocked() {
	b := &c.server.commands
	unused := max(0, b.limit.Load()-b.used.Load())
	c.mu.session.LimitCommands(c.server.memory.capExemption(exemptCommandBytes) + int(c.mu.commandCharge+unused/2))
}
