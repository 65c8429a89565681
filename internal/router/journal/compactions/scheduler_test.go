package compactions

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// database has a compaction that waits for a permission.
type database struct {
	allowed atomic.Int64
	asked   atomic.Int64
	waits   atomic.Bool
	ran     chan pebble.CompactionGrantHandle
}

func (d *database) GetAllowedWithoutPermission() int {
	d.asked.Add(1)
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

// TestACompactionThatWaitsIsLetIn as soon as another may run beside the first, and nothing is
// looked at while none waits.
func TestACompactionThatWaitsIsLetIn(t *testing.T) {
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
		asked := d.asked.Load()
		<-time.After(time.Hour)
		if n := d.asked.Load(); n > asked+1 {
			t.Errorf("idle, it looked %d times in an hour", n-asked)
		}
		s.Unregister()
		if ok, _ := s.TrySchedule(); ok {
			t.Error("a compaction of a closed database")
		}
		asked = d.asked.Load()
		<-time.After(time.Hour)
		if n := d.asked.Load(); n != asked {
			t.Error("closed, it is looked at")
		}
	})
}

// TestCompactionsRest after one that failed, although Pebble would try again at once.
func TestCompactionsRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &database{ran: make(chan pebble.CompactionGrantHandle, 1)}
		d.allowed.Store(1)
		s := New()
		s.Register(2, d)
		began := time.Now()
		_, failing := s.TrySchedule()
		s.Rest()
		d.waits.Store(true)
		if ok, _ := s.TrySchedule(); ok {
			t.Fatal("it runs again at once")
		}
		failing.Done()
		(<-d.ran).Done()
		if waited := time.Since(began); waited < restFor || waited > 2*restFor {
			t.Errorf("it ran again after %v", waited)
		}
		s.Unregister()
	})
}
