package compactions

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// database is a fake with one compaction that waits for a grant.
type database struct {
	allowed atomic.Int64
	polls   atomic.Int64
	waits   atomic.Bool
	ran     chan pebble.CompactionGrantHandle
}

func (d *database) GetAllowedWithoutPermission() int {
	d.polls.Add(1)
	return int(d.allowed.Load())
}

func (d *database) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return d.waits.Load(), pebble.WaitingCompaction{}
}

func (d *database) Schedule(h pebble.CompactionGrantHandle) bool {
	d.waits.Store(false)
	d.ran <- h
	return true
}

// A waiting compaction starts as soon as the concurrency limit allows, and the scheduler does not poll
// while none waits.
func TestWaitingCompactionIsScheduled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &database{ran: make(chan pebble.CompactionGrantHandle, 1)}
		d.allowed.Store(1)
		s := New()
		s.Register(2, d)
		_, first := s.TrySchedule()
		if ok, _ := s.TrySchedule(); ok {
			t.Fatal("two run where one may")
		}
		d.waits.Store(true)
		<-time.After(time.Second)
		d.allowed.Store(2)
		second := <-d.ran
		first.Done()
		second.Done()
		polls := d.polls.Load()
		<-time.After(time.Hour)
		if n := d.polls.Load(); n > polls+1 {
			t.Errorf("idle, it looked %d times in an hour", n-polls)
		}
		s.Unregister()
		if ok, _ := s.TrySchedule(); ok {
			t.Error("a compaction of a closed database")
		}
		polls = d.polls.Load()
		<-time.After(time.Hour)
		if n := d.polls.Load(); n != polls {
			t.Error("closed, it is looked at")
		}
	})
}

// Compactions back off after a failure, although Pebble would retry immediately.
func TestCompactionsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &database{ran: make(chan pebble.CompactionGrantHandle, 1)}
		d.allowed.Store(1)
		s := New()
		s.Register(2, d)
		began := time.Now()
		_, failing := s.TrySchedule()
		s.Backoff()
		d.waits.Store(true)
		if ok, _ := s.TrySchedule(); ok {
			t.Fatal("it runs again at once")
		}
		failing.Done()
		(<-d.ran).Done()
		if waited := time.Since(began); waited < backoffDuration || waited > 2*backoffDuration {
			t.Errorf("it ran again after %v", waited)
		}
		s.Unregister()
	})
}
