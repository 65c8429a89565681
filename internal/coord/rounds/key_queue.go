package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/hints"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Rounds reads and writes keys, one round at a time for each.
type Rounds struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers
	Work    *Work
	Hints   *hints.Hints
	History *hints.History
	// Repaired tells who has asked for the repair of a key that it has ended.
	Repaired func(peers.From)

	Joined int // how many steps over several keys were written with another one: see txn_batch.go

	record command.Record // what the commands of the present round run on
	env    command.Env    // the time and the limits, for them
	facts  copies.Facts   // of the present decision
}

// A cell (a per-key queue) is a key that somebody is busy with. It has one round under way, and a
// line of the requests that came since:
//
//	read the record from the copies →
//	run every command that waits, in order →
//	write what came of it, once →
//	answer them all
//
// A thousand INCRs of one key cost one read and one write. A round that begins with a plain SET
// reads nothing. No request overtakes another. So a client that sends SET and GET without waiting
// between them reads what it has written. A cell ends when nobody waits in it.
//
// Payments (early correction) are no rounds, and commands don't wait for them: they only copy a
// record that there is already.

// Join puts a request into the line of its key. If nobody is busy with the key, that begins a round
// at once.
func (c *Rounds) Join(r *Request) {
	o := c.Work.Cell(r.DB, r.Hash, r.Key)
	if o != nil {
		o.Pending.Push(r)
		return
	}
	if c.answerHot(r) {
		return
	}
	o = c.Work.Ops.Alloc()
	o.DB, o.Hash, o.Key = r.DB, r.Hash, append(o.Key[:0], r.Key...)
	o.Pending = Queue{First: r, Last: r}
	c.Work.enter(o)
	c.beginRound(o)
}

// beginRound begins a round with the request that is first in line. A repair, or a key of a step
// over several keys, has a round to itself. Commands share one.
func (c *Rounds) beginRound(o *Op) {
	r := o.Pending.First
	if t, place := r.Txn, r.Place; t != nil {
		c.Work.Requests.Release(o.Pending.Pop())
		c.lock(o, t, place)
		return
	}
	if r.Cmd == nil {
		o.Kind, o.For, o.Responses.Corrupt = KindRepair, int32(r.For), r.Corrupt
		c.Work.Requests.Release(o.Pending.Pop())
		c.startRead(o)
		return
	}
	o.Kind = KindRound
	if r.Cmd.NeedsOf(&r.Args) == command.Nothing {
		c.run(o)
		return
	}
	c.startRead(o)
}

// run executes the commands that wait, in their order. It stops before a repair, and before a
// command that needs more of the record than is known. Then it writes the new record, or answers at
// once if nothing has changed.
func (c *Rounds) run(o *Op) {
	rec := &c.record
	c.env = c.Env()
	known := command.Nothing
	var found *kv.Head
	switch seen := o.Found.LiveAt(c.Time.Expiry); {
	case !o.Read():
	case !seen, o.Responses.Value == o.Found:
		known = command.Value
	default:
		known = command.Head
	}
	if o.Found.LiveAt(c.Time.Expiry) {
		found = &o.Found
	}
	rec.Buf = Emptied(o.MadeValue)
	rec.Begin(found, o.ReadValue)
	rec.Unread, rec.Used = !o.Read(), o.Responses.Used
	large := false // the next command makes a value that there is no room for yet
	for lent := int64(0); !o.Pending.Empty(); {
		r := o.Pending.First
		if r.Cmd == nil || o.Single && rec.Writes > 0 || rec.Writes == 0 && r.Cmd.NeedsOf(&r.Args) > known {
			break
		}
		if large = c.Work.makes(r) > o.Charged; large {
			break
		}
		if n := int64(len(rec.Value)); n > wire.LargeValue && !o.Served.Empty() {
			if lent += n; c.Work.Memory.Used+lent > c.Work.Memory.Limit {
				break // each answer with the large value takes memory of its own
			}
		}
		was := rec.Before()
		r.Reply = r.Cmd.Run(rec, &r.Args, &c.env)
		if r.Wrote = was.Written(rec); r.Wrote && (was.Live || rec.Live) {
			c.Work.Watches.Touch(o.DB, o.Hash, o.Key)
		}
		r.hasDone(was, rec)
		if r.Cmd == command.Watch {
			if r.Args.N == 1 { // the client's first WATCH since its last transaction
				c.Work.Watches.Drop(r.Conn)
			}
			c.Work.Watches.Add(r.Conn, o.DB, o.Hash, o.Key, rec)
		}
		o.Served.Push(o.Pending.Pop())
	}
	o.MadeValue = rec.Buf
	live, expiry, value, wrote := rec.Live, rec.Expiry, rec.Value, rec.Writes > 0
	*rec = command.Record{} // before anybody is answered: that may begin another round
	if large && o.Served.Empty() {
		if !c.WaitMemory(o) {
			c.run(o)
		}
		return
	}
	switch {
	case !wrote, !live && c.knownAbsent(o):
		c.answerRead(o)
	case live:
		c.writeRecord(o, kv.Live, expiry, value)
	default:
		c.writeRecord(o, kv.Tombstone, 0, nil)
	}
}

