package healing

import (
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/hints"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// EarlyCorrection is early correction (others call it hint replay): a server that was away is sent the
// records that it is owed. A payment is one such record on its way. The server's confirmation ends
// the note.
//
// There are three ways. A record that the journal has is sent from there (send). If the journal has let go
// of it, the key is repaired from another copy (repairKey). And where much is owed, whole pages of records
// are passed on (early_correction_bulk.go).
type EarlyCorrection struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers
	Work    *rounds.Work
	Hints   *hints.Hints
	Rounds  *rounds.Rounds

	list rounds.Pool[replay]
}

// replay is a note that is being paid.
type replay struct {
	copies.Write                 // the record that is owed
	id           int32           // its place in Payments.list
	gen          uint32          // rises when answers under way no longer matter: they carry the old number
	to           *peers.Server   // is owed it; nil: a free place
	waiting      reqtable.Copies // were sent it, and have not answered
	waits        payWait
	freed        bool   // its note is no longer busy (reqtable.Slot.Busy)
	room         int64  // its part of rounds.LargeMemory, in bytes
	buf          []byte // for the value
}

// payWait is what a payment waits for.
type payWait uint8

const (
	payRepair payWait = iota // the repair of its key
	payMemory                // room for a large value
	payRow                   // the value, from the journal
	paySettle                // copies that are to confirm the record
)

// tightWalk is how many partitions Pump searches at a time for a server that has room for deletes
// only. A large table may have few of these.
const tightWalk = 32

// payBytes limits the values on their way to one server as payments, in bytes. Above it no other
// payment begins.
const payBytes = 16 << 20

// Pump begins payments to a server, as many as may be under way at a time. It walks through the
// table of notes, from where it stopped up to the end. Then the next walk waits for TickPump.
func (c *EarlyCorrection) Pump(s *peers.Server) {
	p := &s.Replay
	p.Wanted = false
	if c.Failed {
		return
	}
	var slot reqtable.Slot
	walked := 0
	for !p.Lapped {
		if s.Owed == 0 || s.Room == wire.Full || s.Hangs() || !c.Peers.TakesRepairs(s) || p.Active >= c.Work.Effort.Share || p.Bytes >= payBytes {
			return
		}
		entry := c.nextOwed(s, &slot)
		if entry == nil {
			p.Partition, p.At = (p.Partition+1)%kv.Partitions, reqtable.Cursor{}
			p.Lapped = p.Partition == 0
			if walked++; s.Room == wire.RoomLow && walked == tightWalk {
				return
			}
			continue
		}
		c.pay(s, entry)
	}
}

// TickPump begins the next walk through the table, if the last one is over and the pause after it
// too. For a slow server the pause is long: of what clients write again and again meanwhile, it is
// sent the last record only. Else each write would cost more than one to a server that keeps up. But
// nothing that no server has waits for that.
func (c *EarlyCorrection) TickPump(s *peers.Server) {
	p, pause := &s.Replay, s.Replay.Pause
	if s.Latency.Slow() && c.Hints.Counts.Buffered == 0 {
		pause = c.Config.SlowCleanMillis
	}
	if p.Lapped && c.Time.MonoMillis-p.Began >= pause {
		p.NextLap(c.Time.MonoMillis)
	}
	c.Pump(s)
}

// nextOwed returns the next note that can be paid to the server: it has room for the record, and no
// payment of the note is under way. It returns nil at the end of the partition.
func (c *EarlyCorrection) nextOwed(s *peers.Server, into *reqtable.Slot) *reqtable.Slot {
	p := &s.Replay
	copy := c.Places.Copy(p.Partition, s.Number)
	if copy < 0 || c.Hints.Table.Owed(p.Partition, copy) == 0 || c.Hints.Partitions.Owing.Has(p.Partition) {
		return nil
	}
	for {
		var e *reqtable.Slot
		if e, p.At = c.Hints.Table.Next(p.Partition, p.At, into); e == nil {
			return nil
		}
		if e.Owed.Has(copy) && !e.Busy && s.Room.Takes(e.Head, kv.Head{}) && !c.unsent(e) {
			return e
		}
	}
}

// pay sends the record of a note to the copies that are owed it. The journal has the record. If it
// has let go of the record, because another server has it too, the key is repaired from there.
func (c *EarlyCorrection) pay(s *peers.Server, e *reqtable.Slot) {
	c.Hints.Table.SetBusy(e, true)
	s.Replay.Begin(int64(e.Head.Length))
	id, p := c.list.Take()
	p.id, p.to, p.freed, p.waits = id, s, false, payRepair
	p.DB, p.Hash, p.Key = e.DB, e.Hash, append(p.Key[:0], c.Hints.Table.Key(e)...)
	p.Record = copies.Record{Head: e.Head, For: int32(peers.ByEarlyCorrection.Number(id))}
	switch needs := p.needs(); {
	case e.Head.Kind == kv.Tombstone:
		c.send(p, e)
	case !e.Record:
		c.repairKey(p.DB, p.Hash, p.Key, peers.ByEarlyCorrection.Number(id))
	case c.Work.Memory.Claim(&p.room, needs):
		c.fetch(p, e)
	default:
		p.waits = payMemory
		c.Work.Memory.Wait(&p.room, p.needs, func() { c.fetchNow(p) })
	}
}

