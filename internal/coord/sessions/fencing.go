package sessions

import (
	"github.com/distributedstorage/ds/internal/coord/healing"
	"github.com/distributedstorage/ds/internal/coord/hints"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/scrub"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Fencing decides whether this router may serve, by what servers know of their router (fencing).
type Fencing struct {
	*step.Base
	Journal  *rows.Journal
	Peers    *peers.Peers
	Work     *rounds.Work
	Hints    *hints.Hints
	History  *hints.History
	Healing  *healing.Healing
	Lives    *Incarnations
	Door     *Admission
	Sessions *Sessions
	Scrubber *scrub.Scrubber

	Fenced   Fenced
	earlier  Fenced // what was found since the latest adoption, as the journal remembers it
	Adoption Adoption
	Mismatch GeometryMismatch
}

// Fenced is the reason why a router must not serve.
type Fenced uint8

// The reasons. All of them come from what a server knows.
const (
	Unfenced       Fenced = iota // there is none: the router may serve
	FencedLost                   // the server is of another cluster, and this journal never knew it
	FencedOther                  // the server knows another journal of this cluster
	FencedOlder                  // the server knows a later state of this journal
	FencedReplaced               // the server was this router's, and has turned to another one
)

// String says what is wrong, and what to do.
func (u Fenced) String() string {
	switch u {
	case FencedLost:
		return "the servers belong to another cluster than this router's volume: mount the right volume; if it is lost, " +
			"start the router with --adopt (writes that only the lost volume held are lost)"
	case FencedOther:
		return "the servers know another journal than this router's, which replaced it: mount the volume of that one; if it is lost, " +
			"start the router with --adopt (writes that only the lost volume held are lost)"
	case FencedOlder:
		return "the servers know a later state of this router's volume: if a replacement runs on a copy of it, stop this router; if an older " +
			"volume was restored, mount the latest, or start the router with --adopt (writes that only the latest volume held are lost)"
	case FencedReplaced:
		return "a server has turned to another router: this one was replaced, stop it"
	}
	return "fit to serve"
}

// FencingState says whether the router may serve, and what it waits for.
type FencingState struct {
	Fenced   Fenced
	Asking   bool   // it asks all servers what they know, and serves nobody before
	Missing  uint64 // while asking: servers that have not reported yet, one bit each
	Conflict bool   // while asking: servers of different clusters have reported
	Mismatch GeometryMismatch
}

// Idle reports whether no client is served: this router must not serve, or is still asking the
// servers.
func (c *Fencing) Idle() bool { return c.Fenced != Unfenced || c.Adoption.Asking }

// compareRouter compares what a server knows of its router with what this router is, and returns
// Unfenced if they agree. Servers are told only what the journal has on disk. So a server that knows
// more has met another router, or a later state of this one.
func (c *Fencing) compareRouter(s *peers.Server, ses *wire.Session) Fenced {
	switch {
	case ses.Cluster.IsZero():
		return Unfenced
	case ses.Cluster != c.Config.Cluster:
		if s.Store.IsZero() && c.History.Adopted.Epoch == 0 && (c.Peers.Members.Held(s.Number) > 0 || c.History.NeverServed()) {
			return FencedLost
		}
		return Unfenced // the server is wrong, not the router: refusal tells it so
	case ses.Highest.Epoch() > c.Config.Epoch: // it has records of a later router
	case ses.Journal != c.Config.Journal:
		if ses.Epoch < c.History.Adopted.Epoch {
			return Unfenced // it comes from before the adoption
		}
	case ses.Epoch < c.Config.Epoch:
		l, ok := c.Lives.lifeOf(ses.Epoch)
		if ok && ses.JournalSequence <= l.Seq && !c.unknownVersion(ses, l.Ceiling) && !c.unknownFlush(ses.Flushes) {
			return Unfenced
		}
	case ses.Epoch == c.Config.Epoch && s.Welcomed:
		return Unfenced
	}
	// The server knows another router, or a later state of this one.
	switch {
	case s.Welcomed:
		return FencedReplaced
	case ses.Journal != c.Config.Journal:
		return FencedOther
	}
	return FencedOlder
}

// unknownVersion reports whether the server has a version that carries this router's id, but is
// above the ceiling: the highest that this journal's router can have made.
func (c *Fencing) unknownVersion(ses *wire.Session, ceiling uint64) bool {
	return ses.Highest.Router == c.Config.Router && ses.Highest.Seq > ceiling
}

// unknownFlush reports whether the server knows of a flush that the journal does not have. table is
// the flush table of its hello.
func (c *Fencing) unknownFlush(table []byte) bool {
	for rest := table; len(rest) > 0; {
		db, v, tail, ok := wire.NextFlush(rest)
		if !ok || int(db) >= len(c.Hints.Flushes) {
			return false
		}
		if v.Compare(c.Hints.Flushes[db].Version) > 0 {
			return true
		}
		rest = tail
	}
	return false
}

// halt ends the service at once, for a reason that server s has shown. With --adopt, a router that
// was not replaced asks all servers what they know, and then adopts them.
func (c *Fencing) halt(why Fenced, s placement.Server) {
	c.Event(step.Event{Kind: step.EventFenced, Server: s, N: int64(why)})
	c.remember(why)
	c.Abandon()
	if c.Config.Adopt && why != FencedReplaced {
		c.Adoption = Adoption{Asking: true, needed: true}
		return
	}
	c.Fenced = why
}

// remember writes to the journal what a server has shown, if later starts must know it (lasts). The
// server may not show it again: it learns the journal's sequence from heartbeats, and a loss of
// power can take the latest.
func (c *Fencing) remember(why Fenced) {
	if why.lasts() && c.earlier == Unfenced {
		c.earlier = why
		c.Journal.Put(rows.FencedKey, []byte{byte(why)})
	}
}

// lasts reports whether the journal must remember the reason until an adoption. These are the cases
// in which this journal may have the same id as the latest one. Each start raises its epoch and
// sequence, so after some starts it would look like the latest. In the other cases the ids differ,
// which servers show every time.
func (u Fenced) lasts() bool { return u == FencedOlder || u == FencedReplaced }

// RestoreFenced takes the row that remember wrote. It reports whether the row is undamaged.
func (c *Fencing) RestoreFenced(b []byte) bool {
	if len(b) != 1 || !Fenced(b[0]).lasts() {
		return false
	}
	c.earlier = Fenced(b[0])
	return true
}

// Condemn is called at the start, and applies what an earlier start has found: the router must not
// serve, or has to adopt the servers first.
func (c *Fencing) Condemn() {
	switch {
	case c.earlier == Unfenced:
	case c.Adoption.Asking:
		c.Adoption.needed = true
	default:
		c.Fenced = c.earlier
	}
}

// Abandon answers all clients that wait, drops everything under way, and closes all connections of
// servers. Writes under way are left as a crash would leave them: some copies may have them.
func (c *Fencing) Abandon() {
	c.Work.Abandon(fault.NotServing)
	c.Door.abandon()
	c.Hints.Abandon()
	c.Healing.Abandon()
	c.Scrubber.Abandon()
	for i := range c.Peers.Servers {
		s := &c.Peers.Servers[i]
		if next := s.Abandon(); next != 0 {
			c.Effects.Closes = append(c.Effects.Closes, step.Close{Link: next, Reason: "the router does not serve"})
		}
		c.Sessions.CloseLink(s, "the router does not serve")
	}
}

// Frame takes any frame of a server but its hello.
func (c *Fencing) Frame(in *step.Input) {
	i, known := c.Peers.Links[in.Link]
	if !known {
		return // the connection is being closed, and nothing from it counts any more
	}
	s := &c.Peers.Servers[i]
	f := &c.Peers.FrameIn
	if err := wire.Decode(in.Bytes, f); err != nil {
		c.Sessions.CloseLink(s, "a frame could not be decoded")
		return
	}
	s.Heard = c.Time.MonoMillis
	switch f.Type {
	case wire.Ready:
		c.Sessions.welcomeReply(s, f)
	case wire.HeartbeatReply:
		if f.RequestID > c.Peers.Doubt.Beat {
			c.Sessions.trust()
		}
		s.Told = max(s.Told, f.RequestID)
		c.Effects.Expired += int64(f.Count)
		c.Peers.Count(s, f)
		c.Sessions.roomChanged(s, wire.Room(f.Code))
	case wire.VictimsReply:
		c.Peers.Name(s, f)
	case wire.Goodbye:
		s.Leaves = true
	case wire.Refuse:
		c.Event(step.Event{Kind: step.EventServerRefused, Server: s.Number, N: int64(f.Code)})
		if f.Code == wire.StaleEpoch {
			c.halt(FencedReplaced, s.Number)
			return
		}
		c.Sessions.CloseLink(s, "the server refused the session")
	case wire.ApplyReply:
		if f.Count > 0 && f.RequestID+uint64(f.Count) >= s.Lane.Next {
			c.Sessions.CloseLink(s, "writes were confirmed that were not sent")
			return
		}
		for range uint64(f.Count) + 1 {
			c.Sessions.answer(s, f)
			f.RequestID++
		}
	case wire.ReadReply, wire.ListReply, wire.DigestReply, wire.FlushReply, wire.ProbeReply, wire.FillReply, wire.LayoutReply,
		wire.VerifyReply:
		c.Sessions.answer(s, f)
	default:
		c.Sessions.CloseLink(s, "a frame has a type that servers do not send")
	}
	c.Sessions.dismiss(s)
}
