package peers

import (
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Call is a request that was sent to a server.
type Call struct {
	RequestID uint64    // its number in the lane, which the answer repeats
	From      From      // who waits for the answer
	Gen       uint32    // of the question: an answer to an earlier one is ignored
	Copy      uint8     // which copy of the partition the server has
	Typ       wire.Type // of the request
	Done      bool      // it was answered, or let go
	Late      bool      // it counts against the server: see latency.go
	bytes     int32     // length
	// At is when it was sent, on the clock for deadlines (step.Timekeeper.Steady). The deadline
	// counts from then. For a large value it moves on while chunks do: see LargeCall.
	At int64
}

// Lane has the calls of one session with a server that are not answered yet. Their tickets rise by
// one. Those with large values are in Large, and have tickets of their own.
//
// An answer whose ticket is not there is ignored: its call was let go. If that was a write, the
// copy is owed it.
type Lane struct {
	calls   []Call // by ticket; those that are done stay until compact removes them
	First   uint64 // the oldest call that is neither done nor past its deadline, or Next
	Next    uint64 // the next ticket that is given out
	late    int    // how many calls before First are not done
	GivenUp uint64 // calls with lower tickets were given up; only payments still wait there
	overdue int    // calls that are late or were let go, and whose answer has not come yet
	Bytes   int64  // length of the calls that are not done, without those in Large
	Seq     uint32 // sequence number of the latest frame
	limit   int    // Config.LaneOperations
	Large   LargeCalls
	answers answers
}

// Empty ends all calls, and returns them. Later calls get higher tickets.
func (l *Lane) Empty() (calls []Call, large []LargeCall) {
	calls, large = l.calls, l.Large.List
	*l = Lane{limit: l.limit, First: l.Next, Next: l.Next}
	return calls, large
}

// Length is how many calls count towards the limit: those that are past their deadline, and all
// from First on. So of these, an answered one counts until those before it are answered or late.
func (l *Lane) Length() int { return int(l.Next-l.First) + l.late }

// Idle reports whether every call was answered, those that nobody waits for any more too.
func (l *Lane) Idle() bool {
	return l.Length()+l.overdue+len(l.Large.List)+l.Large.gone+l.Large.unread == 0
}

// full reports whether the lane has reached its limit.
func (l *Lane) full() bool { return l.Length() >= l.limit }

// push adds a call and returns its ticket.
func (l *Lane) push(t Call) uint64 {
	if len(l.calls) == cap(l.calls) {
		l.compact()
	}
	t.RequestID = l.Next
	l.Next++
	l.calls = append(l.calls, t)
	l.Bytes += int64(t.bytes)
	return t.RequestID
}

// compact removes the calls that are done. If that does not free half of the memory, it asks for
// twice as much, so that the next time is far away.
func (l *Lane) compact() {
	kept := l.calls[:0]
	if 2*l.Length() >= cap(l.calls) {
		kept = make([]Call, 0, max(64, 2*cap(l.calls)))
	}
	for i := range l.calls {
		if !l.calls[i].Done {
			kept = append(kept, l.calls[i])
		}
	}
	l.calls = kept
}

// place is where the first call is in calls that has this ticket or a higher one.
func (l *Lane) place(ticket uint64) int {
	if len(l.calls) == 0 || ticket <= l.calls[0].RequestID {
		return 0
	}
	// Nearly always no call before it was removed, and this is its place. Otherwise it is lower.
	guess := int(min(ticket-l.calls[0].RequestID, uint64(len(l.calls))))
	if guess < len(l.calls) && l.calls[guess].RequestID == ticket {
		return guess
	}
	i, _ := slices.BinarySearchFunc(l.calls[:guess], ticket, func(t Call, ticket uint64) int { return cmp.Compare(t.RequestID, ticket) })
	return i
}

// From returns the first call that is not done and has this ticket or a higher one, or nil. It is
// valid until the next call is sent.
func (l *Lane) From(ticket uint64) *Call {
	for i := l.place(ticket); i < len(l.calls); i++ {
		if !l.calls[i].Done {
			return &l.calls[i]
		}
	}
	return nil
}

// take ends the call with this ticket and returns it, or nil if there is none: it was let go, or
// answered before. The call is valid until the next one is sent.
func (l *Lane) take(ticket uint64) *Call {
	if ticket&largeTicket != 0 {
		return l.Large.take(ticket)
	}
	i := l.place(ticket)
	if i == len(l.calls) || l.calls[i].RequestID != ticket || l.calls[i].Done {
		return nil
	}
	t := &l.calls[i]
	t.Done = true
	l.Bytes -= int64(t.bytes)
	if ticket < l.First {
		l.late--
	} else if ticket == l.First {
		l.passFirst(i)
	}
	return t
}

// passFirst moves First on. i is the place of the call that was the first so far.
func (l *Lane) passFirst(i int) {
	for i++; i < len(l.calls) && l.calls[i].Done; i++ {
	}
	l.First = l.Next
	if i < len(l.calls) {
		l.First = l.calls[i].RequestID
	}
}

// Expire returns the first call if it was sent so many milliseconds before now, and counts it as
// late. It returns false if it was not, or if there is none.
func (l *Lane) Expire(now, deadline int64) (Call, bool) {
	t := l.From(l.First)
	if t == nil || now-t.At < deadline {
		return Call{}, false
	}
	l.Missed(t)
	l.late++
	l.passFirst(l.place(t.RequestID))
	return *t, true
}

// Send sends a request to the server. The caller sets From, Gen and Copy of the call.
func (c *Peers) Send(s *Server, f *wire.Frame, t Call) {
	t.Typ, t.At = f.Type, c.Time.MonoMillis
	t.bytes = int32(wire.HeaderSize + len(f.Key) + len(f.Value))
	f.RequestID = s.Lane.push(t)
	c.Append(s, f)
}

// Append sends a frame to the server. For a request whose answer somebody waits for, call Send.
func (c *Peers) Append(s *Server, f *wire.Frame) {
	out := c.laneOf(s)
	s.Lane.Seq++
	f.Seq = s.Lane.Seq
	out.Buf = wire.Append(out.Buf, f)
}

// laneOf returns what this step sends to the server. Anything for an earlier connection is dropped.
func (c *Peers) laneOf(s *Server) *step.Lane {
	out := &c.Effects.Lanes[s.Number]
	if out.Link != s.Link {
		out.Link, out.Buf, out.Heads, out.Large = s.Link, out.Buf[:0], out.Heads[:0], out.Large[:0]
		out.Withdrawn = out.Withdrawn[:0]
	}
	return out
}

// Takes reports whether the server can be sent a request: it has a session, and its lane is not
// full.
func (c *Peers) Takes(s *Server) bool {
	return s.Phase == SessionReady && !s.Lane.full() && s.Lane.Bytes < c.Config.LaneBytes
}

// TakesRepairs reports whether the server can be sent a request that no client waits for. A server
// that is about to leave is not sent any.
func (c *Peers) TakesRepairs(s *Server) bool { return c.Takes(s) && !s.Leaves }

// ApplyFrame is the request to take the operation's record. relaxed lets the server confirm it before
// it is on disk.
func ApplyFrame(o *copies.Write, relaxed bool) wire.Frame {
	return wire.Frame{Type: wire.Apply, NoSync: relaxed, DB: o.DB, Head: o.Head, Key: o.Key, Value: o.Value}
}

// SendApply sends an ApplyFrame of the partition to the server.
func (c *Peers) SendApply(f *wire.Frame, p kv.Partition, t Call, s *Server) {
	if len(f.Value) > wire.LargeValue {
		c.sendLarge(s, *f, p, t)
	} else {
		c.Send(s, f, t)
	}
}

// SendRead asks the server for a key. code says for how much of the record: see
// wire.ReadHead.
func (c *Peers) SendRead(db kv.DB, key []byte, t Call, s *Server, code uint8, uses bool) {
	f := &wire.Frame{Type: wire.Read, Code: code, Uses: uses, NoSync: c.Config.Durability.Relaxed(), DB: db, Key: key}
	c.Send(s, f, t)
}

// Audit counts the bytes and the flushes under way anew, for tests.
func (l *Lane) Audit() (bytes int64, flushes int) {
	for t := l.From(0); t != nil; t = l.From(t.RequestID + 1) {
		bytes += int64(t.bytes)
		if t.From.Asker() == ByFlush {
			flushes++
		}
	}
	return bytes, flushes
}

// AskerID names an Asker in a Call.
type AskerID int32

// The askers.
const (
	ByRound           AskerID = iota // rounds and repairs of keys: rounds.Rounds
	ByQuery                          // listings and DS WHY: rounds.Queries
	ByEarlyCorrection                // early correction: healing.EarlyCorrection
	ByJob                            // repairs of partitions: healing.Jobs
	BySweep                          // the comparison of all partitions: healing.Sweep
	ByFlush                          // flushes: hints.Hints
	ByProbe                          // see Peers.Probe
	ByLayout                         // see Peers.SendLayout
	ByScrub                          // verification of values on disk: scrub.Scrubber
	askers                           // how many there are
)

// From is who waits for an answer: an asker, and its own number for what it is doing.
type From int32

const numberBits = 27

// Number returns the From of an asker's number.
func (by AskerID) Number(n int32) From { return From(by)<<numberBits | From(n) }

// Asker returns who it is.
func (f From) Asker() AskerID { return AskerID(f >> numberBits) }

// Number returns the asker's own number.
func (f From) Number() int32 { return int32(f & (1<<numberBits - 1)) }