// endRound answers the requests that the round has served. If it has failed and there was a write
// among them, those that only read are put back, for the next round to serve.
func (c *Rounds) endRound(o *Op) {
	again, wrote := Queue{}, false
	for r := o.Served.First; r != nil && o.Fault != fault.OK; r = r.Next {
		wrote = wrote || r.Wrote
	}
	for !o.Served.Empty() {
		r := o.Served.Pop()
		if wrote && !r.Wrote {
			again.Push(r)
			continue
		}
		if o.Fault == fault.OK {
			c.RememberAnswer(r, o.answered())
		}
		c.Work.Reply(r, o.Fault)
	}
	o.Pending.putFirst(again)
}

// refuseWaiting is called when a round has failed before it ran any command. It answers the requests in
// line with the error k, up to the first one that can be served without the old record. That one
// begins the next round. If there is no room for new records, commands such as SET are refused too. A
// journal that has failed is no lack of room.
func (c *Rounds) refuseWaiting(o *Op, k fault.Kind) {
	blind := func(r *Request) bool { return r.Cmd != nil && r.Cmd.NeedsOf(&r.Args) == command.Nothing }
	noRoom := !o.Pending.Empty() && blind(o.Pending.First) // else it would not have been read for
	for !o.Pending.Empty() {
		r, why := o.Pending.First, k
		switch {
		case r.Cmd == nil, blind(r) && !noRoom:
			return
		case blind(r) && !c.Hints.Failed:
			why = fault.NoRoom
		}
		c.Work.Reply(o.Pending.Pop(), why)
	}
}

// next begins the next round of a key. If nobody waits for one, the cell ends.
func (c *Rounds) next(o *Op) {
	if o.Pending.Empty() {
		c.keepHot(o)
		c.Work.leave(o)
		return
	}
	o.Reset()
	c.beginRound(o)
}

// Cell returns the operation that is busy with a key, or nil.
func (c *Work) Cell(db kv.DB, hash kv.Hash, key []byte) *Op {
	for at := c.KeyQueues.at(hash).first; at != 0; {
		o := c.Ops.Get(OpID(at - 1))
		if o.Hash == hash && o.DB == db && string(o.Key) == string(key) {
			return o
		}
		at = o.NextCell
	}
	return nil
}

// enter makes an operation the one that is busy with its key.
func (c *Work) enter(o *Op) {
	place := c.KeyQueues.at(o.Hash)
	o.NextCell, place.first = place.first, int32(o.ID)+1
	place.forget(markOf(o.Hash))
	c.KeyQueues.Live++
}

// leave ends the operation that is busy with its key. Nobody may wait for the key any more.
func (c *Work) leave(o *Op) {
	at := &c.KeyQueues.at(o.Hash).first
	for *at != int32(o.ID)+1 {
		at = &c.Ops.Get(OpID(*at - 1)).NextCell
	}
	*at = o.NextCell
	c.KeyQueues.Live--
	c.Ops.Release(o)
}

// KeyQueues finds the operation that is busy with a key. It is a hash table whose places have lists,
// linked by Op.NextCell.
type KeyQueues struct {
	places [1 << 14]place
	Live   int // keys that an operation is busy with
}

// place is for all keys whose hash leads there.
type place struct {
	first  int32         // 1 + ID of the first operation; 0: none
	latest mark          // of the key that somebody was busy with last
	hot    [hotWays]mark // of the keys whose values count in Hot; 0: none
}

func (s *KeyQueues) number(h kv.Hash) int { return int(h % kv.Hash(len(s.places))) }

func (s *KeyQueues) at(h kv.Hash) *place { return &s.places[s.number(h)] }

// Busy reports whether an operation may be busy with a key of this hash. If not, none is.
func (s *KeyQueues) Busy(h kv.Hash) bool { return s.at(h).first != 0 }
