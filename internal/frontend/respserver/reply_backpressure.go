package respserver

import "sync/atomic"

// replyBudget bounds the bytes of answers that are under way to clients or wait for them, of all
// connections together.
//
// A connection may ask for more values only as long as what it holds is below its share: a part of
// what nobody has taken of the budget. So the more hold something the less each may hold, who comes
// late still finds room, and nobody waits for others: below freeBytes, or one command at a time,
// everybody goes on.
//
// What is asked for is a guess, and one command alone may be longer than it. So the sum may pass the
// limit, and those who hold it up give way: see stall_timeout.go.
type replyBudget struct {
	limit, hard int64
	used        atomic.Int64

	lendable int64        // of large values, by the core: past it others wait for theirs
	lent     atomic.Int64 // the part of used that the core counts so
}

func (a *replyBudget) init(cfg *Config) {
	a.limit, a.lendable = cfg.AnswerBytes, cfg.ValueBytes
	a.hard = a.limit + a.lendable + int64(cfg.Limits.MaxReply) // one answer may be longer than both
}

// shareOf is the part of what is left that one connection may hold, itself left out.
const shareOf = 16

// share is how many bytes of answers a connection may hold now.
func (a *replyBudget) share() int64 { return max(freeBytes, (a.limit-a.used.Load())/shareOf) }

// raise lets a connection that is charged so much hold up to want, within its share. It gives what
// it is charged now.
func (a *replyBudget) raise(charged, want int64) int64 {
	for {
		used := a.used.Load()
		now := min(want, (a.limit-used)/shareOf)
		if now <= charged {
			return charged
		}
		if a.used.CompareAndSwap(used, used+now-charged) {
			return now
		}
	}
}

// due is what a connection is to be charged with for what it holds now and may come to hold.
func (a *replyBudget) due(charged, holds, may int64) int64 {
	switch {
	case holds > charged && holds > freeBytes:
		return holds
	case holds+may <= freeBytes:
		return a.kept(charged)
	case 2*(holds+may) < charged:
		return max(holds+may, a.kept(charged))
	}
	return charged
}

// keepCharge is what a busy connection stays charged with, so that it need not ask again for each
// pipeline.
const keepCharge = 256 << 10

// kept is what a connection that needs little stays charged with.
func (a *replyBudget) kept(charged int64) int64 {
	if a.pressed() {
		return 0
	}
	return min(charged, keepCharge)
}

// pressed reports whether more than half of the budget is taken.
func (a *replyBudget) pressed() bool { return a.used.Load() > a.limit/2 }

// needed reports whether others need the room of those who take nothing.
func (a *replyBudget) needed() bool {
	return a.used.Load() > a.limit/4*3 || a.lent.Load() > a.lendable/4*3
}

// chargeLocked sets what the connection is charged with.
func (c *Conn) chargeLocked(now int64) {
	if before := c.mu.answers; before != now {
		c.mu.answers = now
		c.server.answers.used.Add(now - before)
	}
}

// answersLocked is the bytes of answers that are there and not taken.
func (c *Conn) answersLocked() int { return c.out.Pending() + c.mu.session.Answers() }

// settleLocked charges the connection for what it holds now. What it is sent without copying is
// charged once for all: see values.
func (c *Conn) settleLocked() {
	if c.cut.Load() {
		c.chargeLocked(0)
		return
	}
	holds, may := int64(c.out.Copied()+c.mu.session.Answers()), int64(c.mu.session.Expects())
	if charged := c.mu.answers; charged > 0 || holds > freeBytes {
		c.chargeLocked(c.server.answers.due(charged, holds, may))
	}
}

// idleLocked gives back what the connection does not need.
func (c *Conn) idleLocked() {
	if c.answersLocked()+c.mu.session.Expects() <= freeBytes {
		c.chargeLocked(0)
	}
}

// windowLocked tells the session what it may ask for.
func (c *Conn) windowLocked() {
	c.mu.session.SetWindow(int(max(c.mu.answers, freeBytes)) - c.answersLocked())
}

// widenLocked makes room for the command that waits for it, if there is some.
func (c *Conn) widenLocked() {
	if wants := c.mu.session.Wants(); wants > 0 {
		want := min(int64(c.answersLocked()+wants), int64(c.server.cfg.Limits.ValueWindow))
		if want > max(c.mu.answers, freeBytes) {
			c.mu.answers = c.server.answers.raise(c.mu.answers, max(2*want, keepCharge))
		}
	}
	c.windowLocked()
}
