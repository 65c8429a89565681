package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Requests take effect in the order of their arrival, because each joins all its key queues at once. That
// orders a client's pipeline across keys, although its requests are in progress together.
//
// The exception is an open transaction: one whose script may access undeclared keys. It takes effect at its
// last run, and so delays the requests behind it. Suppose that it holds a, and a client pipelines SET a and
// SET b. If SET b ran at once and the script then locked b, it would see the second write without the first.
//
// So an open transaction is overtakable, and so is every request that queues behind an overtakable one. An
// overtakable request stalls its connection: the client's later requests start only after its reply. No
// other request is ever overtaken in a queue, or has to yield a lock (txn_locks.go). A request that
// waits for admission is in no key queue yet, so it stalls its connection too.
//
// A command that a blocked BLMOVE may have to pass is overtakable too (wait_list.go).

// Stalls tracks the connections that have an overtakable request in progress.
type Stalls struct {
	counts map[step.ConnID]int
	ended  []step.ConnID // one entry for each reply since the last call of Expire
}

// Delays reports whether r must wait for another request of its connection.
func (s *Stalls) Delays(r *Request) bool {
	return len(s.counts) > 0 && !r.stalls && s.counts[r.Conn] > 0
}

// Begin stalls r's connection until r has its reply. It ignores queries, and requests without a client.
func (s *Stalls) Begin(r *Request) {
	if r.stalls || r.Done != nil || r.Txn == nil && (r.Cmd == nil || r.Cmd == command.Evict) {
		return
	}
	if s.counts == nil {
		s.counts = map[step.ConnID]int{}
	}
	r.stalls = true
	s.counts[r.Conn]++
}

// Expire ends the stalls whose requests have their replies, and reports whether there were any. The caller
// must then start the waiting requests, before any new one.
func (s *Stalls) Expire() bool {
	for _, conn := range s.ended {
		if s.counts[conn]--; s.counts[conn] == 0 {
			delete(s.counts, conn)
		}
	}
	some := len(s.ended) > 0
	s.ended = s.ended[:0]
	return some
}

// endsOvertakable reports whether a request that joins o's queue is overtakable. o may be nil.
func (o *Op) endsOvertakable() bool {
	switch {
	case o == nil:
		return false
	case !o.Pending.Empty():
		return o.Pending.Last.overtakable
	}
	return o.Txn != nil && o.Txn.ticket != 0 && !o.Txn.Ran
}

// assignTicket gives t a ticket and stalls its connection, if t is overtakable. Call it before t joins its
// queues.
func (c *Txns) assignTicket(t *Txn) {
	overtakable := t.open
	for i := 0; i < len(t.Keys) && !overtakable; i++ {
		overtakable = c.holder(&t.Keys[i]).endsOvertakable()
	}
	if t.ticket = 0; overtakable {
		c.tickets++
		t.ticket = c.tickets
		c.Work.Stalls.Begin(c.request(t))
	}
}
