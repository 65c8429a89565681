package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Work is what is under way: the requests of clients, and the operations that carry them out.
type Work struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers

	Requests  Requests
	Ops       Slab
	KeyQueues KeyQueues
	Watches   Watches
	Latest    Latest
	Hot       Hot

	Parked Parked
	Memory LargeMemory
	Effort RepairThrottle
}

// ForgetAnswers is called when the newest record of a key may have been lost. So an older answer does not
// break invariant 2.
func (c *Work) ForgetAnswers() {
	c.Latest = Latest{}
	clear(c.Hot.values)
	c.Requests.Each(func(r *Request) { r.Before = kv.Version{} })
}

// wantsValue reports whether the operation's commands need the value, and not only the head.
func (c *Work) wantsValue(o *Op) bool {
	switch o.Kind {
	case KindRound:
		for r := o.Pending.First; r != nil; r = r.Next {
			if r.Cmd == nil {
				return false
			} else if r.Cmd.NeedsOf(&r.Args) == command.Value {
				return true
			}
		}
		return false
	case KindLocked:
		return o.Txn.Keys[o.Place].Needs == command.Value
	}
	return false
}

// uses reports whether one of the operation's commands counts as a use of the record.
func (c *Work) uses(o *Op) bool {
	switch o.Kind {
	case KindRound:
		for r := o.Pending.First; r != nil && r.Cmd != nil; r = r.Next {
			if !r.Cmd.Peeks {
				return true
			}
		}
	case KindLocked:
		return o.Txn.Keys[o.Place].Uses
	}
	return false
}

// putBack puts the requests that the round has served in front of those that wait. Their commands
// will run again.
func (c *Work) putBack(o *Op) {
	o.Pending.putFirst(o.Served)
	o.Served = Queue{}
}

// GiveUpAll answers every request with the error k. If its write may have been sent, or its flush
// is under way, the answer is fault.Unknown instead. Nobody tells caches of changes from then on, so
// they must forget everything.
func (c *Work) GiveUpAll(k fault.Kind) {
	c.Effects.Changes = append(c.Effects.Changes, step.Change{Before: len(c.Effects.Replies), DB: step.AllDatabases, All: true, Doubtful: true})
	c.Ops.Each(func(o *Op) {
		for r := o.Served.First; o.Kind != KindNone && r != nil; r = r.Next {
			r.Wrote = o.MaybeSent
		}
	})
	c.Requests.Each(func(r *Request) {
		if !r.used || r.Op == step.OpCommand && (r.Cmd == nil || r.Cmd == command.Evict) {
			return
		}
		why := k
		if r.Wrote {
			why = fault.Unknown
		}
		c.Effects.Replies = append(c.Effects.Replies, step.Reply{Code: step.ReplyFault, Fault: why, Conn: r.Conn, Tag: r.Tag})
		r.used = false
	})
}

// Abandon answers every request with the error k, and goes on with nothing under way. Nobody may go on
// with a transaction either, for other routers may write what is watched. Values that clients are being
// sent still take room.
func (c *Work) Abandon(k fault.Kind) {
	c.GiveUpAll(k)
	c.Ops.Each(func(o *Op) {
		if o.Kind != KindNone {
			o.Pending = Queue{}
			c.Ops.Release(o)
		}
	})
	memory := LargeMemory{Limit: c.Memory.Limit, Used: c.Memory.Handed, Handed: c.Memory.Handed}
	*c = Work{Base: c.Base, Journal: c.Journal, Peers: c.Peers, Ops: c.Ops, Memory: memory, Effort: c.Effort}
}

// await lets somebody wait until the journal is synced up to the sequence in seq, or longer: all leave
// in the order in which they came.
func (c *Work) await(from peers.From, seq *uint64) {
	if c.Parked.Count > 0 {
		*seq = max(*seq, *c.awaits(c.Parked.last()))
	}
	c.Parked.push(from)
}

// awaits is the journal sequence that somebody waits for. It may rise while he does: see Debt.Forget.
func (c *Work) awaits(from peers.From) *uint64 {
	if from.Asker() == peers.ByQuery {
		return &c.Requests.Get(from.Number()).Query.waitSeq
	}
	return &c.Ops.Get(OpID(from.Number())).WaitSeq
}

// synced takes the first out of Parked, if the journal is synced up to what it waits for.
func (c *Work) synced(seq uint64) (from peers.From, ok bool) {
	if p := &c.Parked; p.Count > 0 && *c.awaits(p.ring[p.head]) <= seq {
		return p.pop(), true
	}
	return 0, false
}

// Parked has those that wait for the journal's sync, in the order in which they came.
type Parked struct {
	ring  []peers.From
	head  int // where the first is in ring
	Count int
}

func (p *Parked) last() peers.From { return p.ring[(p.head+p.Count-1)%len(p.ring)] }

func (p *Parked) push(from peers.From) {
	if p.Count == len(p.ring) {
		bigger := make([]peers.From, max(64, 2*len(p.ring)))
		for i := range p.Count {
			bigger[i] = p.ring[(p.head+i)%len(p.ring)]
		}
		p.ring, p.head = bigger, 0
	}
	p.ring[(p.head+p.Count)%len(p.ring)] = from
	p.Count++
}

func (p *Parked) pop() (first peers.From) {
	first = p.ring[p.head]
	p.head = (p.head + 1) % len(p.ring)
	p.Count--
	return first
}
