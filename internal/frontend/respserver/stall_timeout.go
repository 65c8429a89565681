package respserver

import (
	"cmp"
	"slices"
)

// Who holds memory has to get on: to take answers, or to send the rest of a command. Clients have a
// minute for that (Config.StallTimeout), and only a second once others need the memory
// (Config.StallTimeoutUnderPressure). So nobody has to wait for long because of one that stands still.

// progress is how a client gets on. Whoever looks holds Server.stalls.
type progress struct {
	goal  int64 // it gets on when so many bytes have moved; 0: nothing is expected of it
	since int64 // when it got on last, in milliseconds since born
}

// leastPart is the part of what a client holds up that must move for it to get on.
const leastPart = 256

// stall is what a client has not done for some time, and the memory that it holds meanwhile.
type stall struct {
	millis   int64
	reason   string
	requests int64 // bytes; 0 if they are few
	answers  int   // likewise
}

// closeStalled cuts off those that have stood still for too long. now is in milliseconds since
// born.
func (s *Server) closeStalled(now int64) {
	s.stalls.Lock()
	defer s.stalls.Unlock()
	late := now-s.stalls.looked > s.cfg.watch.Milliseconds()*3/2
	s.stalls.looked = now
	requests, answers := s.budget.needed(), s.answers.needed()
	for _, c := range s.list() {
		if late { // the router itself stood still: nobody could get on
			c.pace.since = now
		}
		st := c.stall(now)
		switch {
		case st.millis >= s.cfg.StallTimeout.Milliseconds():
			c.close(st.reason)
		case st.millis < s.cfg.StallTimeoutUnderPressure.Milliseconds():
		case requests && st.requests > 0, answers && st.answers > 0:
			c.close(st.reason + reasonNeeded)
		}
	}
}

// stall tells for how long the client has stood still.
func (c *Conn) stall(now int64) (st stall) {
	c.mu.Lock()
	c.settleLocked()
	untaken, unsent := c.out.Pending(), c.mu.session.Partial() && !c.held.Load()
	st.requests = c.mu.charged
	if st.answers = c.answersLocked(); st.answers <= freeBytes {
		st.answers = 0
	}
	c.mu.Unlock()
	if untaken == 0 && !unsent {
		c.pace = progress{since: now}
		return st
	}
	moved := c.received.Load() + c.out.Taken() - int64(c.socket.Unconfirmed())
	if c.pace.goal == 0 || moved >= c.pace.goal {
		c.pace = progress{moved + 1 + (int64(untaken)+st.requests)/leastPart, now}
	}
	st.millis = now - max(c.pace.since, c.resumed.Load())
	if st.reason = reasonStalled; untaken > 0 {
		st.reason = reasonDrain
	}
	return st
}

// enforceReplyLimit keeps the hard limit of answers. It cuts off those that hold most, and first those that
// have not got on since the latest look.
func (s *Server) enforceReplyLimit() {
	if s.answers.used.Load() <= s.answers.hard || !s.stalls.TryLock() {
		return
	}
	defer s.stalls.Unlock()
	type holder struct {
		*Conn
		rank int
	}
	var list []holder
	for _, c := range s.list() {
		st := c.stall(millis())
		rank := st.answers
		if st.millis > 0 {
			rank += 1 << 40
		}
		if st.answers > 0 {
			list = append(list, holder{c, rank})
		}
	}
	slices.SortFunc(list, func(a, b holder) int { return cmp.Compare(b.rank, a.rank) })
	for _, c := range list {
		if s.answers.used.Load() <= s.answers.hard {
			return
		}
		c.close(reasonMost)
		c.mu.Lock()
		c.settleLocked()
		c.mu.Unlock()
	}
}
