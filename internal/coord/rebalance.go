package coord

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A partition gets another copy, or gives one up, while clients go on.
//
// A copy that joins is marked in the same step of the journal. So it takes writes from then on, and
// vouches once it was found equal, as if its server had come with an empty disk.
//
// A copy leaves if those that stay vouch for everything, and their values were verified on disk (verify.go).
// It is marked first, and taken out when the journal has synced that. If the router crashes then, the copy may
// be back, and lack the latest writes. But it is marked. The next comparison has its server forget it all.
//
// Both happen while nobody is busy with the partition: whoever is counts on the same copies from beginning
// to end. The door holds new requests back meanwhile.
//
// After each change the partition's servers write down where all copies are, for a router that has lost its
// journal. Only then the next change begins. So the latest layout that any server has knows of each copy that
// anything rests on.

// moving is the change that is under way.
type moving struct {
	placement.Change
	on     bool
	marked uint64 // the journal sequence by which the copy that leaves is marked
	until  int64  // when the door lets requests in again at the latest, in steady milliseconds; 0: it is open
	longer int64  // milliseconds beyond holdMillis

	verifying bool            // the copies that stay are being verified; nothing has changed yet
	verified  reqtable.Copies // the copies that are, or were, verified for this change
	corrupt   corruptPartitions

	made bool   // not all servers have written down the latest change, and whatever came before it
	wish bool   // it is one of the wish, which concerns all servers
	told uint64 // the journal sequence of the layout that they were sent
}

// holdMillis is how long requests for a partition may wait for a change. If that is not enough, the change
// does not happen. The next one has longer, up to two deadlines: the disks may be slow.
const holdMillis = 100

// Move begins a change, and reports whether that is possible now. The change may still not happen.
func (c *Core) Move(now step.Now, change placement.Change, e *step.Effects) bool {
	c.begin(now, e)
	defer c.end()
	return c.beginMoving(change)
}

func (c *Core) beginMoving(change placement.Change) bool {
	m := &c.moving
	if m.on || m.made || !c.movable(change) {
		return false
	}
	*m = moving{Change: change, on: true, marked: c.journal.Seq, told: m.told, longer: m.longer, corrupt: m.corrupt}
	if change.Leaves {
		c.beginVerifying()
	}
	return true
}

// Layout says where the copies are, and where they are to be.
func (c *Core) Layout() *placement.Layout { return c.base.Layout }

// Places says where the copies are.
func (c *Core) Places() *placement.Places { return c.base.Places }

// movable reports whether a change is possible, but for those who are busy with the partition.
func (c *Core) movable(m placement.Change) bool {
	has := c.base.Places.Copy(m.Partition, m.Server) >= 0
	switch {
	case c.base.Failed || c.fencing.Idle() || has != m.Leaves:
		return false
	case m.Leaves:
		stay := c.without(m)
		return stay != 0 && stay&^c.hints.Abreast(m.Partition) == 0
	}
	s := &c.peers.Servers[m.Server]
	return !c.base.Places.Full(m.Partition) && s.Phase == peers.SessionReady && s.Protocol >= wire.PlacesProtocol
}

// without is the copies on which all rests when one leaves. Another one that is to leave too is not waited
// for: its server may be gone for good.
func (c *Core) without(m placement.Change) reqtable.Copies {
	return (c.wanted(m.Partition) | c.hints.Abreast(m.Partition)) &^ (1 << c.base.Places.Copy(m.Partition, m.Server))
}

// wanted is the copies of a partition that are on servers of the wish.
func (c *Core) wanted(p kv.Partition) (wanted reqtable.Copies) {
	for copy := range c.base.AllCopies(p).All() {
		if c.base.Layout.Target.Has(c.base.Places.Server(p, copy)) {
			wanted |= 1 << copy
		}
	}
	return wanted
}

// goOnMoving goes on with the change as far as it can without waiting.
func (c *Core) goOnMoving() {
	m := &c.moving
	if m.made && c.writtenDown() {
		c.look()
	}
	if !m.on || m.verifying && !c.finishVerifying() {
		return
	}
	s := &c.peers.Servers[m.Server]
	switch {
	case m.until != 0 && c.base.Time.MonoMillis >= m.until:
		m.longer = min(m.longer+holdMillis, max(0, 2*c.base.Config.DeadlineMillis-holdMillis))
		c.endMoving()
	case !c.movable(m.Change), m.Leaves && c.toVerify()&^m.verified != 0:
		c.endMoving()
	case m.Leaves && c.without(m.Change)&^c.hints.CleanCopies(m.Partition) != 0:
		c.hold() // until they have confirmed what is under way
	case m.Leaves && !s.IsDirty(m.Partition):
		c.hints.MarkDirty(s, m.Partition)
		m.marked, m.made, m.told = c.journal.Seq, true, 0 // what the others have confirmed must be on their disks
	case m.Leaves && m.marked > c.journal.Synced:
	case c.busyWith(m.Partition, s):
		c.hold()
	default:
		c.move(s)
		m.longer = 0
		c.endMoving()
	}
}

