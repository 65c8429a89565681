package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Request is what a client asks for, from its arrival to its answer.
//
// Two other things wait for their turn at a key, and are requests without a client: the repair of a
// key, and the claim of a step over several keys. Do is nil in both.
type Request struct {
	used      bool // it is under way and not answered
	Op        step.Op
	Cmd       *command.Command // of OpCommand
	Args      command.Args
	DB        kv.DB
	Partition kv.Partition
	Hash      kv.Hash
	Key       []byte
	Arg       []byte // Args.Value
	N         int64  // of OpList: how many keys are asked for

	Conn          step.ConnID
	Tag           uint64
	Born          int64      // when it was let in, as Now.Mono
	Before        kv.Version // the newest version of the key that clients had been answered by then
	Reply         command.Reply
	Wrote         bool         // its command has changed the record
	Notifications Notification // what it has done to keys, if somebody wants to know
	For           peers.From   // of a repair: who asks for it

	Corrupt reqtable.Copies // of a repair: see copies.Responses

	Txn   *Txn   // the step over several keys that it is, or that it claims its key for
	Place int32  // the key in Together.Keys
	Query *Query // of OpList and OpWhy: what copies have answered

	settler *Request // of OpSettled: the first that waits for it
	awaits  int      // of OpSettled: how many requests it waits for

	Next *Request // in its line
	id   int32    // of its place
}

// Queue is requests that wait, the first to come first. They are linked by Request.Next.
type Queue struct{ First, Last *Request }

// Empty reports whether nobody waits in the line.
func (l *Queue) Empty() bool { return l.First == nil }

// Push puts a request at the end of the line.
func (l *Queue) Push(r *Request) {
	r.Next = nil
	if l.Empty() {
		l.First = r
	} else {
		l.Last.Next = r
	}
	l.Last = r
}

// Pop takes the first request out of the line, which must not be empty.
func (l *Queue) Pop() *Request {
	r := l.First
	if l.First = r.Next; l.Empty() {
		l.Last = nil
	}
	return r
}

// popLast takes the last request out of the line, which must have several.
func (l *Queue) popLast() *Request {
	r := l.First
	for r.Next != l.Last {
		r = r.Next
	}
	last := l.Last
	l.Last, r.Next = r, nil
	return last
}

// putFirst puts the requests of before in front of those of the line.
func (l *Queue) putFirst(before Queue) {
	switch {
	case before.Empty():
	case l.Empty():
		*l = before
	default:
		before.Last.Next = l.First
		l.First = before.First
	}
}

// Requests has all requests that are under way.
type Requests struct {
	Pool[Request]
	Evicting int   // how many of them evict a key: see command.Evict
	settling Queue // of OpSettled, oldest first
}

// Settle has r, of OpSettled, wait for all clients' requests that are under way. Those that an earlier
// one waits for are left to it, for r is answered after it.
func (rs *Requests) Settle(r *Request) {
	rs.Each(func(o *Request) {
		if o.used && o.settler == nil && o.Op < step.OpServers && (o.Op != step.OpCommand || o.Cmd != nil) {
			o.settler = r
			r.awaits++
		}
	})
	rs.settling.Push(r)
}

// Settled takes out the oldest request of OpSettled if it waits for nothing more, else it returns nil.
func (rs *Requests) Settled() *Request {
	if rs.settling.Empty() || rs.settling.First.awaits > 0 {
		return nil
	}
	return rs.settling.Pop()
}

// Alloc returns a new request.
func (rs *Requests) Alloc() *Request {
	id, r := rs.Take()
	r.used, r.id = true, id
	return r
}

// Release ends a request and frees its place.
func (rs *Requests) Release(r *Request) {
	id := r.id
	if r.settler != nil {
		r.settler.awaits--
	}
	*r = Request{Key: kept(r.Key), Arg: kept(r.Arg)}
	rs.Put(id)
}

