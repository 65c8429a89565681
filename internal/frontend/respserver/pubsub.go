package respserver

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// hub is the board of a port, and the way of its messages.
//
// A message is put into the mail of its connection, by whoever has sent it and with any lock held.
// Once that one holds no lock any more, it calls deliver. So a message is on its way before its
// sender is answered.
type hub struct {
	tells atomic.Uint32 // command.Flag: see step.Effects.Tells
	heeds atomic.Uint32 // resp.Checks
	mu    struct {
		sync.Mutex
		board *pubsub.Broker
		alarm *time.Timer // for the keys that expire next
		at    int64       // when it rings, in milliseconds since born
	}
	mail struct {
		waits atomic.Bool
		sync.Mutex
		to []*Conn
	}
	delivering sync.Mutex
}

func (s *Server) initHub() {
	h := &s.hub
	h.mu.board = pubsub.New(int(s.cfg.TrackedKeys), s.post)
	h.mu.at = math.MaxInt64
	h.mu.alarm = time.AfterFunc(time.Hour, s.ring)
	h.mu.alarm.Stop()
}

func millis() int64 { return time.Since(born).Milliseconds() }

// onBoard lets f use the board.
func (s *Server) onBoard(f func(*pubsub.Broker)) {
	h := &s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	f(h.mu.board)
	b := h.mu.board // f may have put another there
	var tells command.Flag
	if b.Tells() {
		tells = command.Notify
	}
	var heeds resp.Checks
	if b.Monitored() {
		heeds = resp.HeedMonitors
	}
	if b.TellsNew() {
		tells |= command.Looked
	}
	h.tells.Store(uint32(tells))
	h.heeds.Store(uint32(heeds))
	if next := b.Next(); next != h.mu.at {
		h.mu.at = next
		if next == math.MaxInt64 {
			h.mu.alarm.Stop()
		} else {
			h.mu.alarm.Reset(time.Duration(next-millis()) * time.Millisecond)
		}
	}
}

// ring tells of keys that have expired.
func (s *Server) ring() {
	s.onBoard(func(b *pubsub.Broker) {
		s.hub.mu.at = 0
		b.Ring(millis())
	})
	s.Deliver()
}

// Tells is what the next step of the core is told to tell: see step.Effects.Tells.
func (s *Server) Tells() command.Flag { return command.Flag(s.hub.tells.Load()) }

// Changed takes a change from a step. The driver calls it with its lock held, before it passes on
// the reply to the command that has made the change, and Deliver later.
func (s *Server) Changed(c *step.Change, key []byte) {
	s.onBoard(func(b *pubsub.Broker) { b.Changed(c, key, millis()) })
}

// closeHub forgets everybody who wants to be told something.
func (s *Server) closeHub() {
	s.onBoard(func(*pubsub.Broker) { s.hub.mu.board = pubsub.New(0, s.post) })
}

// post puts a message into a client's mail. One that has too much of it is cut off.
func (s *Server) post(to step.ConnID, m *pubsub.Message) bool {
	c := s.find(to)
	if c == nil {
		return false
	}
	c.mail.Lock()
	c.mail.list = append(c.mail.list, m)
	c.mail.bytes += len(m.Text)
	first, much := len(c.mail.list) == 1, c.mail.bytes+c.out.Pending() > s.cfg.MaxPubSubBytes
	c.mail.waits.Store(true)
	c.mail.Unlock()
	if much {
		c.close(reasonMail)
	}
	if !first {
		return true
	}
	s.hub.mail.Lock()
	s.hub.mail.to = append(s.hub.mail.to, c)
	s.hub.mail.waits.Store(true)
	s.hub.mail.Unlock()
	return true
}

// Deliver writes the mail that waits to its clients. Call it without any lock. When it returns, all
// that was posted before is on its way.
func (s *Server) Deliver() {
	h := &s.hub
	if !h.mail.waits.Load() {
		return
	}
	h.delivering.Lock()
	defer h.delivering.Unlock()
	h.mail.Lock()
	to := h.mail.to
	h.mail.to = nil
	h.mail.Unlock()
	for _, c := range to {
		c.collect()
	}
	for _, c := range to { // all have theirs before the first is written: the sender may be among them
		c.write()
	}
	h.mail.Lock()
	h.mail.waits.Store(len(h.mail.to) > 0)
	h.mail.Unlock()
}

// takeMail empties the mail.
func (c *Conn) takeMail() []*pubsub.Message {
	c.mail.Lock()
	defer c.mail.Unlock()
	list := c.mail.list
	c.mail.list, c.mail.bytes = nil, 0
	c.mail.waits.Store(false)
	return list
}
