package compactions

import (
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// backoffDuration is how long compactions are suspended after one fails.
const backoffDuration = 5 * time.Second

// pollInterval is how often a waiting compaction is retried. It also starts as soon as a running one
// finishes.
const pollInterval = 100 * time.Millisecond

// Scheduler wraps Pebble's default scheduler, for one database. The default polls ten times a second for as
// long as the database is open, which is most of an idle process's cost. Scheduler polls only while a
// compaction is waiting.
type Scheduler struct {
	*pebble.ConcurrencyLimitScheduler // without its ticker
	timer                             *time.Timer
	closed                            atomic.Bool
	backoffUntil                      atomic.Pointer[time.Time] // compactions are suspended until this time
}

// New returns a scheduler for a database that is about to be opened.
func New() *Scheduler {
	return &Scheduler{ConcurrencyLimitScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()}
}

// Backoff suspends compactions for backoffDuration. Call it when one fails because the disk is full.
func (s *Scheduler) Backoff() {
	until := time.Now().Add(backoffDuration)
	s.backoffUntil.Store(&until)
}

func (s *Scheduler) backingOff() bool {
	until := s.backoffUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// backoffDB hides a database's waiting compactions during a backoff.
type backoffDB struct {
	pebble.DBForCompaction
	scheduler *Scheduler
}

// GetWaitingCompaction implements pebble.DBForCompaction.
func (p backoffDB) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	if p.scheduler.backingOff() {
		return false, pebble.WaitingCompaction{}
	}
	return p.DBForCompaction.GetWaitingCompaction()
}

// Register implements pebble.CompactionScheduler.
func (s *Scheduler) Register(goroutines int, db pebble.DBForCompaction) {
	s.ConcurrencyLimitScheduler.Register(goroutines, backoffDB{db, s})
	s.timer = time.AfterFunc(pollInterval, s.poll)
}

// TrySchedule implements pebble.CompactionScheduler.
func (s *Scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	var ok bool
	var handle pebble.CompactionGrantHandle
	if !s.backingOff() {
		ok, handle = s.ConcurrencyLimitScheduler.TrySchedule()
	}
	if !ok && !s.closed.Load() {
		s.timer.Reset(pollInterval)
	}
	return ok, handle
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. The concurrency limit may have
// risen.
func (s *Scheduler) UpdateGetAllowedWithoutPermission() { s.timer.Reset(0) }

// Unregister implements pebble.CompactionScheduler.
func (s *Scheduler) Unregister() {
	s.closed.Store(true)
	s.timer.Stop()
	s.ConcurrencyLimitScheduler.Unregister()
}

// poll acquires a grant, if one is available, and releases it. The release starts a waiting compaction.
func (s *Scheduler) poll() {
	if ok, handle := s.TrySchedule(); ok {
		handle.Done()
	}
}