// hold has new requests for the partition wait.
func (c *Core) hold() {
	if m := &c.moving; m.until == 0 {
		m.until = c.base.Time.MonoMillis + holdMillis + m.longer
		c.admission.Hold(m.Partition)
	}
}

func (c *Core) endMoving() {
	c.moving.on = false
	c.scrubber.CancelCheck()
	c.admission.Release(c.moving.Partition)
}

// busyWith reports whether anybody counts on the partition's copies as they are. s is to get a copy, or to
// lose it: a large value may still be on its way there.
func (c *Core) busyWith(p kv.Partition, s *peers.Server) bool {
	c.healing.Interrupt(p)
	busy := c.earlyCorrection.To(p) || s.Lane.Large.Sending(p)
	c.work.Ops.Each(func(o *rounds.Op) {
		busy = busy || o.Kind != rounds.KindNone && o.Kind != rounds.KindTxn && o.Partition() == p
	})
	c.work.Requests.Each(func(r *rounds.Request) { busy = busy || r.Query != nil && r.Partition == p })
	return busy
}

// move makes the change.
func (c *Core) move(s *peers.Server) {
	m := c.moving.Change
	if m.Leaves {
		stay := c.without(m)
		for copy := range stay.All() {
			c.hints.NoteInstead(m.Partition, copy) // what the journal alone has, they must get first
		}
		if stay&^c.hints.CleanCopies(m.Partition) != 0 {
			return
		}
		c.hints.Release(s, m.Partition, stay)
	}
	c.base.Layout.Make(m)
	c.scrubber.CopiesChanged(m.Partition)
	if !m.Leaves {
		c.hints.MarkDirty(s, m.Partition)
	}
	c.journal.Put(c.journal.NumberedKey(rows.PlaceRows, uint16(m.Partition)), c.base.Places[m.Partition].Append(c.journal.RowBuf[:0]))
	c.layOut()
	c.hints.Partitions.Unprove(m.Partition)
	c.healing.CompareSoon()
}

// layOut writes that the layout has changed, and has the servers told.
func (c *Core) layOut() {
	c.base.Layout.Version = c.hints.NextVersion()
	c.peers.PutLayout()
	c.peers.Join()
	c.moving.made = true
}

// concerns reports whether the server has to write the latest change down. A sync on all of them for each
// copy would slow a large store down.
func (c *Core) concerns(s *peers.Server) bool {
	m := &c.moving
	keeps := c.base.Places.Copy(m.Partition, s.Number) >= 0 && !(m.Leaves && s.Number == m.Server)
	return s.Phase == peers.SessionReady && (keeps || m.wish && c.peers.Members.Has(s))
}

// awaits reports whether the server has yet to confirm a layout, or an older request: layouts are sent
// however full a lane is, and stay in it as long as that one.
func (c *Core) awaits(s *peers.Server) bool {
	return s.LayoutOwed > 0 || s.Lane.Length() > c.base.Config.LaneOperations
}

// writtenDown reports whether the servers have written down where the copies are since the latest change.
// If that was a copy that has left, its server removes it then. If it can't be told now, the next sweep
// finds what is left of it.
func (c *Core) writtenDown() bool {
	m := &c.moving
	if c.base.Failed || c.peers.Laid > c.journal.Synced {
		return false
	}
	if m.told != c.peers.Laid {
		m.told = c.peers.Laid
		for i := range c.peers.Servers {
			if s := &c.peers.Servers[i]; c.concerns(s) {
				c.peers.SendLayout(s)
			}
		}
	}
	for i := range c.peers.Servers {
		if s := &c.peers.Servers[i]; c.concerns(s) && c.awaits(s) {
			return false
		}
	}
	m.made = false
	if s := &c.peers.Servers[m.Server]; m.Leaves && c.base.Places.Copy(m.Partition, m.Server) < 0 && c.peers.TakesRepairs(s) {
		c.peers.Append(s, &wire.Frame{Type: wire.Forget, Partition: m.Partition, GCHorizon: kv.Everything})
	}
	return true
}

// restorePlace takes a row that says where the copies of a partition are. It reports whether it is valid.
func (c *Core) restorePlace(k, b []byte) bool {
	return len(k) == 2 && binary.BigEndian.Uint16(k) < kv.Partitions && c.base.Places[binary.BigEndian.Uint16(k)].Decode(b)
}
