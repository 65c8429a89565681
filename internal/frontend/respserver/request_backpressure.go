package respserver

import (
	"maps"
	"slices"
	"sync"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// exemptBytes is how much memory any connection may hold, regardless of the budgets.
const exemptBytes = 16 << 10

// requestBudget applies backpressure to requests. It limits the bytes received and not yet replied to, over
// all connections. While the budget is exhausted, a connection that holds more than exemptBytes is not
// read. One of them at a time may proceed anyway, since several partly received commands could otherwise
// deadlock. That overdraft only completes a command: a connection that awaits replies waits for those
// instead, or one pipeline of large values could take any amount of memory.
// Connections get the overdraft in the order in which they have asked for it.
type requestBudget struct {
	configured int64
	mu         struct {
		sync.Mutex
		limit     int64 // the part of configured that other budgets leave
		used      int64
		waiting   map[*Conn]struct{}
		overdraft *Conn   // may proceed although the budget is exhausted
		next      []*Conn // wait for the overdraft; FIFO
	}
}

func (b *requestBudget) init(limit int64) {
	b.configured = limit
	b.mu.limit, b.mu.waiting = limit, map[*Conn]struct{}{}
}

// share fits the limit to the bytes that are free of the router's total. It need not wake any connection: a
// waiting one is woken by its own replies, or by the one that has the overdraft.
func (b *requestBudget) share(free int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.limit = step.ShareOf(b.configured, b.mu.used, free)
}

// charge changes c's charge from before to now. It returns the waiting connections to wake.
func (b *requestBudget) charge(c *Conn, before, now int64) []*Conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.used += now - before
	if now <= exemptBytes {
		delete(b.mu.waiting, c)
		b.leaveQueueLocked(c)
	}
	repaid := now <= max(exemptBytes, before/4) // the rest is the start of its next command
	exhausted := b.mu.used > b.mu.limit && b.mu.overdraft != nil
	if repaid && b.mu.overdraft == c {
		b.passOverdraftLocked()
	} else if now >= before || exhausted {
		return nil
	}
	return b.takeWaitingLocked()
}

// yield ends c's claim to the overdraft. It returns the waiting connections to wake.
func (b *requestBudget) yield(c *Conn) []*Conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leaveQueueLocked(c)
	if b.mu.overdraft != c {
		return nil
	}
	b.passOverdraftLocked()
	return b.takeWaitingLocked()
}

func (b *requestBudget) takeWaitingLocked() []*Conn {
	if len(b.mu.waiting) == 0 {
		return nil
	}
	list := slices.SortedFunc(maps.Keys(b.mu.waiting), compareIDs) // so that a seed can be replayed
	clear(b.mu.waiting)
	return list
}

// passOverdraftLocked gives the overdraft to the connection that has waited longest, if there is one.
func (b *requestBudget) passOverdraftLocked() {
	b.mu.overdraft = nil
	if len(b.mu.next) > 0 {
		b.mu.overdraft = b.mu.next[0]
		b.leaveQueueLocked(b.mu.overdraft)
	}
}

func (b *requestBudget) leaveQueueLocked(c *Conn) {
	if c.awaitsOverdraft {
		b.mu.next = slices.DeleteFunc(b.mu.next, func(other *Conn) bool { return other == c })
		c.awaitsOverdraft = false
	}
}

// mayRead reports whether c, which holds the given number of bytes, may be read. If not, a later charge call
// returns c.
func (b *requestBudget) mayRead(c *Conn, holds int64, awaitsReplies bool) bool {
	if holds <= exemptBytes {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.used+holds <= b.mu.limit { // its buffer may double
		b.leaveQueueLocked(c)
		return true
	}
	overdraftFree := b.mu.overdraft == nil || b.mu.overdraft == c
	if overdraftFree && !awaitsReplies {
		b.mu.overdraft = c
		return true
	}
	if !awaitsReplies && !c.awaitsOverdraft {
		b.mu.next = append(b.mu.next, c)
		c.awaitsOverdraft = true
	}
	b.mu.waiting[c] = struct{}{}
	return false
}

// underPressure reports whether any connection is waiting for the budget.
func (b *requestBudget) underPressure() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.mu.waiting) > 0
}

// underHalf reports whether less than half of the budget is used.
func (b *requestBudget) underHalf() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.used < b.configured/2
}

func (b *requestBudget) used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.used
}
