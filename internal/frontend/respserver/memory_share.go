package respserver

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/sys/heaproom"
)

// The tables that clients fill have shares of the router's total. Caches also give way when no memory is free. The
// other tables can't shrink, so they refuse to grow. Their limits ignore the free memory, because a large transaction
// must not make another client's command fail.

const (
	// connectionBytes is the memory of a connection, with its socket.
	connectionBytes = 16 << 10
	// idleConnectionBytes is the memory of one that has no pending command, with the least allowance of input.
	idleConnectionBytes = 7 << 10
	// exemptStateBytes is the resp.Session.StateBytes that any connection may have.
	exemptStateBytes = 8 << 10
	// minAllowance and maxAllowance bound memoryShare.allowance.
	minAllowance, maxAllowance = 512, 4 << 20
	// busyAllowances is the number of allowances that a busy connection can hold at once.
	busyAllowances = 4
	// maxOutboxBuffer is the largest buffer that a connection's outbox keeps.
	maxOutboxBuffer = 64 << 10

	// The fractions of the total: for tracked keys and again for their timers, for compiled scripts, for the
	// connections' allowances, and the least that subscriptions and state leave to one command.
	trackingShare, scriptShare, allowanceShare, workShare = 4, 2, 16, 4
	// Listings of keys together leave this fraction of the room for a command. Each one has at least the second.
	unlistedShare, minListingShare = 3, 128
	// evictionShare is the fraction of its budget by which tracking shrinks at a time. Each eviction sends a message.
	evictionShare = 8
)

// memoryShare holds the figures from which the limits of the tables follow, in bytes.
type memoryShare struct {
	total, free atomic.Int64 // see step.Effects; total is unlimitedBytes if the router has none
	transaction atomic.Int64 // step.Effects.TxnRoom
	connections atomic.Int64 // their number
	tls         atomic.Int64 // what their TLS may come to hold, with that of the reserved ones
	state       atomic.Int64 // of all sessions, beyond exemptStateBytes each
	// allowance is an equal part of allowanceShare. It caps each amount that a connection may hold outside the budgets:
	// one read, a partial command, an open transaction and pending commands. Otherwise their sum would have no bound.
	allowance atomic.Int64
	fitting   sync.Mutex // keeps the loops' limits equal to allowance

	subscriptions atomic.Int64 // as of the latest withBroker
	caches        atomic.Int64 // as of the latest fitTables, with durable code
}

const unlimitedBytes = math.MaxInt / 4

func (m *memoryShare) init(total int64) {
	if total == 0 {
		total = unlimitedBytes
	}
	m.total.Store(total)
	m.free.Store(total)
}

// capExemption returns the part of an exemption that a connection has now.
func (m *memoryShare) capExemption(bytes int) int { return min(bytes, int(m.allowance.Load())) }

// countConnsLocked must follow each change of s.mu.conns.
func (s *Server) countConnsLocked() {
	count := int64(len(s.mu.conns))
	s.memory.connections.Store(count)
	heaproom.SetSockets(count)
	s.fitAllowance()
}

// fitAllowance must follow each change of the total, or of the number of connections.
func (s *Server) fitAllowance() {
	m := &s.memory
	m.fitting.Lock()
	defer m.fitting.Unlock()
	equalPart := m.total.Load() / allowanceShare / max(1, m.connections.Load())
	bytes := min(max(equalPart, minAllowance), maxAllowance)
	m.allowance.Store(bytes)
	s.permits.limit.Store(max(minPermits, m.total.Load()/allowanceShare/permitBytes))
	for _, loop := range s.cfg.Loops {
		loop.LimitReads(int(bytes))
	}
}

// countRoom returns the memory for one command, and that by which subscriptions and state may still grow.
func (m *memoryShare) countRoom() (work, growth int64) {
	total := m.total.Load()
	work = max(total-m.countTableBytes(), total/workShare)
	return work, max(0, work-max(total/workShare, m.countConnectionBytes(idleConnectionBytes)))
}

// countConnectionBytes returns the memory of all connections, given that of one without TLS.
func (m *memoryShare) countConnectionBytes(each int64) int64 {
	return each*m.connections.Load() + m.tls.Load()
}

// countTableBytes returns the memory of subscriptions and state.
func (m *memoryShare) countTableBytes() int64 { return m.subscriptions.Load() + m.state.Load() }

// ClientBytes returns the value for step.Effects.ClientBytes.
func (s *Server) ClientBytes() int64 {
	return s.ClientTableBytes() + s.requests.used() + s.commands.used.Load() + s.replies.used.Load() - s.replies.lent.Load()
}

// ClientTableBytes returns the value for step.Effects.ClientTableBytes.
func (s *Server) ClientTableBytes() int64 {
	m := &s.memory
	return m.countConnectionBytes(connectionBytes) + m.countTableBytes() + m.caches.Load()
}

