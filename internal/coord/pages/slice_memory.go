package pages

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// Budget is the memory for large values and replies. memory.Pool implements it.
type Budget interface {
	Claim(reserved *int64, needs int64) bool
	Wait(client step.ConnID, reserved *int64, needs func() int64, resume func())
	Return(reserved *int64)
	Lend(bytes int64)
	Admit()
}

// sliceMemory is the reservation of one read of a snapshot. It implements tree.Memory.
//
// A read that has memory waits only for pages and time slices. The reply then takes over the memory, until the
// client has read it. A connection requests the next slice only after that, so a slow client holds one slice.
type sliceMemory struct {
	run      *LongRun
	client   step.ConnID
	reserved int64
	waiting  bool
	page     int // the largest page that the read has used or asked for; 0 if none is large
}

// ReservePage gets the memory for a slice that ends with an item of this size, and for the item's page. A read
// that has used another large page must not keep it while it waits, so it is aborted instead.
func (s *sliceMemory) ReservePage(bytes int) {
	holdsPage := s.page > 0
	if s.page = max(s.page, bytes); s.claim() {
		return
	}
	if holdsPage {
		tree.Abort()
	}
	s.await()
}

func (s *sliceMemory) needs() int64 { return 2 * int64(s.run.m.sliceLimit()+s.page) }

func (s *sliceMemory) claim() bool { return s.run.m.core.LargeMemory().Claim(&s.reserved, s.needs()) }

// await returns the reservation, and suspends the read until it has the memory that it needs.
func (s *sliceMemory) await() {
	budget := s.run.m.core.LargeMemory()
	budget.Return(&s.reserved)
	s.waiting = true
	budget.Wait(s.client, &s.reserved, s.needs, func() {
		s.waiting = false
		s.run.t.wake()
	})
	for s.waiting {
		s.run.EndCommand() // a read that has memory may need its place among the heavy runs
		s.run.t.suspend()
	}
}

// release returns the reservation.
func (s *sliceMemory) release() {
	budget := s.run.m.core.LargeMemory()
	budget.Return(&s.reserved)
	*s = sliceMemory{}
	budget.Admit()
}

// AuditMemory returns the bytes that reads of snapshots have reserved, the largest reservation, and how many
// reads wait. It is for tests.
func (m *Manager) AuditMemory() (reserved, largest int64, waiting int) {
	for _, open := range m.snapshots { //lint:order a sum
		for _, s := range open { //lint:order a sum
			if reserved, largest = reserved+s.memory.reserved, max(largest, s.memory.reserved); s.memory.waiting {
				waiting++
			}
		}
	}
	return reserved, largest, waiting
}
