package coord

import (
	"cmp"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// An operator wishes for another number of servers or copies. The wish is a part of the layout, so it
// outlives the router. What moves next follows from it and from where the copies are (placement.Next). So who
// starts, leads, stops or wishes for something else has nothing else to remember.

// mostFilling is how many partitions may have a copy that is being filled. Servers that come back are
// healed first by that, too.
const mostFilling = 8

// resize answers OpResize. What it changes is answered once the journal has it.
func (c *Core) resize(r *rounds.Request) {
	ask, l := status.DecodeResize(r.Arg), c.base.Layout
	if ask.Do != status.ResizeShow && c.fencing.Idle() {
		c.work.Reply(r, fault.NotServing) // its layout may not be the store's
		return
	}
	wish, refused := l.Target, ""
	if ask.Do == status.ResizeBegin || ask.Do == status.ResizePlan {
		wish = c.wished(&ask)
		refused = c.refuses(wish)
	}
	switch {
	case refused != "":
		wish = l.Target
	case ask.Do == status.ResizeShow, ask.Do == status.ResizePlan, wish == l.Target && l.Status == placement.Fulfilled:
	case c.base.Failed:
		c.work.Reply(r, fault.NoJournal)
		return
	case ask.Do == status.ResizeStop:
		c.setCourse(placement.Stopped)
	default:
		if wish != l.Target {
			l.Target, l.Moved = wish, 0
		}
		c.setCourse(placement.UnderWay)
		c.look()
	}
	answer := c.resized(wish)
	answer.Refused = refused
	c.queries.Answer(r, step.ReplyResize, status.AppendResizing(nil, &answer), c.peers.Laid)
}

// setCourse writes what has become of the wish, and has the servers remember it.
func (c *Core) setCourse(course placement.Course) {
	if c.moving.on && c.moving.verifying { // it may take long, and the copy may have to stay now
		c.endMoving()
	}
	c.moving.corrupt = corruptPartitions{}
	c.base.Layout.Status, c.moving.wish = course, true
	c.layOut()
}

// wished is the wish that a request comes to.
func (c *Core) wished(ask *status.Resize) placement.Target {
	wish := c.base.Layout.Target
	if ask.Servers > 0 {
		wish.Servers = (1<<ask.Servers - 1) &^ ask.Without
	}
	if ask.Duplication != status.SameDuplication {
		wish.Copies = int(ask.Duplication) + 1
	}
	return c.zoned(wish)
}

// zoned is a wish with the zones of its servers, once all of them have said theirs. The number of a zone is
// that of its first server, from 1 on. A server that is alone in its zone needs none.
func (c *Core) zoned(w placement.Target) placement.Target {
	var zones [placement.MaxServers]uint8
	for n := range w.All() {
		s := c.connected(n)
		if s == nil || s.Protocol < wire.PlacesProtocol {
			return w
		}
		for first := placement.Server(0); first < n && s.Zone != "" && zones[n] == 0; first++ {
			if w.Has(first) && c.peers.Servers[first].Zone == s.Zone {
				zones[first], zones[n] = uint8(first)+1, uint8(first)+1
			}
		}
	}
	w.Zones = zones
	return w
}

// resized says how far a wish has come, or what it would come to.
func (c *Core) resized(w placement.Target) status.Resizing {
	l, a := c.base.Layout, status.Resizing{Wish: w}
	if w == l.Target {
		if a.Moved, a.Stopped = l.Moved, l.Status == placement.Stopped; l.Status == placement.Fulfilled {
			return a
		}
		a.Left = 1 // the last copies may have to be filled
	}
	a.Left = max(a.Left, uint32(l.Places.Moves(w)))
	a.Bytes = c.peers.Stored.Bytes * uint64(l.Places.Lacks(w)) / kv.Partitions
	a.Waits = cmp.Or(c.missing(w), c.cramped(w), c.needed(), c.moving.corrupt.describe(), c.slow(w))
	return a
}

// look begins the next change, if there is one and nothing else is under way. Other zones are another wish.
func (c *Core) look() {
	l := c.base.Layout
	if l.Status == placement.Stopped || c.moving.on || c.moving.made || c.fencing.Idle() || c.base.Failed {
		return
	}
	if zoned := c.zoned(l.Target); zoned != l.Target {
		l.Target, l.Moved = zoned, 0
		c.setCourse(placement.UnderWay)
		return
	}
	if l.Status == placement.Fulfilled || c.missing(l.Target) != "" {
		return
	}
	var waiting reqtable.PartitionSet
	for p := range kv.Partition(kv.Partitions) {
		if c.unlike(p) {
			waiting.Add(p)
		}
	}
	corrupt := &c.moving.corrupt
	switch next, ok := l.Places.Next(l.Target, func(p kv.Partition) bool { return waiting.Has(p) || corrupt.postponed.Has(p) }); {
	case !ok && !corrupt.postponed.Empty():
		corrupt.retry(c.base.Time.MonoMillis)
	case !ok && waiting.Empty():
		c.setCourse(placement.Fulfilled)
		c.base.Event(step.Event{Kind: step.EventResized, N: int64(l.Moved)})
	case !ok:
	case next.Leaves, waiting.Len() < mostFilling && c.measured(l.Target) && c.cramped(l.Target) == "":
		c.beginMoving(next)
	}
}

// Moves reports whether copies are still to move.
func (c *Core) Moves() bool {
	return c.moving.on || c.moving.made || c.base.Layout.Status == placement.UnderWay
}

// unlike reports whether a copy of the partition that is to stay has yet to get something.
func (c *Core) unlike(p kv.Partition) bool {
	abreast := c.hints.Abreast(p)
	return abreast != c.base.AllCopies(p) && (abreast == 0 || c.wanted(p)&^abreast != 0)
}
