package pubsub

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// interest is a client's subscription to a channel, or its entry for a key that it has read.
type interest struct {
	client step.ConnID
	name   string
}

// model is a broker without lists, heaps or counters. It applies the rules to each interest separately.
type model struct {
	subscriptions, reads map[interest]bool
	trackers             map[step.ConnID]Tracker
	reading              map[step.ConnID]bool
	deadlines            map[string]int64
	closed               map[step.ConnID]bool // their IDs are never used again
	posted               []string             // as in rig.received
}

func (m *model) publish(channel string) {
	for s := range m.subscriptions {
		if s.name == channel {
			m.posted = append(m.posted, fmt.Sprintf("%d:hi %s", s.client, channel))
		}
	}
}

func (m *model) invalidate(writer step.ConnID, key string) {
	for read := range m.reads {
		if read.name != key {
			continue
		}
		tracker, tracks := m.trackers[read.client]
		suppressed := tracker.NoLoop && read.client == writer
		if tracks && !suppressed {
			m.posted = append(m.posted, fmt.Sprintf("%d:%s", max(read.client, tracker.Redirect), key))
		}
		stays := m.reading[read.client] && (suppressed || tracker.Redirect != 0)
		if !stays {
			delete(m.reads, read)
		}
	}
}

func (m *model) expire(now int64) {
	for key, at := range m.deadlines {
		if at <= now {
			delete(m.deadlines, key)
			m.invalidate(0, key)
		}
	}
}

func (m *model) removeClient(id step.ConnID) {
	maps.DeleteFunc(m.subscriptions, func(s interest, _ bool) bool { return s.client == id })
	maps.DeleteFunc(m.reads, func(read interest, _ bool) bool { return read.client == id })
	m.closed[id] = true
	delete(m.trackers, id)
	delete(m.reading, id)
	if len(m.trackers) == 0 {
		clear(m.reads)
	}
}

// maxTTL is in milliseconds, each of which has one event.
const maxTTL = 60

// Several clients share a few keys and channels. So each removal meets its entry at any position among
// others. In half of the bursts, ExpireKeys is called only after the last event, so that events meet overdue timers.
func TestBrokerAgreesWithModel(t *testing.T) {
	for seed := range require.Seeds(t, uint64(100)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		r := newRig(0)
		m := &model{
			subscriptions: map[interest]bool{}, reads: map[interest]bool{}, trackers: map[step.ConnID]Tracker{},
			reading: map[step.ConnID]bool{}, deadlines: map[string]int64{}, closed: map[step.ConnID]bool{},
		}
		var now int64
		expire := func() {
			r.ExpireKeys(now)
			m.expire(now)
		}
		lags := false
		countEvent := draw.AfterBursts(rng, maxTTL, func() {
			expire()
			lags = rng.IntN(2) == 0
		})
		for ; now < 300; now++ {
			applyRandomEvent(rng, r, m, now)
			if !lags {
				expire()
			}
			countEvent()
			slices.Sort(m.posted)
			r.expect(t, m.posted...)
			m.posted = nil
			_, readers := r.Tracked()
			require.Equal(t, readers, len(m.reads)+countClosedReaders(r, m))
			require.Equal(t, r.NextExpiry(), slices.Min(append(slices.Collect(maps.Values(m.deadlines)), math.MaxInt64)))
			if t.Failed() {
				t.Fatalf("seed %d, event %d", seed, now)
			}
		}
	}
}

// countClosedReaders returns the entries that the broker may drop at any time.
func countClosedReaders(r *rig, m *model) (n int) {
	for _, readers := range r.tracking.keys {
		for _, id := range readers {
			if m.closed[id] {
				n++
			}
		}
	}
	return n
}

func applyRandomEvent(rng *rand.Rand, r *rig, m *model, now int64) {
	id, name := 1+step.ConnID(rng.IntN(5)), fmt.Sprint("n", rng.IntN(4))
	for m.closed[id] {
		id += 5
	}
	_, tracks := m.trackers[id]
	switch event := rng.IntN(20); {
	case !tracks:
		m.trackers[id] = []Tracker{{}, {NoLoop: true}, {Redirect: 10_000 + id}}[rng.IntN(3)]
		r.Track(id, m.trackers[id])
	case event < 8:
		ttl := 1 + rng.Int64N(maxTTL)
		r.TrackKey(id, []byte(name))
		r.KeyChanged(&step.Change{TTL: ttl, Change: command.Change{Command: command.Get, Exists: true}}, []byte(name), now)
		m.reads[interest{id, name}], m.deadlines[name] = true, now+ttl+1
	case event < 10:
		r.UntrackKey(id, name)
		delete(m.reads, interest{id, name})
	case event < 12:
		r.reportSet(id, name, 0, now)
		m.invalidate(id, name)
		delete(m.deadlines, name)
	case event < 14:
		m.reading[id] = !m.reading[id]
		r.SetReading(id, m.reading[id])
	case event < 17:
		r.Subscribe(id, Channel, name)
		m.subscriptions[interest{id, name}] = true
	case event == 17:
		r.Unsubscribe(id, Channel, name)
		delete(m.subscriptions, interest{id, name})
	case event == 18:
		r.Publish(Channel, []byte(name), []byte("hi"))
		m.publish(name)
	default:
		r.RemoveClient(id)
		m.removeClient(id)
	}
}
