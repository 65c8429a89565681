package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// feedWorld is a simulated cluster with a change feed reader, whose requests the test sends one by one.
type feedWorld struct {
	*pagedWorld
	Archive
	refusal   string // of the reader's latest request
	received  int    // bytes
	bases     int
	written   [kv.Partitions]bool
	onEffects func(*step.Effects)
	err       error // the first failed expectation
}

// withFeed returns a check that plays a history in an empty store, after its first restore point.
func withFeed(play func(*feedWorld), settings ...func(*step.Config)) func() error {
	return func() error { return playFeed(func(*World) {}, play, settings...) }
}

// playFeed runs a scenario of withFeed. prepare is called before the world starts.
func playFeed(prepare func(*World), play func(*feedWorld), settings ...func(*step.Config)) error {
	x := &feedWorld{}
	x.pagedWorld = newEmptyPagedWorld(func(c *step.Config) {
		c.CutMillis, c.NeverWritten = 100, func(db kv.DB, p kv.Partition) bool { return db != 0 && db != kv.Pages || !x.written[p] }
		for _, change := range settings {
			change(c)
		}
	}, prepare)
	defer x.Close()
	x.Feed, x.OnWrite = x, func(w *replica.Write) { x.written[kv.HashKey(w.DB, w.Key).Partition()] = true }
	x.resume("", 1)
	play(x)
	return x.err
}

func (x *feedWorld) AppendRequest(_ *Router, batch []step.Input) []step.Input { return batch }

func (x *feedWorld) OnEffects(_ *Router, e *step.Effects) {
	for _, op := range e.Journal {
		for _, row := range rows.ReadRows(e.JournalBytes[op.Key.From:op.Key.To], op.FindValue(e.JournalBytes)) {
			x.written[row.Partition%kv.Partitions] = true
		}
	}
	for _, r := range e.Replies {
		if b := e.Bytes[r.Bytes.From:r.Bytes.To]; r.Conn == FeedConn {
			x.refusal, x.received = r.Text, x.received+len(b)
			x.err = cmp.Or(x.err, x.Append(b, func(s Segment) {
				if s.Flags&changes.BeginsBase != 0 {
					x.bases++
				}
			}))
		}
	}
	if x.onEffects != nil {
		x.onEffects(e)
	}
}

func (x *feedWorld) expect(holds bool, format string, args ...any) {
	if !holds && x.err == nil {
		x.err = fmt.Errorf(format, args...)
	}
}

func (x *feedWorld) ask(action int64) {
	x.Router.Step(FeedRequest(action, x.Position(len(x.Segments))))
}

func (x *feedWorld) open() {
	x.Truncate(len(x.Segments))
	x.ask(step.FeedOpen)
}

func (x *feedWorld) disconnect() {
	x.ask(step.FeedRead)
	x.Router.Step(step.Input{Kind: step.InClientClosed, Conn: FeedConn})
	x.Settle()
}

// follow reads the feed for some time.
func (x *feedWorld) follow(millis int) {
	for ; millis > 0; millis -= step.TickInterval {
		x.Pass(step.TickInterval)
		x.ask(step.FeedRead)
	}
}

// listPoints returns the contents of the restore points from segment first on, without repetitions. Each
// looks like "a=1 b=2", with the first byte of each value.
func (x *feedWorld) listPoints(first int) (points []string) {
	var a Archive
	for i, s := range x.Segments {
		if a.store(s); i < first || s.Flags&changes.Complete == 0 {
			continue
		}
		var keys []string
		for name, r := range a.Image {
			if name.DB == 0 && s.Shows(0, r.Head) {
				keys = append(keys, name.Key+"="+cmp.Or(fmt.Sprintf("%.1s", r.Value), "damaged"))
			}
		}
		slices.Sort(keys)
		points = append(points, strings.Join(keys, " "))
	}
	return slices.Compact(points)
}

func (x *feedWorld) expectPoints(first int, want ...string) {
	got := x.listPoints(first)
	x.expect(slices.Equal(got, want), "the restore points are %q, want %q (%s)", got, want, x.refusal)
}

// reach reads for a while, and checks the last restore point.
func (x *feedWorld) reach(want string) {
	stored := len(x.Segments)
	x.follow(400)
	x.expectPoints(max(stored, len(x.Segments)-1), want)
}

// resume opens the feed, and checks all restore points that follow, and the number of bases so far.
func (x *feedWorld) resume(want string, bases int) {
	first := len(x.Segments)
	x.open()
	x.follow(600)
	x.expectPoints(first, want)
	x.expect(x.bases == bases, "%d bases at %q, want %d", x.bases, want, bases)
}

func (x *feedWorld) restartRouter() {
	x.Router.Kill()
	x.Router.HoldSync = false
	must(x.Router.Start())
	x.Pass(500)
}

func (x *feedWorld) replicasOf(key string) (first, second *Server) {
	holders := x.Holders(kv.HashKey(0, []byte(key)).Partition())
	return x.Servers[holders[0]], x.Servers[holders[1]]
}

// deleteDuringBreak leaves "b=1", and a tombstone of a that the reader has missed.
func (x *feedWorld) deleteDuringBreak() {
	x.do("set a 1")
	x.do("set b 1")
	x.reach("a=1 b=1")
	x.disconnect()
	x.do("del a")
}

// expectHeld gives tombstone GC enough time, and checks whether the record of a is left.
func (x *feedWorld) expectHeld(want bool) {
	x.Pass(3000)
	s, _ := x.replicasOf("a")
	h, _ := s.Store().Head(0, []byte("a"))
	x.expect(h.Exists() == want, "a is %s; should it be held: %v", x.Head(h), want)
}
