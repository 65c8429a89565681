package pubsub

import (
	"container/heap"
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// Servers remove expired keys by themselves, and tell nobody which. But the router sees when a key
// is given an expiry, and which one a key has that is read. So the board can tell in time that a
// key has expired. It does not know of keys that were written before anybody wanted to be told, and
// that nobody has read since.

// place is a key in its database.
type place struct {
	db  kv.DB
	key string
}

// alarm is a key that will expire.
type alarm struct {
	place
	at    int64 // milliseconds, by the clock of Board.Changed
	index int   // in alarms.next
}

// alarms are the keys that will expire.
type alarms struct {
	at    map[place]*alarm
	next  queue
	bytes int
}

// Next is when Ring has something to do, in milliseconds; math.MaxInt64: never.
func (b *Broker) Next() int64 {
	if len(b.alarms.next) == 0 {
		return math.MaxInt64
	}
	return b.alarms.next[0].at
}

// Ring tells of the keys that have expired.
func (b *Broker) Ring(now int64) {
	for b.Next() <= now {
		a := heap.Pop(&b.alarms.next).(*alarm)
		b.dropped(a)
		b.forget(0, []byte(a.key))
		b.notify(a.db, []byte(a.key), command.EventExpired)
	}
}

// Changed tells of what a client's command has done to a key. now is in milliseconds, by a clock
// that never goes back.
func (b *Broker) Changed(c *step.Change, key []byte, now int64) {
	switch {
	case c.All:
		b.unsetAll(c.DB)
		if !c.More { // FLUSHALL is told once
			b.ForgetAll()
		}
		return
	case c.Doubtful:
		b.forget(c.Conn, key)
		return
	case c.Changed():
		b.forget(c.Conn, key)
	}
	if b.events.any() {
		var room [6]command.Event
		for _, e := range c.Events(room[:0]) {
			b.notify(c.DB, key, e)
		}
	}
	if c.Exists && c.TTL > 0 {
		b.set(place{c.DB, string(key)}, now+c.TTL+1) // not before it has
	} else if c.Changed() && len(b.alarms.at) > 0 {
		b.unset(place{c.DB, string(key)})
	}
}

// set sets the alarm of a key, if anybody wants to know when it expires.
func (b *Broker) set(p place, at int64) {
	_, tracked := b.tracking.keys[p.key]
	if !tracked && b.tracking.broadcast == 0 && !(b.events.any() && b.events.has('x')) {
		b.unset(p)
		return
	}
	a := b.alarms.at[p]
	if a != nil {
		a.at = at
		heap.Fix(&b.alarms.next, a.index)
		return
	}
	if b.tracking.limit > 0 && len(b.alarms.at) >= b.tracking.limit || b.alarms.bytes > trackedBytes {
		b.forget(0, []byte(p.key)) // now, for nobody would tell later
		return
	}
	a = &alarm{place: p, at: at}
	b.alarms.at[p] = a
	b.alarms.bytes += len(p.key) + overhead
	heap.Push(&b.alarms.next, a)
}

func (b *Broker) unset(p place) {
	if a := b.alarms.at[p]; a != nil {
		heap.Remove(&b.alarms.next, a.index)
		b.dropped(a)
	}
}

func (b *Broker) dropped(a *alarm) {
	delete(b.alarms.at, a.place)
	b.alarms.bytes -= len(a.key) + overhead
}

// unsetAll forgets the alarms of a database, or of all.
func (b *Broker) unsetAll(db kv.DB) {
	for p := range b.alarms.at {
		if db == step.AllDatabases || p.db == db {
			b.unset(p)
		}
	}
}

// queue is a heap of alarms, the next one first.
type queue []*alarm

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].at < q[j].at }
func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

// Push implements heap.Interface.
func (q *queue) Push(a any) {
	a.(*alarm).index = len(*q)
	*q = append(*q, a.(*alarm))
}

// Pop implements heap.Interface.
func (q *queue) Pop() any {
	last := len(*q) - 1
	a := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return a
}