// CountBorrowedBytes returns the memory that only the clients can free, beyond what countRoom allows in the router's
// own total.
func (s *Server) CountBorrowedBytes() int64 {
	own, m := s.cfg.Settings.Core.TotalBytes, &s.memory
	return max(0, m.countTableBytes()+max(own/workShare, m.countConnectionBytes(idleConnectionBytes))-own)
}

// hasMemoryForConns reports whether that many idle connections fit into the total. Neither an index nor the clients'
// tables take the last workShare of it. Beyond half of the router's own total, the process must also have the memory
// now, with room for all allowances: a pool opens its connections before it uses them.
func (s *Server) hasMemoryForConns(count int) bool {
	own, m := s.cfg.Settings.Core.TotalBytes, &s.memory
	bytes := int64(count)*idleConnectionBytes + m.tls.Load()
	room := max(m.total.Load(), own) - m.countTableBytes()
	if bytes > max(room, own/workShare) {
		return false
	}
	growth := busyAllowances * (m.total.Load() / allowanceShare)
	return own == 0 || bytes <= own/2 || heaproom.HasRoom(growth)
}

// ShareMemory takes step.Effects.TotalBytes and FreeBytes, and fits the budgets for requests and commands to them. The
// reply budget keeps its size, because it is enforced by disconnecting clients.
func (s *Server) ShareMemory(total, free int64) {
	before := s.memory.total.Swap(total)
	if total != before {
		s.fitAllowance()
	}
	s.memory.free.Store(free)
	s.requests.share(free)
	s.commands.limit.Store(step.ShareOf(s.commands.configured, s.commands.used.Load(), free))
}

// SetTransactionRoom takes step.Effects.TxnRoom.
func (s *Server) SetTransactionRoom(bytes int64) { s.memory.transaction.Store(bytes) }

// fitTables sets the limits of the broker's tables and of the script cache, and records their sizes. Call it with
// no lock held.
func (s *Server) fitTables() {
	m := &s.memory
	total, free := m.total.Load(), m.free.Load()
	var caches int
	s.withBroker(func(b *pubsub.Broker) {
		budget, used := min(pubsub.MaxTrackedBytes, total/trackingShare), int64(max(b.TrackedBytes()))
		b.LimitTrackedBytes(int(max(step.ShareOf(budget, used, free), used-max(budget, used)/evictionShare)))
		keys, timers := b.TrackedBytes()
		caches = keys + timers

		_, growth := m.countRoom()
		b.LimitSubscriptionMemory(b.SubscriptionMemory() + int(growth))
	})
	s.Deliver()

	s.scripts.Lock()
	defer s.scripts.Unlock()
	budget := min(script.MaxCompiledBytes, total/scriptShare)
	s.scripts.LimitCompiled(int(step.ShareOf(budget, int64(s.scripts.CompiledBytes()), free)))
	m.caches.Store(int64(caches + s.scripts.CompiledBytes() + s.scripts.CountDurableBytes()))
}

// setRoomLocked sets the memory that the session's next commands may use.
func (c *Conn) setRoomLocked() {
	work, growth := c.server.memory.countRoom()
	replies := &c.server.replies
	othersExcess := max(0, -replies.unused(replies.used.Load()-c.mu.replyCharge))
	c.mu.session.SetRoom(resp.Room{
		Work: int(work), State: int(exemptStateBytes + c.mu.stateCharge + growth),
		Listing:     int(max(work-work/unlistedShare-othersExcess, work/minListingShare, 1)),
		Transaction: int(c.server.memory.transaction.Load()),
		Allowance:   int(c.server.memory.allowance.Load()),
	})
}

// chargeStateLocked sets the connection's charge for a resp.Session.StateBytes.
func (c *Conn) chargeStateLocked(bytes int) {
	chargeExcess(&c.server.memory.state, &c.mu.stateCharge, bytes-exemptStateBytes)
}

// trimBuffersLocked limits the buffers that the connection keeps for reuse to twice its allowance.
func (c *Conn) trimBuffersLocked() {
	bytes := 2 * int(c.server.memory.allowance.Load())
	c.mu.session.TrimBuffers(heaproom.LimitReuse(bytes))
	if outbox := min(maxOutboxBuffer, bytes/4); outbox != c.mu.outboxBuffer {
		c.mu.outboxBuffer = outbox
		c.out.SetMaxIdleBuffer(outbox)
	}
}

// fitInputLocked frees what no budget counts of a waiting connection's input buffer, unless its allowance covers that.
func (c *Conn) fitInputLocked() {
	if c.server.memory.capExemption(usualLoadBytes) < usualLoadBytes {
		c.mu.session.FitInput()
	}
}
