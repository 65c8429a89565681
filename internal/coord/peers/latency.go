package peers

import "github.com/distributedstorage/ds/internal/kv/wire"

// This file says by what a server is judged to be slow. The package slow has the rule itself: how
// many misses make a server slow, and when it is trusted again.
//
// A call that is past its deadline counts against the server until its answer comes, even if nobody
// waits for that any more. An answer that comes in time counts for the server.
//
// A write waits for all its copies. So one server that takes 100 ms where others take 1 ms holds up
// everybody, and misses no deadline. Therefore servers are compared too (lags). What delays all of
// them alike, such as a pause of the router or of the machine, makes none of them slow.

// paces reports whether the server is judged by this call. It is not by a comparison of all
// partitions, a flush or a scrub, which may take long.
func (t *Call) paces() bool {
	by := t.From.Asker()
	return by != BySweep && by != ByFlush && by != ByLayout && by != ByScrub
}

// Missed notes that a call is past its deadline.
func (l *Lane) Missed(t *Call) {
	if t.paces() {
		t.Late = true
		l.overdue++
	}
}

// letGo ends a call without its answer.
func (l *Lane) letGo(ticket uint64) {
	l.Large.abandon(ticket)
	if t := l.take(ticket); t != nil && !t.Late {
		l.Missed(t)
	}
}

// Came notes that the answer has come to a call that was late or had been let go, or that there
// will be none.
func (l *Lane) Came() { l.overdue = max(0, l.overdue-1) }

const (
	// fewAnswers is how many answers are too few for a comparison.
	fewAnswers = 4
	// lagTimes and lagMillis say what a lag is: answers take so many times as long as those of
	// others, and so many milliseconds more. A disk that takes 2 ms beside one that takes 0.1 ms is
	// no trouble, nor is a short compaction.
	lagTimes  = 4
	lagMillis = 20
)

// answers is how long a server takes to answer. Calls with large values do not count, but their
// bytes do.
type answers struct {
	count, millis, bytes int64 // since the latest comparison: answers, the time that they took in all, and what was sent for them
	mean                 int64 // milliseconds that an answer took, as of the latest comparison
	lag                  int64 // that mean if the server lagged then, else 0
	from, to             int64 // the time of those answers, in steady milliseconds; to is 0 if there was no comparison
}

// Answered ends the call that the server has answered, and returns it, or nil if nobody waits for
// the answer any more. The call is valid until the next one is sent. now is in steady milliseconds.
func (s *Server) Answered(f *wire.Frame, now int64) *Call {
	t := s.Lane.take(f.RequestID)
	switch {
	case t == nil || t.Late:
		s.Lane.Came()
	case t.paces():
		s.Latency.Kept()
		a := &s.Lane.answers
		a.bytes += int64(t.bytes) + int64(len(f.Value))
		if f.RequestID&largeTicket == 0 {
			a.count++
			a.millis += now - t.At
		}
	}
	if t == nil && f.RequestID&largeTicket != 0 {
		s.Lane.Large.came(f.Type)
	}
	return t
}

// overdue reports whether the server has calls that count against it.
func (s *Server) overdue() bool { return s.Lane.overdue > 0 }

// Hangs reports whether the server is slow and has not answered lately. Then it is sent no repairs.
func (s *Server) Hangs() bool { return s.Latency.Slow() && s.overdue() }

// Judge decides anew whether the server is slow, and reports whether that has changed.
func (c *Peers) Judge(s *Server) (changed bool) {
	now := c.Time.MonoMillis
	if lags, known := c.lags(s); known && s.Latency.Compared(now, lags) {
		return true
	}
	return s.Latency.Tick(now, s.overdue())
}

// lags reports whether the server lags far behind at least half of all servers. So at most half of
// them can. It is not known if too few answers have come, or if no other server has answered at the
// same time.
func (c *Peers) lags(s *Server) (lags, known bool) {
	a, now := &s.Lane.answers, c.Time.MonoMillis
	if a.count < fewAnswers || now-a.to < c.Config.Pace().Spaced() {
		return false, false
	}
	a.mean, a.from, a.to = a.millis/a.count, a.to, now
	// Who is busy with many bytes may take longer, as for a large value.
	took := a.mean - a.bytes>>settleShift
	a.count, a.millis, a.bytes = 0, 0, 0
	all, faster := 1, 0
	for i := range c.Servers {
		o := &c.Servers[i].Lane.answers
		if o == a || o.to == 0 || o.to < a.from {
			continue
		}
		all++
		if took > lagTimes*o.mean+lagMillis {
			faster++
		}
	}
	if a.lag = 0; 2*faster >= all {
		a.lag = a.mean
	}
	return a.lag > 0, all > 1
}

// Lag is how many milliseconds the server's answers take, if it lags far behind others; else 0.
func (s *Server) Lag() int64 { return s.Lane.answers.lag }
