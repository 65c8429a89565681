package sessions

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// checkDeadlines finds the requests to a server that are past their deadline. What waits for them
// goes on without the server, if it can. After that the server itself is judged: it may have become
// slow, or fast again.
func (c *Sessions) checkDeadlines(s *peers.Server) {
	l := &s.Lane
	for t, ok := l.Expire(c.Time.MonoMillis, c.Config.DeadlineMillis); ok; t, ok = l.Expire(c.Time.MonoMillis, c.Config.DeadlineMillis) {
		c.release(s, t, true)
	}
	for t := l.From(l.GivenUp); t != nil && c.Time.MonoMillis-t.At >= c.patience(); t = l.From(l.GivenUp) {
		l.GivenUp = t.RequestID + 1
		c.giveUp(s, *t)
	}
	c.checkLargeDeadlines(s)
	if c.Peers.Judge(s) {
		c.paceChanged(s)
	}
}

// patience is how many milliseconds a call may take until the clients who wait for it are told.
func (c *Sessions) patience() int64 { return max(c.Config.AwayMillis, c.Config.DeadlineMillis) }

// release is called when a call is past its deadline, or when its server has just become slow.
func (c *Sessions) release(s *peers.Server, t peers.Call, expired bool) {
	if !t.Done {
		c.Peers.Asked[t.From.Asker()].Late(&t, s, expired)
	}
}

// giveUp is called when an answer is so late that clients who wait for it are told.
func (c *Sessions) giveUp(s *peers.Server, t peers.Call) { c.Peers.Asked[t.From.Asker()].GiveUp(&t, s) }

// paceChanged is called when a server has become slow, or fast again. For a slow one nothing waits
// that can go on without it.
func (c *Sessions) paceChanged(s *peers.Server) {
	if !s.Latency.Slow() {
		c.Event(step.Event{Kind: step.EventServerKeepsUp, Server: s.Number})
		return
	}
	c.Event(step.Event{Kind: step.EventServerSlow, Server: s.Number, N: s.Lag()})
	l := &s.Lane
	next, end := uint64(0), l.Next
	for t := l.From(l.First); t != nil && t.RequestID < end; t = l.From(next) {
		next = t.RequestID + 1
		c.release(s, *t, false)
	}
	for i := len(l.Large.List) - 1; i >= 0; i-- {
		c.release(s, l.Large.List[i].Call, false)
	}
}

// drop ends the wait for everything that was under way to a server whose session has ended.
func (c *Sessions) drop(s *peers.Server) {
	calls, large := s.Lane.Empty()
	for i := range calls {
		c.gone(s, calls[i])
	}
	for i := range large {
		c.gone(s, large[i].Call)
	}
}

func (c *Sessions) gone(s *peers.Server, t peers.Call) {
	if !t.Done {
		c.Peers.Asked[t.From.Asker()].Gone(&t, s)
	}
}

// checkLargeDeadlines is checkDeadlines and giveUp for requests with large values. It begins with
// the newest, because requests that it ends leave the list.
func (c *Sessions) checkLargeDeadlines(s *peers.Server) {
	l := &s.Lane.Large
	for i := len(l.List) - 1; i >= 0; i-- {
		t := &l.List[i]
		switch now := c.Time.MonoMillis; {
		case !t.Late && t.Due(now, c.Config.DeadlineMillis):
			s.Lane.Missed(&t.Call)
			c.release(s, t.Call, true)
		case t.Late && t.Due(now, c.patienceOf(t)):
			c.giveUp(s, t.Call)
		}
		i = min(i, len(l.List))
	}
}

// patienceOf returns how many milliseconds a large request may take until whoever waits for it is
// told. A fetch keeps memory for its value all that time. So if others wait for memory, it has only
// the deadline.
func (c *Sessions) patienceOf(t *peers.LargeCall) int64 {
	if t.Typ == wire.Read && c.Work.Memory.Waiting() > 0 {
		return c.Config.DeadlineMillis
	}
	return c.patience()
}

// Moved puts off the deadlines of large values on a link that has just carried some of their bytes.
// way is step.MovedOut, step.MovedIn or both.
//
// A value that crawls gets no more time if it holds up others. A write does: later commands wait
// for its key. A fetch does if others wait for the memory that it keeps.
func (c *Sessions) Moved(link step.LinkID, way int64) {
	i, known := c.Peers.Links[link]
	if !known {
		return
	}
	l := &c.Peers.Servers[i].Lane.Large
	if way&step.MovedIn != 0 {
		l.UnreadAt = c.Time.MonoMillis
	}
	for j := range l.List {
		t := &l.List[j]
		if c.Peers.Crawls(l, t) && (t.Typ == wire.Apply || c.Work.Memory.Waiting() > 0) {
			continue
		}
		if way&step.MovedOut != 0 && !t.Sent || way&step.MovedIn != 0 && t.Typ == wire.Read {
			t.At = c.Time.MonoMillis
		}
	}
}

// Withdrawn takes the driver's word that a large frame was taken out before it began to leave. So
// no answer to it will come, and a payment that waited for one ends.
func (c *Sessions) Withdrawn(link step.LinkID, ticket uint64) {
	i, known := c.Peers.Links[link]
	if !known {
		return
	}
	l := &c.Peers.Servers[i].Lane
	j := l.Large.Find(ticket)
	if j < 0 {
		return
	}
	t := &l.Large.List[j]
	state := t.Call
	l.Came()
	t.Sent, t.Done = true, true
	l.Large.Forget(j)
	c.gone(&c.Peers.Servers[i], state)
}
