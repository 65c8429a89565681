package respserver

import (
	"slices"
	"sync"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// exemptBytes is how much memory any connection may hold, regardless of the budgets. For requests, its allowance
// may lower that.
const exemptBytes = 16 << 10

// requestBudget applies backpressure to requests. It limits the bytes received and not yet replied to, over
// all connections. While the budget is exhausted, a connection that holds more than exemptBytes is read only
// during a turn. A turn completes one command: a connection that awaits replies waits for those instead, or one
// pipeline could take any amount of memory. The rest of the command first arrives in the spool (input_spool.go), and an
// open transaction moves there (transaction_spool.go), so that no turn waits for a client. A turn has two forms:
//
//   - Commands that have arrived get grants, which add up to half of the configured limit.
//   - One connection at a time has the overdraft, in the order of arrival. It serves a command of any size, and also
//     input that can't arrive first: while the spool is full, or before a login.
type requestBudget struct {
	configured int64
	mu         struct {
		sync.Mutex
		limit     int64 // the part of configured that other budgets leave
		used      int64
		granted   int64
		spooling  int64           // the sum of requestUsage.spooling
		waiting   accountQueue    // are not read
		overdraft *requestAccount // nil if it is free
		next      accountQueue    // wait for the overdraft
	}
}

// requestAccount is a connection's state in the requestBudget, whose lock guards it.
type requestAccount struct {
	wake  func() // makes the connection ask again; it must not block
	usage requestUsage
	input nextInput // for which it has last asked

	waits, awaitsOverdraft bool // it is in waiting; it is in next

	turnCommand uint64 // usage.commands at the start of its latest turn
	granted     int64  // bytes
}

// requestUsage describes the requests that a connection holds. Up to exemptBytes, only spooling is set, unless an
// EXEC asks for more.
type requestUsage struct {
	bytes    int64
	commands uint64 // that the connection has received completely
	busy     bool   // such commands await their replies, or fill a large transaction
	spooling int64  // further bytes, on their way to the spool
}

// nextInput describes the input for which a connection needs memory.
type nextInput struct {
	awaitsRouter bool  // replies or the spool will free the connection's memory
	arrived      int64 // bytes in the spool that complete its command; 0 if they don't
	isExec       bool  // the command is an EXEC or has many keys, and arrived is the memory that its statements take at once
	spools       bool  // the spool can take the rest
	isStuck      bool  // it should, but is full or frozen
}

// accountQueue is a FIFO queue.
type accountQueue []*requestAccount

func (q *accountQueue) remove(a *requestAccount) {
	if i := slices.Index(*q, a); i >= 0 {
		*q = slices.Delete(*q, i, i+1)
	}
}

func (b *requestBudget) init(limit int64) { b.configured, b.mu.limit = limit, limit }

// share fits the limit to the bytes that are free of the router's total. It need not wake any connection: a
// waiting one is woken by its own replies, or by the end of another's turn.
func (b *requestBudget) share(free int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.limit = step.ShareOf(b.configured, b.mu.used, free)
}

// charge records what a connection holds now, and wakes the connections that may proceed because of that.
func (b *requestBudget) charge(a *requestAccount, now requestUsage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := a.usage
	a.usage = now
	b.mu.used += now.bytes - before.bytes
	b.mu.spooling += now.spooling - before.spooling
	if now.bytes == 0 || now.commands != before.commands { // it has waited for an earlier command, if at all
		b.stopWaitingLocked(a)
	}
	answered := now.commands != a.turnCommand && !now.busy // the rest is the start of its next command
	if b.hasTurnLocked(a) && (answered || now.bytes <= before.bytes/4) {
		b.endTurnLocked(a)
	}
	exhausted := !b.hasRoomLocked(0) && b.mu.overdraft != nil
	if now.bytes < before.bytes && !exhausted {
		b.wakeWaitingLocked()
	}
}

func (b *requestBudget) hasTurnLocked(a *requestAccount) bool {
	return b.mu.overdraft == a || a.granted > 0
}

func (b *requestBudget) hasTurn(a *requestAccount) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hasTurnLocked(a)
}

// needsNoTurn reports whether a connection has no turn, and may read without one.
func (b *requestBudget) needsNoTurn(a *requestAccount) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.hasTurnLocked(a) && b.hasRoomLocked(a.usage.bytes)
}

// yield ends a connection's turn, or its wait for one.
func (b *requestBudget) yield(a *requestAccount) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopWaitingLocked(a)
	b.endTurnLocked(a)
}

// mayRead reports whether a connection's session may get more input. If not, the budget wakes it later, unless it is to
// spool that input.
func (b *requestBudget) mayRead(a *requestAccount, next nextInput) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !next.awaitsRouter {
		a.input = next
		b.updateGrantLocked(a, next)
	}
	var atOnce int64
	if next.isExec {
		atOnce = next.arrived
	}
	switch {
	case b.hasRoomLocked(max(a.usage.bytes, atOnce)): // its buffer may double
		b.stopWaitingLocked(a)
		if next.awaitsRouter { // its pipeline may never drain
			b.endTurnLocked(a)
		}
		return true
	case next.awaitsRouter:
	case b.mu.overdraft == a, a.granted > 0 && a.usage.bytes+atOnce <= maxGrantFactor*a.granted:
		b.stopWaitingLocked(a)
		return true
	case next.spools:
		b.stopWaitingLocked(a)
		return false
	case b.mu.overdraft == nil:
		b.lendOverdraftLocked(a)
		return true
	case !a.awaitsOverdraft:
		b.mu.next, a.awaitsOverdraft = append(b.mu.next, a), true
	}
	if !a.waits {
		b.mu.waiting, a.waits = append(b.mu.waiting, a), true
	}
	return false
}

