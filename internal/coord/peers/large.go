package peers

import (
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// largeTicket is a bit in the tickets of requests that have a large value, or whose answer has one.
// They are in a list of their own. There are few of them, and every tick looks at them all.
const largeTicket uint64 = 1 << 63

// settleShift says how much longer a server may take for a large value: one millisecond for each
// 1<<settleShift bytes. A disk that writes 16 MiB/s can do that.
const settleShift = 14

// crawlShift says how slowly a link may carry a large value while others wait for it: at least
// 1<<crawlShift bytes a millisecond, which is 0.5 MiB/s.
const crawlShift = 9

// LargeCalls has the large requests to one server, the oldest first. There are few, because each
// has many bytes.
type LargeCalls struct {
	List   []LargeCall
	next   uint64 // the next ticket, without the bit largeTicket
	pushed int64  // bytes of all so far

	// Writes that have been sent and let go, and are not answered.
	gone   int
	goneAt int64 // when the latest of them was sent, in steady milliseconds

	// Fetches that were let go, and are not answered.
	unread   int
	UnreadAt int64 // when the latest was sent or a chunk has come, in steady milliseconds
}

// LargeCall is a large request: a write whose value goes in chunks, or a fetch, whose answer comes
// in chunks. While chunks move, At moves on, and the deadline with it.
type LargeCall struct {
	Call
	part   kv.Partition
	began  int64 // when it entered the list, in steady milliseconds
	before int64 // bytes of earlier large requests that had ended by then
	Sent   bool  // all of it has left; a fetch is short, so it has from the beginning
	let    bool  // it was let go before all of it had left
}

// push adds a request and returns its ticket.
func (l *LargeCalls) push(t LargeCall) uint64 {
	t.RequestID, t.began, t.before = l.next|largeTicket, t.At, l.pushed
	for i := range l.List {
		t.before -= int64(l.List[i].bytes)
	}
	l.pushed += int64(t.bytes)
	l.next++
	l.List = append(l.List, t)
	return t.RequestID
}

// Find returns where a ticket is in List, or -1.
func (l *LargeCalls) Find(ticket uint64) int {
	for i := range l.List {
		if l.List[i].RequestID == ticket {
			return i
		}
	}
	return -1
}

// take ends the request with this ticket and returns it, or nil if there is none, or if it had
// ended. A write that has not left stays in List, since its bytes are still on the way.
func (l *LargeCalls) take(ticket uint64) *Call {
	i := l.Find(ticket)
	if i < 0 || l.List[i].Done {
		return nil
	}
	got := l.List[i].Call
	l.List[i].Done = true
	l.Forget(i)
	return &got
}

// abandon notes that a request is let go.
func (l *LargeCalls) abandon(ticket uint64) {
	i := l.Find(ticket)
	switch {
	case i < 0 || l.List[i].Done:
	case l.List[i].Sent:
		l.leaves(i)
	default:
		l.List[i].let = true
	}
}

// leaves counts a request that was let go and sent: its answer is still to come.
func (l *LargeCalls) leaves(i int) {
	switch t := &l.List[i]; t.Typ {
	case wire.Apply:
		l.gone++
		l.goneAt = max(l.goneAt, t.At)
	case wire.Read:
		l.unread++
		l.UnreadAt = max(l.UnreadAt, t.At)
	}
}

// came counts the answer to a request that had been let go.
func (l *LargeCalls) came(answer wire.Type) {
	switch answer {
	case wire.ApplyReply:
		l.gone = max(0, l.gone-1)
	case wire.ReadReply:
		l.unread = max(0, l.unread-1)
	}
}

// Lost reports whether the link has lost a large write, or the answer to a fetch. The caller has
// just got the answer to a probe that was sent at the given time. Writes from before it must have
// been answered by then. Answers to fetches may come later, but not after so many milliseconds
// without a chunk.
//
// Without this, nobody would notice that the last chunk of a value is missing: chunks have sequence
// numbers of their own, so the next frame shows no gap.
func (l *LargeCalls) Lost(at, silence int64) bool {
	for i := range l.List {
		if t := &l.List[i]; t.Sent && !t.Done && t.Typ == wire.Apply && t.At < at {
			return true
		}
	}
	return l.gone > 0 && l.goneAt < at || l.unread > 0 && at-l.UnreadAt > silence
}

// Forget removes an entry of List if it has ended and all of it has left.
func (l *LargeCalls) Forget(i int) {
	if s := &l.List[i]; s.Done && s.Sent {
		l.List = append(l.List[:i], l.List[i+1:]...)
	}
}

// sendLarge sends a write whose value goes in chunks. The value is not copied.
func (c *Peers) sendLarge(s *Server, f wire.Frame, part kv.Partition, t Call) {
	value := f.Value
	t.Typ, t.At = f.Type, c.Time.MonoMillis
	t.bytes = int32(wire.HeaderSize + len(f.Key) + len(value))
	f.RequestID, f.Value = s.Lane.Large.push(LargeCall{Call: t, part: part}), nil
	out := c.laneOf(s)
	from := uint32(len(out.Heads))
	out.Heads = wire.AppendUnsealed(out.Heads, &f)
	out.Large = append(out.Large, step.Large{Head: step.Range{From: from, To: uint32(len(out.Heads))}, Value: value})
}

// LetGo ends a request without its answer. If it was a write, the copy must be owed it.
//
// A large write is withdrawn if the driver has not begun to send it. Its client has been answered,
// so nothing else would limit how many of them wait for a slow link.
func (c *Peers) LetGo(s *Server, ticket uint64) {
	s.Lane.letGo(ticket)
	if ticket&largeTicket != 0 && s.Lane.Large.Find(ticket) >= 0 {
		out := c.laneOf(s)
		out.Withdrawn = append(out.Withdrawn, ticket)
	}
}

// TakeBack withdraws a late payment that the driver has not begun to send. A payment waits for its
// server without end. But while a link carries nothing, the payment's value must not take room from
// others. The next lap of early correction sends it again.
func (c *Peers) TakeBack(s *Server, ticket uint64) {
	i := s.Lane.Large.Find(ticket)
	if i < 0 {
		return
	}
	if t := &s.Lane.Large.List[i]; t.Late && !t.Sent {
		out := c.laneOf(s)
		out.Withdrawn = append(out.Withdrawn, ticket)
	}
}

// SendFetch asks a copy for the whole of a record. If that is large, the answer comes in chunks, and
// the request is in Lane.Large.
func (c *Peers) SendFetch(o *copies.Write, length uint32, t Call, s *Server) {
	if length <= wire.LargeValue {
		c.SendRead(o.DB, o.Key, t, s, wire.ReadFull, false)
		return
	}
	f := wire.Frame{Type: wire.Read, Code: wire.ReadFull, NoSync: c.Config.Durability.Relaxed(), DB: o.DB, Key: o.Key}
	t.Typ, t.At, t.bytes = wire.Read, c.Time.MonoMillis, int32(length)
	f.RequestID = s.Lane.Large.push(LargeCall{Sent: true, Call: t})
	c.Append(s, &f)
}

// Crawls reports whether a value has been under way for longer than any usable link takes. It
// shares the link with the other large values that are under way, so their bytes count too.
func (c *Peers) Crawls(l *LargeCalls, t *LargeCall) bool {
	return c.Time.MonoMillis-t.began > max(c.Config.AwayMillis, c.Config.DeadlineMillis)+(l.pushed-t.before)>>crawlShift
}

// Left notes that the last chunk of a large write has left (step.InLeft). Its deadline counts from
// now on.
func (c *Peers) Left(link step.LinkID, ticket uint64) {
	i, known := c.Links[link]
	if !known {
		return
	}
	l := &c.Servers[i].Lane.Large
	j := l.Find(ticket)
	if j < 0 {
		return
	}
	t := &l.List[j]
	t.Sent, t.At = true, c.Time.MonoMillis
	if t.let {
		l.leaves(j)
	}
	l.Forget(j)
}

// Due reports whether the request has waited for so many milliseconds, and for the time that its
// length allows it in addition.
func (t *LargeCall) Due(now, millis int64) bool {
	return !t.Done && now-t.At >= millis+int64(t.bytes>>settleShift)
}

// Patience is how many milliseconds longer the server may be silent because it is writing large
// values.
func (l *LargeCalls) Patience() (millis int64) {
	for i := range l.List {
		if t := &l.List[i]; t.Sent && !t.Done && t.Typ == wire.Apply {
			millis += int64(t.bytes >> settleShift)
		}
	}
	return min(millis, wire.MaxValue>>settleShift)
}

// Sending reports whether a large write to the partition has not left yet. What is sent now may
// overtake it. Say that the write is version 1 of a key, and version 2 is its delete. If the server
// were told now to forget the delete, version 1 would come after that and bring the key back.
func (l *LargeCalls) Sending(p kv.Partition) bool {
	for i := range l.List {
		if t := &l.List[i]; t.Typ == wire.Apply && !t.Sent && t.part == p {
			return true
		}
	}
	return false
}