// needs is how much of the memory for large values the payment must have.
func (p *replay) needs() int64 {
	if p.Head.Length <= wire.LargeValue {
		return 0
	}
	return int64(p.Head.Length)
}

// fetchNow asks the journal for the record, if it is still owed. There is memory for it.
func (c *EarlyCorrection) fetchNow(p *replay) {
	var slot reqtable.Slot
	if e := c.Hints.Table.Find(p.DB, p.Hash, p.Key, &slot); e != nil && e.Head == p.Head && e.Record {
		c.fetch(p, e)
	} else {
		c.end(p)
	}
}

func (c *EarlyCorrection) fetch(p *replay, e *reqtable.Slot) {
	if c.Failed {
		c.end(p)
		return
	}
	p.gen++
	p.waits = payRow
	c.Hints.ReadValue(e, peers.ByEarlyCorrection.Number(p.id), p.gen)
}

// Row takes the record that the journal was asked for, and sends it. If the record is damaged, the
// journal lets go of it, and the next payment looks for it on another server.
func (c *EarlyCorrection) Row(in *step.Input) {
	p := c.list.Get(peers.From(uint32(in.Token)).Number())
	if p.gen != uint32(in.Token>>32) || p.waits != payRow {
		return
	}
	var slot reqtable.Slot
	e := c.Hints.Table.Find(p.DB, p.Hash, p.Key, &slot)
	if e == nil || e.Head != p.Head || !in.Found {
		c.end(p) // a newer write has replaced the note, or it has ended
		return
	}
	if kv.Checksum(p.Head.Kind, p.Head.Expiry, in.Bytes) != p.Head.Checksum {
		c.Event(step.Event{Kind: step.EventRottenRow, DB: p.DB, Partition: p.Partition()})
		c.Hints.DropRecord(e) // another server may still have it
		c.end(p)
		return
	}
	p.buf = rounds.Keep(p.buf, in.Bytes, in.Shared)
	p.Value = p.buf
	c.send(p, e)
}

// send sends the record to every connected copy that is owed it. Slow ones are left out, except the
// one that this payment is for.
func (c *EarlyCorrection) send(p *replay, e *reqtable.Slot) {
	up, slow := c.Peers.Up(p.Partition())
	own := reqtable.Copies(1) << c.Places.Copy(p.Partition(), p.to.Number)
	p.waiting = e.Owed & up & (own | ^slow) &^ c.Hints.FullCopies(p.Partition(), &copies.Responses{}, p.Head)
	p.waits = paySettle
	p.gen++
	f := peers.ApplyFrame(&p.Write, false)
	for i := range c.AllCopies(p.Partition()).All() {
		if p.waiting.Has(i) {
			t := peers.Call{From: peers.ByEarlyCorrection.Number(p.id), Gen: p.gen, Copy: uint8(i)}
			c.Peers.SendApply(&f, p.Partition(), t, c.Peers.ServerOf(p.Partition(), i))
		}
	}
	if p.waiting == 0 {
		c.end(p)
	}
}

// asks returns the payment that still waits for a call, or nil.
func (c *EarlyCorrection) asks(t *peers.Call) *replay {
	if p := c.list.Get(t.From.Number()); p.gen == t.Gen {
		return p
	}
	return nil
}

// Answered implements peers.Caller: a copy that has the record now is owed it no more.
func (c *EarlyCorrection) Answered(t *peers.Call, s *peers.Server, f *wire.Frame) {
	p := c.asks(t)
	if p == nil {
		return
	}
	if f.Code != wire.Failed && f.Code != wire.NoRoom {
		if f.Code == wire.Applied {
			f.Head = p.Head // it may be the answer to several writes, and have the head of the first
		}
		held := f.Head
		if f.Code == wire.Flushed || p.Head.Newer(held) {
			held = p.Head
		}
		p.Confirm(1<<t.Copy, true)
		if c.Hints.ConfirmEntry(p.DB, p.Hash, p.Key, int(t.Copy), held) {
			c.Event(step.Event{Kind: step.EventEarlyCorrection, Server: s.Number, DB: p.DB, Partition: p.Partition()})
		}
	}
	c.without(p, int(t.Copy))
}

// without goes on when a copy is waited for no more.
func (c *EarlyCorrection) without(p *replay, copy int) {
	if p.waiting &^= 1 << copy; p.waiting == 0 {
		c.end(p)
	}
}

