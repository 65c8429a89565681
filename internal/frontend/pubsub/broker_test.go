package pubsub

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

// rig is a broker that records each posted message as one line.
type rig struct {
	*Broker
	received     []string
	disconnected step.ConnID // a client to which Post fails
}

func newRig(limit int) *rig {
	r := &rig{}
	r.Broker = New(limit, func(to step.ConnID, m *Message) bool {
		if to == r.disconnected {
			return false
		}
		text := string(m.Text)
		if m.Text == nil {
			text = "all"
		}
		r.received = append(r.received, strings.TrimSpace(fmt.Sprintf("%d:%s %s%s", to, text, m.Pattern, m.Name)))
		return true
	})
	return r
}

func (r *rig) expect(t *testing.T, want ...string) {
	t.Helper()
	slices.Sort(r.received)
	if !slices.Equal(r.received, want) {
		t.Errorf("received %q, want %q", r.received, want)
	}
	r.received = nil
}

// reportSet reports to the broker that a client has set a key.
func (r *rig) reportSet(writer step.ConnID, key string, ttl, now int64) {
	r.KeyChanged(&step.Change{Conn: writer, TTL: ttl, Change: command.Change{Command: command.Set, Wrote: true, Existed: true, Exists: true}}, []byte(key), now)
}

func TestPublishCountsEveryMessage(t *testing.T) {
	r := newRig(0)
	r.Subscribe(1, Channel, "news")
	r.Subscribe(1, Pattern, "n*")
	r.Subscribe(2, Pattern, "x*")
	r.Subscribe(2, Shard, "news")
	if n := r.Publish(Channel, []byte("news"), []byte("hi")); n != 2 {
		t.Errorf("sent %d", n)
	}
	r.expect(t, "1:hi n*news", "1:hi news")
	r.RemoveClient(1)
	if n := r.Publish(Channel, []byte("news"), []byte("hi")); n != 0 || r.NumActive(Channel)+r.NumActive(Pattern) != 1 {
		t.Errorf("sent %d; %d channels", n, r.NumActive(Channel))
	}
}

func TestSubscriptionsAreBounded(t *testing.T) {
	r := newRig(0)
	long := strings.Repeat("x", 1<<20)
	n := 0
	for n < 1000 && r.Subscribe(1, Channel, fmt.Sprint(long, n)) {
		n++
	}
	if n < 60 || n > 64 {
		t.Errorf("accepted %d names of 1 MiB", n)
	}
	if r.RemoveClient(1); !r.Subscribe(2, Channel, long) || r.bytes != len(long)+entryOverhead {
		t.Errorf("%d bytes are counted after all have left", r.bytes)
	}
}

func TestReadersAreInvalidatedOnce(t *testing.T) {
	r := newRig(0)
	r.Track(1, Tracker{})
	r.Track(2, Tracker{NoLoop: true})
	r.Track(3, Tracker{Redirect: 9})
	r.Track(4, Tracker{Prefixes: []string{"a", "b"}})
	for id := range step.ConnID(5) {
		r.TrackKey(id, []byte("b1"))
	}
	r.reportSet(2, "b1", 0, 0)
	r.expect(t, "1:b1", "4:b1 b", "9:b1")
	r.reportSet(2, "b1", 0, 0)
	r.expect(t, "4:b1 b")
	r.InvalidateAll()
	r.expect(t, "1:all", "2:all", "4:all", "9:all")
	r.disconnected = 9
	r.InvalidateAll()
	r.expect(t, "1:all", "2:all", "3:all", "4:all") // 3 is notified that its redirect target 9 is gone
	for id := range step.ConnID(5) {
		r.Untrack(id)
	}
	if keys, readers := r.Tracked(); r.WantsChanges() || keys+readers != 0 || r.tracking.bytes != 0 {
		t.Errorf("wants changes %v, %d keys, %d readers, %d bytes", r.WantsChanges(), keys, readers, r.tracking.bytes)
	}
}

// A key evicted from the tracking table is invalidated, since its later changes would go unreported.
func TestTrackedKeysAreBounded(t *testing.T) {
	r := newRig(10)
	r.Track(1, Tracker{})
	for i := range 25 {
		r.TrackKey(1, fmt.Append(nil, i))
	}
	if keys, readers := r.Tracked(); keys != 10 || readers != 10 || len(r.received) != 15 {
		t.Errorf("%d keys with %d readers are tracked, %d were invalidated", keys, readers, len(r.received))
	}
	r.SetTrackingLimit(4)
	if keys, _ := r.Tracked(); keys != 4 || len(r.received) != 21 {
		t.Errorf("%d keys are tracked, %d were invalidated", keys, len(r.received))
	}
	r.SetTrackingLimit(0)
	long := strings.Repeat("x", 1<<20)
	for i := range 200 {
		r.TrackKey(1, fmt.Append(nil, long, i))
	}
	if r.tracking.bytes > MaxTrackedBytes {
		t.Errorf("tracked keys use %d bytes", r.tracking.bytes)
	}
}