// Take makes an input a request.
func (c *Work) Take(in *step.Input) *Request {
	r := c.Requests.Alloc()
	r.Op, r.Cmd, r.DB, r.Conn, r.Tag, r.N = in.Op, in.Cmd, in.DB, in.Conn, in.Tag, in.N
	r.Key, r.Arg = append(r.Key[:0], in.Key...), Keep(r.Arg, in.Value, in.Shared)
	r.Args = command.Args{Flags: in.Flags | c.Effects.NotifyFlags, N: in.N, M: in.M, Value: r.Arg, Refusal: in.Refusal}
	r.Hash = kv.HashKey(r.DB, r.Key)
	r.Partition = r.Hash.Partition()
	r.Born = c.Time.LastMono
	c.Latest.Begins(r)
	if r.Cmd == command.Evict {
		c.Requests.Evicting++
	}
	return r
}

// Refuse answers an input with an error, without making it a request.
func (c *Work) Refuse(in *step.Input, k fault.Kind) {
	c.Effects.Replies = append(c.Effects.Replies, step.Reply{Code: step.ReplyFault, Fault: k, Conn: in.Conn, Tag: in.Tag})
}

// Reply answers a request and ends it. The answer is r.Reply if k is fault.OK, else the error k. A
// large value is not copied, and takes room until the client has it.
func (c *Work) Reply(r *Request, k fault.Kind) {
	if len(r.Notifications) > 0 {
		c.tell(r, k)
	}
	if r.Cmd == command.Evict { // nobody waits for an answer
		if k == fault.OK {
			c.Effects.Evicted += r.Reply.N
		}
		c.Requests.Evicting--
		c.Requests.Release(r)
		return
	}
	out := step.Reply{Code: r.Reply.Kind, Fault: k, Conn: r.Conn, Tag: r.Tag, N: r.Reply.N, Hits: r.Reply.Hits, Misses: r.Reply.Misses, Text: r.Reply.Text}
	from := uint32(len(c.Effects.Bytes))
	switch b := r.Reply.Bytes; {
	case k != fault.OK:
		out = step.Reply{Code: step.ReplyFault, Fault: k, Conn: r.Conn, Tag: r.Tag}
		if k == fault.NoRoom {
			full := c.Peers.FullOf(r.Partition)
			if r.Txn != nil { // it has several keys
				full = c.Peers.Full()
			}
			if full != "" {
				out.Text = full + ": nothing was done; delete keys, or give it more room"
			}
		}
	case len(b) > wire.LargeValue:
		out.Value = b
		c.Memory.Lend(int64(len(b)))
	default:
		c.Effects.Bytes = append(c.Effects.Bytes, b...)
	}
	out.Bytes = step.Range{From: from, To: uint32(len(c.Effects.Bytes))}
	c.Effects.Replies = append(c.Effects.Replies, out)
	// Large values take long by themselves, and hot ones no time, which says nothing about repairs.
	if took := c.Time.LastMono - r.Born; took > 0 && r.Op == step.OpCommand && len(r.Arg) <= wire.LargeValue && len(r.Reply.Bytes) <= wire.LargeValue {
		c.Effort.Throttle.served(took)
	}
	c.Requests.Release(r)
}

// latestSize is how many keys Latest remembers. It is a power of two.
const latestSize = 1 << 10

// Latest remembers the newest version that clients were answered, for some of the latest keys.
// With it, invariant 2 is checked. It needs DB, because short keys of different databases can have
// the same hash: XXH3 combines keys of up to three bytes with the database by XOR.
type Latest [latestSize]struct {
	Hash    kv.Hash
	Version kv.Version
	DB      kv.DB
}

// Begins sets r.Before for a request that has just come.
func (a *Latest) Begins(r *Request) {
	if e := &a[r.Hash%latestSize]; e.Hash == r.Hash && e.DB == r.DB {
		r.Before = e.Version
	}
}
