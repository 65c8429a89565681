package pubsub

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// Tracker is a client that has a cache, and how it wants to be told what to forget (CLIENT
// TRACKING).
type Tracker struct {
	Redirect step.ConnID // who is told in its place; 0: itself
	NoLoop   bool        // it is not told of its own writes
	// Prefixes are the beginnings of the keys that it is told of, whether it has read them or not.
	// nil: it is told of what it has read.
	Prefixes []string
}

// tracking has the keys that clients have read. As in Redis, a key stands for all keys of that
// name, in whichever database.
type tracking struct {
	keys      map[string][]step.ConnID
	limit     int // keys; 0: none
	readers   int // of all keys together
	bytes     int // of the keys and their readers
	trackers  int
	broadcast int // trackers with Prefixes
}

// size is what a tracked key counts, in bytes.
func size(key string, readers []step.ConnID) int { return len(key) + overhead + 8*len(readers) }

// Track lets a client be told what to forget.
func (b *Broker) Track(id step.ConnID, t Tracker) {
	b.Untrack(id)
	b.client(id).tracker = &t
	b.tracking.trackers++
	if t.Prefixes != nil {
		b.tracking.broadcast++
	}
}

// Untrack ends that. What the client has read is forgotten once it is written, or with the last
// tracker.
func (b *Broker) Untrack(id step.ConnID) {
	c := b.clients[id]
	if c == nil || c.tracker == nil {
		return
	}
	if c.tracker.Prefixes != nil {
		b.tracking.broadcast--
	}
	c.tracker = nil
	if b.tracking.trackers--; b.tracking.trackers == 0 {
		b.forgetAll()
	}
}

// Trackers is how many clients are told what to forget.
func (b *Broker) Trackers() int { return b.tracking.trackers }

// Tracked is how many keys are tracked, and how many readers they have together.
func (b *Broker) Tracked() (keys, readers int) { return len(b.tracking.keys), b.tracking.readers }

// Prefixes is how many different beginnings of keys clients want to be told of.
func (b *Broker) Prefixes() int {
	all := map[string]struct{}{}
	for _, c := range b.clients {
		if c.tracker != nil {
			for _, p := range c.tracker.Prefixes {
				all[p] = struct{}{}
			}
		}
	}
	return len(all)
}

// SetLimit changes how many keys may be tracked; 0: any number.
func (b *Broker) SetLimit(keys int) {
	b.tracking.limit = keys
	b.evict()
}

// Remember notes that a client is about to read a key. It must be called before the read begins.
// Then nobody can change the key between the two without the client being told.
//
// It returns whether that was not noted before.
func (b *Broker) Remember(id step.ConnID, key []byte) bool {
	t := &b.tracking
	readers, known := t.keys[string(key)]
	if slices.Contains(readers, id) {
		return false
	}
	t.readers++
	if t.bytes += 8; !known {
		t.bytes += size(string(key), nil)
	}
	t.keys[string(key)] = append(readers, id)
	b.evict()
	return true
}

// Unread takes back what Remember has noted: the client did not read the key after all.
func (b *Broker) Unread(id step.ConnID, key string) {
	t := &b.tracking
	readers := t.keys[key]
	at := slices.Index(readers, id)
	if at < 0 {
		return
	}
	t.readers--
	t.bytes -= 8
	if readers = slices.Delete(readers, at, at+1); len(readers) > 0 {
		t.keys[key] = readers
		return
	}
	t.bytes -= size(key, nil)
	delete(t.keys, key)
}

// evict lets go of keys past the limits. Their readers must forget them, since they would not be
// told of changes any more.
func (b *Broker) evict() {
	t := &b.tracking
	for key := range t.keys {
		if (t.limit == 0 || len(t.keys) <= t.limit) && t.bytes <= trackedBytes {
			return
		}
		b.forget(0, []byte(key))
	}
}

// forget tells those who may have the key in their caches to forget it. by is who has changed it;
// 0: nobody.
func (b *Broker) forget(by step.ConnID, key []byte) {
	t := &b.tracking
	if t.trackers == 0 {
		return
	}
	m := &Message{Kind: Invalidate, Text: append([]byte{}, key...)}
	if readers, known := t.keys[string(key)]; known {
		delete(t.keys, string(key))
		t.bytes -= size(string(key), readers)
		t.readers -= len(readers)
		for _, id := range readers {
			if c := b.clients[id]; c != nil && c.tracker != nil && c.tracker.Prefixes == nil {
				b.invalidate(id, c.tracker, by, m)
			}
		}
	}
	if t.broadcast == 0 {
		return
	}
	for id, c := range b.clients {
		if c.tracker == nil {
			continue
		}
		if at := slices.IndexFunc(c.tracker.Prefixes, func(p string) bool { return strings.HasPrefix(string(key), p) }); at >= 0 {
			b.invalidate(id, c.tracker, by, &Message{Kind: Invalidate, Text: m.Text, Broadcast: true, Pattern: c.tracker.Prefixes[at]})
		}
	}
}

// ForgetAll tells all caches to forget everything.
func (b *Broker) ForgetAll() {
	if b.tracking.trackers == 0 {
		return
	}
	b.forgetAll()
	m := &Message{Kind: Invalidate}
	for id, c := range b.clients {
		if c.tracker != nil {
			b.invalidate(id, c.tracker, 0, m)
		}
	}
}

func (b *Broker) forgetAll() {
	clear(b.tracking.keys)
	b.tracking.bytes, b.tracking.readers = 0, 0
}

func (b *Broker) invalidate(id step.ConnID, t *Tracker, by step.ConnID, m *Message) {
	switch {
	case t.NoLoop && id == by:
	case t.Redirect == 0:
		b.Post(id, m)
	default:
		redirected := *m
		redirected.Redirected, redirected.Client = true, id
		if !b.Post(t.Redirect, &redirected) {
			b.Post(id, &Message{Kind: Unreachable, Client: t.Redirect})
		}
	}
}
