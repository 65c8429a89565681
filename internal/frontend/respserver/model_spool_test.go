//go:build linux && !portable

package respserver

import (
	"sync/atomic"
	"syscall"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/spooldisk"
	"github.com/distributedstorage/ds/internal/transport/spool"
)

// diskState is how the spool's disk behaves throughout a seed.
type diskState int

const (
	diskWorks diskState = iota
	diskSmall
	diskFull
	diskFails  // some of its writes
	diskFrozen // no write returns
)

// drawDisk returns a disk whose calls return when the scheduler lets them.
func (m *model) drawDisk(blockBytes int) spool.Disk {
	m.disk = []diskState{diskWorks, diskWorks, diskWorks, diskSmall, diskFull, diskFails, diskFrozen}[m.rand.IntN(7)]
	disk := spooldisk.New(1 << 30)
	switch m.disk {
	case diskSmall:
		disk.Room.Store(int64(20 * blockBytes))
	case diskFull:
		disk.Room.Store(0)
	}
	var calls atomic.Int64
	disk.BeforeRead = func() error {
		m.host.scheduler.park(int(calls.Add(-1)), always)
		return nil
	}
	disk.BeforeWrite = func() error {
		m.host.scheduler.park(int(calls.Add(-1)), func() bool { return m.disk != diskFrozen })
		if m.disk == diskFails && disk.Writes.Load()%5 == 0 {
			return syscall.EIO
		}
		return nil
	}
	return disk
}

// advanceClock lets timers fire. The race detector does not order their goroutines after the model, so the lock must.
func (h *fakeHost) advanceClock(d time.Duration) {
	defer require.AdvanceClock(d)
	h.mu.Lock()
	defer h.mu.Unlock()
}

// passTime runs when no event is possible, and reports whether the spool has caused one.
func (m *model) passTime() bool {
	m.host.advanceClock(spool.Delay + spool.Tick)
	if m.disk == diskFrozen && m.reapedAt != m.countProgress() {
		m.reapedAt = m.countProgress()
		m.host.advanceClock(defaultReapInterval)
		m.server.reapIdle(m.server.unixSeconds())
		synctest.Wait()
	}
	return len(m.host.scheduler.listReady()) > 0
}

func (m *model) countProgress() int64 { return m.server.stats.in.Load() + m.server.stats.out.Load() }

// beginSlowUpload takes the whole request budget and its overdraft, so that only grants are left.
func (m *model) beginSlowUpload() {
	b := &m.server.requests
	m.slowUpload = &requestAccount{wake: func() {}}
	b.charge(m.slowUpload, requestUsage{bytes: b.configured})
	b.mayRead(m.slowUpload, nextInput{})
	if m.rand.IntN(2) == 0 {
		m.server.ShareMemory(1<<30, -1<<30) // few grants fit then
	}
}

// outlastSlowUpload runs when no event is possible, and reports whether it has caused one. If the disk works, all
// clients must have finished before the upload ends.
func (m *model) outlastSlowUpload() bool {
	if m.slowUpload == nil {
		return false
	}
	if m.disk == diskWorks {
		m.checkOutcomes()
	}
	m.server.requests.charge(m.slowUpload, requestUsage{})
	m.slowUpload = nil
	return true
}

// checkSpoolBounds requires that grants and input on its way to the spool stay within their limits.
func (m *model) checkSpoolBounds() {
	const readBytes = 2 * 64 << 10 // one read that was planned, and one that was scheduled already
	b, granted := &m.server.requests, int64(0)
	for _, k := range m.clients {
		c := k.conn
		granted += c.account.granted
		m.reach(repliesSpooled, c.out.Backlog().Disk > 0)
		m.reach(jobSpooled, c.out.Backlog().Disk > 0 && c.mu.jobs.Len() > 0)
		m.reach(tlsSpooled, c.out.Backlog().Disk > 0 && k.tls != nil)
		m.reach(execThrottled, c.account.waits && c.account.input.isExec)
		if tx := c.mu.spooledTx; tx != nil {
			m.reach(multiSpooled, tx.queue.Usage().Disk > 0)
			m.reach(multiStuck, tx.queue.Usage().Refused)
		}
		if in := c.mu.spooled; in != nil {
			m.reach(inputLoaded, in.loading)
			m.reach(inputStuck, in.isStuck())
			m.reach(endSpooled, in.ended)
			m.reach(pipelineSpooled, c.collectFacts().next() == moveSpool)
			if held := int64(in.queue.Usage().Memory); held > max(exemptBytes, b.configured/64)+readBytes {
				m.fail(k, "%d bytes of its input wait for the disk", held)
			}
		}
	}
	m.reach(inputGranted, granted > 0)
	if granted != b.mu.granted || granted > b.configured/2 {
		m.t.Fatalf("seed %d: the budget counts grants of %d bytes, its accounts %d", m.seed, b.mu.granted, granted)
	}
}

func (m *model) reach(state string, isReached bool) {
	if isReached {
		m.reached[state]++
	}
}

// turnCounts counts the turns that pass a client while it waits for the overdraft. A turn is identified by the number of
// its command, from 1.
type turnCounts struct {
	awaited, held uint64
	ahead         map[*modelClient]bool // the clients that may have one turn before it
}

// checkTurns requires that a waiting client sees at most one turn of each client ahead of it, and none of any other.
func (m *model) checkTurns() {
	holder := m.server.requests.mu.overdraft
	for _, k := range m.clients {
		if a := &k.conn.account; !a.awaitsOverdraft {
			k.turns.awaited = 0
		} else if k.turns.awaited != 1+a.usage.commands {
			k.turns.awaited, k.turns.ahead = 1+a.usage.commands, map[*modelClient]bool{}
			for _, other := range m.clients {
				k.turns.ahead[other] = other.conn.account.awaitsOverdraft || holder == &other.conn.account
			}
		}
	}
	for _, k := range m.clients {
		if holder != &k.conn.account || k.turns.held == 1+holder.turnCommand {
			continue
		}
		k.turns.held = 1 + holder.turnCommand
		for _, waiter := range m.clients {
			if w := &waiter.turns; w.awaited != 0 {
				if !w.ahead[k] {
					m.fail(waiter, "%s has passed it in the queue", k.name)
				}
				w.ahead[k] = false
			}
		}
	}
}
