package pubsub

import (
	"container/heap"
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// This file implements the timers that invalidate cached keys when they expire. A client caches only keys that
// it has read, and the router sees the TTL of each of those. The "expired" event comes from the core instead,
// which also finds the keys that no client has touched.

// dbKey is a key and its database.
type dbKey struct {
	db  kv.DB
	key string
}

// expiryTimer fires when a key expires.
type expiryTimer struct {
	dbKey
	step.Timer // in milliseconds, on the clock of Broker.KeyChanged
}

// timerOverhead is the memory of a timer beside its key's name, in bytes.
const timerOverhead = 112

// expiryTimers holds the timers, by key and by deadline.
type expiryTimers struct {
	byKey map[dbKey]*expiryTimer
	peak  kv.MapPeak // of byKey
	heap  step.TimerHeap[*expiryTimer]
	bytes int
}

// NextExpiry returns the time in milliseconds at which ExpireKeys next has work, or math.MaxInt64 if no
// timer is set.
func (b *Broker) NextExpiry() int64 {
	if len(b.timers.heap) == 0 {
		return math.MaxInt64
	}
	return b.timers.heap[0].At
}

// ExpireKeys sends the invalidations for the keys that have expired by now.
func (b *Broker) ExpireKeys(now int64) {
	for b.NextExpiry() <= now {
		a := heap.Pop(&b.timers.heap).(*expiryTimer)
		b.unindexTimer(a)
		b.invalidateKey(0, []byte(a.key))
	}
}

// KeyChanged sends the invalidations and notifications for a command's effect on a key, and updates the
// key's expiry timer. now is in milliseconds on a monotonic clock.
func (b *Broker) KeyChanged(c *step.Change, key []byte, now int64) {
	switch {
	case c.Read:
		if reader := b.clients[c.Conn]; reader != nil && reader.tracker != nil {
			b.TrackKey(c.Conn, key)
		}
		return
	case c.Expired:
		for _, e := range command.ExpiryEvents(c.EndsWithFields) {
			b.notify(c.DB, key, e)
		}
		return
	case c.Swapped:
		b.cancelTimers(c.DB)
		b.cancelTimers(c.OtherDB)
		b.InvalidateAll()
		return
	case c.All:
		b.cancelTimers(c.DB)
		if !c.More { // FLUSHALL invalidates only once, at its last database
			b.InvalidateAll()
		}
		return
	case c.Doubtful:
		b.invalidateKey(c.Conn, key)
		return
	case c.Changed():
		b.invalidateKey(c.Conn, key)
	}
	if b.events.Enabled() {
		var buf [6]command.Event
		for _, e := range c.Events(buf[:0]) {
			b.notify(c.DB, key, e)
		}
	}
	if c.Exists && c.TTL > 0 {
		b.setTimer(dbKey{c.DB, string(key)}, now+c.TTL+1) // +1, so that it never fires early
	} else if c.Changed() && len(b.timers.byKey) > 0 {
		b.cancelTimer(dbKey{c.DB, string(key)})
	}
}

// setTimer sets the expiry timer of a key if a client may have cached it, and cancels it otherwise.
func (b *Broker) setTimer(p dbKey, at int64) {
	if !b.tracking.mayBeCached(p.key) {
		b.cancelTimer(p)
		return
	}
	a := b.timers.byKey[p]
	if a != nil {
		a.At = at
		heap.Fix(&b.timers.heap, a.Index)
		return
	}
	a = &expiryTimer{dbKey: p, Timer: step.Timer{At: at}}
	b.timers.byKey[p] = a
	b.timers.bytes += len(p.key) + timerOverhead
	heap.Push(&b.timers.heap, a)
	b.evictTimers()
}

// evictTimers removes timers until they are within the limits. It invalidates their keys now instead of at expiry.
// The choice is random, because a timer may outlive its key's readers, and must not keep new keys out.
func (b *Broker) evictTimers() {
	for p := range b.timers.byKey {
		if !b.tracking.exceedsLimits(len(b.timers.byKey), b.timers.bytes) {
			return
		}
		b.cancelTimer(p)
		b.invalidateKey(0, []byte(p.key))
	}
}

func (b *Broker) cancelTimer(p dbKey) {
	if a := b.timers.byKey[p]; a != nil {
		heap.Remove(&b.timers.heap, a.Index)
		b.unindexTimer(a)
	}
}

func (b *Broker) unindexTimer(a *expiryTimer) {
	kv.DeleteEntry(&b.timers.byKey, &b.timers.peak, a.dbKey)
	b.timers.bytes -= len(a.key) + timerOverhead
}

// cancelTimers cancels the timers of one database, or of step.AllDatabases.
func (b *Broker) cancelTimers(db kv.DB) {
	for p := range b.timers.byKey {
		if db == step.AllDatabases || p.db == db {
			b.cancelTimer(p)
		}
	}
}
