package compactions

import (
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// restFor is how long compactions wait after one that failed.
const restFor = 5 * time.Second

// lookEvery is how often a compaction that waits is tried again. A running one that ends lets it in
// at once.
const lookEvery = 100 * time.Millisecond

// Scheduler is Pebble's own, for one database. That one looks ten times a second for as long as the
// database is open, which is most of what an idle server costs; this one does so only while a
// compaction waits.
type Scheduler struct {
	*pebble.ConcurrencyLimitScheduler // without its ticker
	look                              *time.Timer
	closed                            atomic.Bool
	rests                             atomic.Pointer[time.Time] // until then
}

// New is a scheduler for a database that is about to be opened.
func New() *Scheduler {
	return &Scheduler{ConcurrencyLimitScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()}
}

// Rest has compactions wait a while: one failed, because the disk is full.
func (s *Scheduler) Rest() {
	until := time.Now().Add(restFor)
	s.rests.Store(&until)
}

func (s *Scheduler) resting() bool {
	until := s.rests.Load()
	return until != nil && time.Now().Before(*until)
}

// patient is a database whose compactions do not wait while they rest.
type patient struct {
	pebble.DBForCompaction
	scheduler *Scheduler
}

// GetWaitingCompaction is that of pebble.DBForCompaction.
func (p patient) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	if p.scheduler.resting() {
		return false, pebble.WaitingCompaction{}
	}
	return p.DBForCompaction.GetWaitingCompaction()
}

// Register is that of pebble.CompactionScheduler.
func (s *Scheduler) Register(goroutines int, db pebble.DBForCompaction) {
	s.ConcurrencyLimitScheduler.Register(goroutines, patient{db, s})
	s.look = time.AfterFunc(lookEvery, s.again)
}

// TrySchedule is that of pebble.CompactionScheduler.
func (s *Scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	var ok bool
	var handle pebble.CompactionGrantHandle
	if !s.resting() {
		ok, handle = s.ConcurrencyLimitScheduler.TrySchedule()
	}
	if !ok && !s.closed.Load() {
		s.look.Reset(lookEvery)
	}
	return ok, handle
}

// UpdateGetAllowedWithoutPermission is that of pebble.CompactionScheduler: more may be allowed now.
func (s *Scheduler) UpdateGetAllowedWithoutPermission() { s.look.Reset(0) }

// Unregister is that of pebble.CompactionScheduler.
func (s *Scheduler) Unregister() {
	s.closed.Store(true)
	s.look.Stop()
	s.ConcurrencyLimitScheduler.Unregister()
}

// again takes a permission, if there is one, and gives it back: that lets in who waits.
func (s *Scheduler) again() {
	if ok, handle := s.TrySchedule(); ok {
		handle.Done()
	}
}