// Late implements peers.Caller. The payment goes on waiting for the server that it is for: if it ended,
// it would only begin again. It keeps its place among those that the server can have at a time, so one
// that hangs is not sent more and more. But others get back what it holds: its note can be paid to
// other copies, and its memory is free. If its frame has begun to leave, the driver still has the
// value. That is limited by how much a server is paid at a time.
func (c *EarlyCorrection) Late(t *peers.Call, s *peers.Server, expired bool) {
	p := c.asks(t)
	switch {
	case p == nil:
		c.Peers.LetGo(s, t.RequestID)
	case !expired && p.Confirmed&^(1<<t.Copy) == 0 && !c.Peers.AnyFast(p.Partition(), p.waiting&^(1<<t.Copy)):
	case p.to != s:
		c.GiveUp(t, s)
	default:
		c.free(p)
		c.Peers.TakeBack(s, t.RequestID)
		if p.room > 0 {
			p.buf, p.Value = nil, nil
			c.Work.Memory.Return(&p.room)
			c.Work.Memory.Admit()
		}
	}
}

// GiveUp implements peers.Caller.
func (c *EarlyCorrection) GiveUp(t *peers.Call, s *peers.Server) {
	if p := c.asks(t); p != nil && p.to == s {
		c.Peers.TakeBack(s, t.RequestID)
		return
	}
	c.Peers.LetGo(s, t.RequestID)
	c.Gone(t, s)
}

// Gone implements peers.Caller.
func (c *EarlyCorrection) Gone(t *peers.Call, _ *peers.Server) {
	if p := c.asks(t); p != nil {
		c.without(p, int(t.Copy))
	}
}

// repaired ends a payment whose key was repaired.
func (c *EarlyCorrection) repaired(id int32) { c.end(c.list.Get(id)) }

// JournalFailed ends the payments that wait for a row.
func (c *EarlyCorrection) JournalFailed() {
	c.each(func(p *replay) {
		if p.waits == payRow {
			c.end(p)
		}
	})
}

// Distrust corrects the payments under way when a server came with another volume: see hints.Forget.
func (c *EarlyCorrection) Distrust(s *peers.Server) {
	c.each(func(p *replay) { c.Hints.Forget(&p.Write, &copies.Responses{}, s) })
}

// abandon forgets all payments.
func (c *EarlyCorrection) abandon() {
	c.each(func(p *replay) {
		p.gen++
		p.to = nil
		c.list.Put(p.id)
	})
}

// each calls f for every payment.
func (c *EarlyCorrection) each(f func(*replay)) {
	c.list.Each(func(p *replay) {
		if p.to != nil {
			f(p)
		}
	})
}

// To reports whether a payment to a copy of the partition is under way.
func (c *EarlyCorrection) To(part kv.Partition) (some bool) {
	c.each(func(p *replay) { some = some || p.Partition() == part })
	return some
}

// free lets the note be paid to other copies.
func (c *EarlyCorrection) free(p *replay) {
	if !p.freed {
		p.freed = true
		c.Hints.FreeEntry(&p.Write)
	}
}

// end ends a payment, so that the server can be sent the next.
func (c *EarlyCorrection) end(p *replay) {
	c.free(p)
	p.to.Replay.End(int64(p.Head.Length))
	room := p.room
	c.Work.Memory.Return(&p.room)
	p.gen++
	p.to, p.waiting, p.Value = nil, 0, nil
	p.buf = rounds.Emptied(p.buf)
	c.list.Put(p.id)
	if room > 0 {
		c.Work.Memory.Admit()
	}
}

// repairKey makes the copies of a key equal. It waits in line like a client's request for the
// key. The answer goes to who asks: a payment, or a job of the sweep.
func (c *EarlyCorrection) repairKey(db kv.DB, hash kv.Hash, key []byte, from peers.From) {
	c.RepairCorrupt(db, hash, key, from, 0)
}

// RepairCorrupt is repairKey that also rewrites the record on the corrupt copies.
func (c *EarlyCorrection) RepairCorrupt(db kv.DB, hash kv.Hash, key []byte, from peers.From, corrupt reqtable.Copies) {
	r := c.Work.Requests.Alloc()
	r.Corrupt = corrupt
	r.Op, r.DB, r.Hash, r.Partition, r.For = step.OpCommand, db, hash, hash.Partition(), from
	r.Key = append(r.Key[:0], key...)
	c.Rounds.Join(r)
}

// unsent reports whether the note belongs to a write that waits until its note is synced. Before
// that, no copy may be sent the record.
func (c *EarlyCorrection) unsent(e *reqtable.Slot) bool {
	if !c.Work.KeyQueues.Busy(e.Hash) {
		return false
	}
	o := c.Work.Cell(e.DB, e.Hash, c.Hints.Table.Key(e))
	return o != nil && o.Phase == rounds.PhaseHintSync
}