func TestExpiryNotifications(t *testing.T) {
	r := newRig(0)
	r.Track(1, Tracker{})
	r.TrackKey(1, []byte("k"))
	// a read reveals the TTL
	r.KeyChanged(&step.Change{TTL: 100, Change: command.Change{Command: command.Get, Exists: true}}, []byte("k"), 1000)
	r.reportSet(2, "other", 50, 1000) // not tracked, so it gets no timer
	if r.NextExpiry() != 1101 {
		t.Errorf("the next expiry timer is at %d", r.NextExpiry())
	}
	r.ExpireKeys(1100)
	r.expect(t)
	r.ExpireKeys(1101)
	r.expect(t, "1:k")
	events, _ := command.ParseEventFilter("Ex")
	r.SetEvents(events)
	r.Subscribe(3, Pattern, "*")
	for _, key := range []string{"a", "b", "c"} {
		r.TrackKey(1, []byte(key))
		r.KeyChanged(&step.Change{TTL: 50, Change: command.Change{Command: command.Get, Exists: true}}, []byte(key), 2000)
	}
	r.reportSet(2, "b", 0, 2010) // clears the TTL
	r.expect(t, "1:b")
	r.KeyChanged(&step.Change{TTL: 90, Change: command.Change{Command: command.Get, Exists: true}}, []byte("c"), 2010)
	r.ExpireKeys(2060)
	r.expect(t, "1:a")
	r.KeyChanged(&step.Change{Expired: true}, []byte("a"), 2060)
	r.expect(t, "3:a *__keyevent@0__:expired")
	r.KeyChanged(&step.Change{All: true, DB: 0}, nil, 2070)
	r.expect(t, "1:all")
	if r.NextExpiry() != math.MaxInt64 {
		t.Error("a flush leaves an expiry timer")
	}
}

// A write with an unknown outcome invalidates the key, but produces no keyspace notification.
func TestWritesWithUnknownOutcome(t *testing.T) {
	r := newRig(0)
	events, _ := command.ParseEventFilter("KEA")
	r.SetEvents(events)
	r.Subscribe(3, Pattern, "*")
	r.Track(1, Tracker{})
	r.TrackKey(1, []byte("k"))
	r.KeyChanged(&step.Change{Doubtful: true, Change: command.Change{Command: command.Set, Wrote: true, Exists: true}}, []byte("k"), 0)
	r.expect(t, "1:k")
}

func TestEventsFormatAsInRedis(t *testing.T) {
	for in, want := range map[string]string{"": "", "KEA": "AKE", "Kgg": "gK", "KEmn$": "$nKEm", "KEAnm": "AnKEm", "g$lshzxetdKE": "AKE", "AcoE": "AocE", "q": "?"} {
		e, ok := command.ParseEventFilter(in)
		if got := e.String(); ok && got != want || !ok && want != "?" {
			t.Errorf("%s becomes %s", in, got)
		}
	}
	for in, want := range map[string]bool{"": false, "KE": false, "A": false, "Kg": true, "En": true, "Em": true, "Eo": true, "Kc": true} {
		if e, _ := command.ParseEventFilter(in); e.Enabled() != want {
			t.Errorf("%q sends something: %v", in, e.Enabled())
		}
	}
}

func TestSwapInvalidatesAndCancelsTimers(t *testing.T) {
	r := newRig(0)
	r.Track(1, Tracker{})
	r.TrackKey(1, []byte("k"))
	r.KeyChanged(&step.Change{TTL: 50, Change: command.Change{Command: command.Get, Exists: true}}, []byte("k"), 1000)
	r.KeyChanged(&step.Change{Swapped: true, DB: 5, OtherDB: 0}, nil, 1010)
	r.expect(t, "1:all")
	if r.NextExpiry() != math.MaxInt64 {
		t.Error("a swap leaves an expiry timer")
	}
}

func TestChangedTTLsReorderTimers(t *testing.T) {
	r := newRig(0)
	r.Track(1, Tracker{})
	ttls := []int64{math.MaxInt32, math.MaxInt32, math.MaxInt32}
	for i, ttl := range []int64{20, 30, 40, 50, 60, 10, 5, 70, 80} {
		key := []byte{byte(i % 3)}
		r.TrackKey(1, key)
		r.KeyChanged(&step.Change{TTL: ttl, Change: command.Change{Command: command.Get, Exists: true}}, key, 0)
		if ttls[i%3] = ttl; r.NextExpiry() != slices.Min(ttls)+1 {
			t.Errorf("with the TTLs %d, the next timer is at %d", ttls, r.NextExpiry())
		}
	}
}

func TestClosedReadersAreDropped(t *testing.T) {
	r := newRig(0)
	for id := range step.ConnID(1000) {
		r.Track(1+id, Tracker{})
		r.TrackKey(1+id, []byte("k"))
		if id > 0 {
			r.RemoveClient(1 + id)
		}
	}
	if _, readers := r.Tracked(); readers > 4 || r.tracking.bytes != trackedSize("k", r.tracking.keys["k"]) {
		t.Errorf("%d readers take %d bytes", readers, r.tracking.bytes)
	}
	r.reportSet(0, "k", 0, 0)
	r.expect(t, "1:k")
}

func TestOnlyMatchingPrefixesSetTimers(t *testing.T) {
	r := newRig(0)
	r.Track(1, Tracker{Prefixes: []string{"a"}})
	r.reportSet(2, "b1", 10, 0)
	r.reportSet(2, "a1", 20, 0)
	r.expect(t, "1:a1 a")
	require.Equal(t, r.NextExpiry(), 21)
	r.ExpireKeys(21)
	r.expect(t, "1:a1 a")
}

// Each key is invalidated by its expiry time, whether its timer fires or is evicted.
func TestTimersAreBounded(t *testing.T) {
	const keys = 100
	for _, limit := range []int{0, 1000, 5000} {
		r := newRig(0)
		r.Track(1, Tracker{Prefixes: []string{""}, NoLoop: true})
		r.LimitTrackedBytes(2 * limit)
		for i := range keys {
			r.reportSet(1, fmt.Sprint(i), 10, 0)
		}
		_, before := r.TrackedBytes()
		r.LimitTrackedBytes(limit)
		if _, after := r.TrackedBytes(); before > 2*limit || after > limit || after < limit/2 {
			t.Errorf("limit %d: timers use %d bytes, and then %d", limit, before, after)
		}
		r.ExpireKeys(11)
		require.Equal(t, len(r.received), keys)
	}
}