// maxGrantFactor is how many times its grant a connection may hold: a buffer doubles, and a transaction copies from it.
const maxGrantFactor = 3

// updateGrantLocked gives a grant to a connection whose command has arrived, and takes it from any other, unless
// the spool has left its transaction in memory. A grant leaves as much free as it takes, up to an eighth, so a short
// command need not wait for long ones. The limit of the grants is fixed, because a lower one would take that
// headroom first.
func (b *requestBudget) updateGrantLocked(a *requestAccount, next nextInput) {
	claim, limit := a.usage.bytes+next.arrived, b.configured/2
	fits := b.mu.granted-a.granted+claim+min(claim, limit/8) <= limit
	outgrowsGrant := next.isExec && b.mu.overdraft != a && claim > a.granted
	switch {
	case next.arrived == 0 && next.isStuck:
	case next.arrived == 0:
		b.returnGrantLocked(a)
	case fits && (!b.hasTurnLocked(a) || outgrowsGrant):
		b.mu.granted += claim - a.granted
		a.granted, a.turnCommand = claim, a.usage.commands
	}
}

func (b *requestBudget) returnGrantLocked(a *requestAccount) {
	if a.granted > 0 {
		b.mu.granted -= a.granted
		a.granted = 0
		b.wakeWaitingLocked()
	}
}

// spoolingShare is the fraction of the budget for input on its way to the spool, and of that for one connection.
const spoolingShare = 8

// hasRoomLocked reports whether that many more bytes fit without a turn.
func (b *requestBudget) hasRoomLocked(bytes int64) bool {
	return b.mu.used+bytes <= b.mu.limit-b.mu.limit/spoolingShare
}

// mayHoldForSpool reports whether a connection may add to that many bytes that the spool has yet to write. It
// always may up to exempt bytes.
func (b *requestBudget) mayHoldForSpool(bytes, exempt int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	limit := b.configured / spoolingShare
	return bytes <= exempt || bytes < limit/spoolingShare && b.mu.spooling < limit
}

func (b *requestBudget) lendOverdraftLocked(a *requestAccount) {
	b.stopWaitingLocked(a)
	b.mu.overdraft, a.turnCommand = a, a.usage.commands
}

// endTurnLocked passes on the overdraft and the grant that the connection has.
func (b *requestBudget) endTurnLocked(a *requestAccount) {
	b.returnGrantLocked(a)
	if b.mu.overdraft != a {
		return
	}
	b.mu.overdraft = nil
	if len(b.mu.next) > 0 {
		b.lendOverdraftLocked(b.mu.next[0])
		b.mu.overdraft.wake()
	}
}

// stopWaitingLocked takes the connection out of all queues.
func (b *requestBudget) stopWaitingLocked(a *requestAccount) {
	if a.waits {
		b.mu.waiting.remove(a)
	}
	if a.awaitsOverdraft {
		b.mu.next.remove(a)
	}
	a.waits, a.awaitsOverdraft = false, false
}

// wakeWaitingLocked lets the waiting connections ask again. They keep their places in the queue for the overdraft.
func (b *requestBudget) wakeWaitingLocked() {
	for _, a := range b.mu.waiting {
		a.waits = false
		a.wake()
	}
	b.mu.waiting = nil
}

// findObstacle returns the holder of the overdraft if another connection waits for it, and otherwise nil. isUrgent
// means that one waits only because the spool does not work.
func (b *requestBudget) findObstacle() (holder *requestAccount, isUrgent bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.mu.next) == 0 {
		return nil, false
	}
	return b.mu.overdraft, slices.ContainsFunc(b.mu.next, func(a *requestAccount) bool { return a.input.isStuck })
}

// underHalf reports whether less than half of the budget would be used with that many more bytes.
func (b *requestBudget) underHalf(bytes int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.used+bytes < b.configured/2
}

func (b *requestBudget) used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.used + b.mu.spooling
}

// chargeRequestsLocked sets the connection's charge to the request budget.
func (c *Conn) chargeRequestsLocked() {
	var now requestUsage
	s, queued := c.mu.session, c.countTransactionBytesLocked()
	held := s.HeldBytes() - s.TransactionBytes() + queued
	isCharged := held > c.server.memory.capExemption(exemptBytes) || s.CountBytesToAdmit() > 0 // less is not worth the budget's lock
	if isCharged && !c.mu.detached {
		now = requestUsage{bytes: int64(held), commands: s.CommandsReceived()}
		now.busy = s.CommandBytes() > 0 || queued > 0
	}
	if in := c.mu.spooled; in != nil {
		now.spooling = int64(in.queue.Usage().Memory)
	}
	if now != c.mu.requestCharge {
		c.mu.requestCharge = now
		c.server.requests.charge(&c.account, now)
	}
}

// awaitsRepliesLocked reports whether commands wait for the core. A long reply waits for the client instead.
func (c *Conn) awaitsRepliesLocked() bool {
	return c.mu.session.CommandBytes() > 0 && !c.mu.session.WantsSlice()
}

// mustYieldLocked reports whether a connection's turn would wait for a client: for another one's push, which may need
// that turn, or for its own to read. A paused command keeps its turn, and so does an open transaction while it is in
// memory. Otherwise any number of them could fill the memory.
func (c *Conn) mustYieldLocked(f facts, m move) bool {
	if c.mu.requestCharge.bytes == 0 {
		return false
	}
	usesTurn := m == moveResume || c.awaitsRepliesLocked() || c.countTransactionBytesLocked() > 0
	return c.mu.session.Blocked() || f.awaitsReader() && !usesTurn
}

func (c *Conn) setThrottled(throttled bool) {
	wasThrottled := c.throttled.Swap(throttled)
	if wasThrottled && !throttled {
		c.resumed.Store(monoMillis())
	}
}
