package respserver

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/transport/link"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// Conn is one client's connection. It is a member of a loop. The driver calls Reply and Flush from
// any goroutine.
//
// Locks are taken in this order: driver, mu, then that of the outbox, the status or the budget.
type Conn struct {
	server *Server
	socket *netpoll.Socket
	id     step.ConnID
	out    *link.Outbox
	probe  bool // it is the port's own, and counts as no client: see Server.Probe

	ahead  bool // of the loop: what is read is kept for later, the client has answers to take first
	resume bool // likewise: the session goes on with what it has

	waiting  atomic.Bool  // what the loop was told may change with the next answer, or when one is taken
	cut      atomic.Bool  // the port closed it: nothing more is executed
	held     atomic.Bool  // it is not read because others hold the budget
	resumed  atomic.Int64 // when that ended last, in milliseconds since born
	active   atomic.Int64 // Unix seconds of the last read
	received atomic.Int64 // bytes
	reason   atomic.Pointer[string]
	beat     atomic.Uint64 // that the latest command needs: see gate
	noted    link.Mark     // what the gate knows of; under its lock

	mu struct {
		sync.Mutex
		session  *resp.Session
		charged  int64 // to the budget
		answers  int64 // charged to the budget of answers
		finished bool  // the outbox was told to finish
		ended    bool  // the client sends nothing more
	}
	status struct {
		sync.Mutex
		resp.State
	}
	mail struct { // see hub
		waits atomic.Bool
		sync.Mutex
		list  []*pubsub.Message
		bytes int
	}

	opened   int64 // Unix seconds
	addr     string
	local    string
	pace     progress // under Server.stalls
	servedAt int64    // when the watcher last saw it wait for something, or take it, Unix seconds
}

func newConn(s *Server, socket *netpoll.Socket, h resp.Host) *Conn {
	c := &Conn{
		server: s, socket: socket,
		addr: socket.RemoteAddr().String(), local: socket.LocalAddr().String(), opened: s.seconds(),
	}
	c.active.Store(c.opened)
	c.out = link.NewOutbox(socket, func(error) { c.discardOutput() })
	c.out.LeaveReading()
	if s.cfg.ConfirmLeadership != nil {
		c.out.Hold()
	}
	c.out.OnDrained(c.wakeWaiting)
	c.id = s.cfg.Engine.Attach(c)
	c.mu.session = resp.New(c.id, &s.cfg.Limits, h)
	c.publishLocked() // else an ACL change finds no user here, and closes the connection
	return c
}

// deliverLocked gives the session its mail. That comes before whatever the client asks next: it may have
// seen a change already, in an answer on another connection.
func (c *Conn) deliverLocked() {
	if c.mail.waits.Load() {
		c.mu.session.Deliver(c.takeMail())
	}
}

// collectLocked moves answers to the outbox and settles what the session holds.
func (c *Conn) collectLocked() {
	s := c.mu.session
	c.deliverLocked()
	if len(s.Out()) > 0 {
		c.server.stats.out.Add(int64(c.appendLocked()))
		s.Sent()
	}
	if max(c.out.Pending(), s.Behind()) > c.server.cfg.MaxOutput {
		c.close(reasonOutput)
	}
	c.settleLocked()
	holds := int64(s.Holds())
	if holds == c.mu.charged || holds <= freeBytes && c.mu.charged == 0 {
		return
	}
	if holds <= freeBytes {
		holds = 0 // not worth a lock each time
	}
	for _, w := range c.server.budget.charge(c, c.mu.charged, holds) {
		w.socket.Wake()
	}
	c.mu.charged = holds
}

// appendLocked gives the session's answers to the outbox, and tells how many bytes they are.
func (c *Conn) appendLocked() (n int) {
	out, from := c.mu.session.Out(), 0
	for _, sh := range c.mu.session.Shares() {
		c.out.Append(out[from:sh.At])
		if len(sh.Value) <= wire.LargeValue && c.out.Pending() < freeBytes {
			c.out.Append(sh.Value) // who keeps up gets it sooner so
		} else {
			c.server.values.hold(sh.Value, sh.Counts)
			c.out.AppendShared(sh.Value, func() { c.server.values.drop(sh.Value) })
		}
		from = sh.At
		n += len(sh.Value)
	}
	c.out.Append(out[from:])
	return n + len(out)
}

// publishLocked makes the session's state readable without its lock.
func (c *Conn) publishLocked() {
	st := c.mu.session.State()
	c.status.Lock()
	c.status.State = st
	c.status.Unlock()
}

// Reply implements Replies.
func (c *Conn) Reply(r *step.Reply, body []byte) {
	c.mu.Lock()
	counts := c.mu.session.Complete(r, body)
	c.mu.Unlock()
	if !counts && r.Value != nil {
		c.server.cfg.Engine.Freed(len(r.Value))
	}
}

// Flush implements Replies.
func (c *Conn) Flush(b *netpoll.WriteBatch) {
	c.server.Deliver()
	c.collect()
	if c.server.gate.pass(c) {
		c.out.FlushBy(b)
	}
	c.wakeWaiting()
}

// collect puts what is ready behind all that is to be written.
func (c *Conn) collect() {
	c.mu.Lock()
	c.collectLocked()
	if c.mu.session.Closing() {
		c.finishLocked()
	}
	c.mu.Unlock()
	c.server.enforceReplyLimit()
}

func (c *Conn) write() {
	if c.server.gate.pass(c) {
		c.out.Flush()
	}
	c.wakeWaiting()
}

// wakeWaiting has the loop look again at what it waits for.
func (c *Conn) wakeWaiting() {
	if c.waiting.Load() {
		c.socket.Wake()
	}
}

// finishLocked closes the connection once everything is written. The last answer may be ready, and
// not with the outbox yet.
func (c *Conn) finishLocked() {
	if c.mu.finished {
		return
	}
	c.mu.finished = true
	c.collectLocked()
	c.server.gate.pass(c)
	c.out.Finish(c.server.cfg.FinishTimeout)
}

// discardOutput follows a write error. What the client has sent is still executed, if it comes soon.
func (c *Conn) discardOutput() {
	reason := reasonWrite
	c.reason.CompareAndSwap(nil, &reason)
	time.AfterFunc(c.server.cfg.FinishTimeout, func() {
		c.endInput()
		c.socket.Wake()
	})
	c.socket.Wake()
}

// close ends the connection at once. The first reason stays.
func (c *Conn) close(reason string) {
	c.reason.CompareAndSwap(nil, &reason)
	c.cut.Store(true)
	c.out.Close()
	c.socket.Wake()
}

// end lets go of the connection.
func (c *Conn) end() {
	c.server.cfg.Engine.Detach(c.id)
	c.server.onBoard(func(b *pubsub.Broker) { b.Leave(c.id) })
	c.out.Close()
	c.mu.Lock()
	c.appendLocked() // the outbox drops it, and says so
	c.mu.session.Sent()
	woken := c.server.budget.charge(c, c.mu.charged, 0)
	c.mu.charged = 0
	c.chargeLocked(0)
	c.mu.Unlock()
	for _, w := range woken {
		w.socket.Wake()
	}
	c.server.remove(c)
}

// stop makes the connection answer what it has begun, and close.
func (c *Conn) stop() {
	reason := reasonStopped
	c.reason.CompareAndSwap(nil, &reason)
	c.mu.Lock()
	c.mu.session.Quit()
	if c.mu.session.Closing() {
		c.finishLocked()
	}
	c.mu.Unlock()
}
