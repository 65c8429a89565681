package rounds

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/hints"
	"github.com/distributedstorage/ds/internal/coord/listmerge"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Queries answers what changes nothing and needs no turn at a key: pages of keys, for SCAN, KEYS and
// the like, and DS WHY.
type Queries struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers
	Work    *Work
	Hints   *hints.Hints

	gen uint32 // of the latest question
}

// Query is what the copies have answered to such a request.
type Query struct {
	copies.Responses
	gen     uint32 // of its latest question; 0: it has its answer
	tries   int
	waitSeq uint64 // it is answered when the journal is synced up to here
	list    listmerge.Listing
	answer  []byte
}

// Parked reports whether the answer is there, and waits for the journal.
func (q *Query) Parked() bool { return q.gen == 0 }

// Start begins a request of the kind step.OpList or step.OpWhy.
func (c *Queries) Start(r *Request) {
	r.Query = &Query{}
	c.ask(r)
}

// ask asks the copies of the request's partition. A listing leaves slow copies out if a fast one
// vouches for the partition. DS WHY asks them all.
func (c *Queries) ask(r *Request) {
	q := r.Query
	if q.tries++; q.tries > maxRetries {
		c.fail(r, fault.Busy)
		return
	}
	c.gen++
	q.gen, q.Of = c.gen, c.AllCopies(r.Partition)
	lists := r.Op == step.OpList
	if lists {
		c.beginPage(r)
	}
	up, slow := c.Peers.Up(r.Partition)
	// that a copy is owed single keys does not matter: the table has those
	ask, _ := q.Ask(up, slow, up&^c.Peers.DirtyCopies(r.Partition), lists, false)
	for i := range q.Of.All() {
		if !ask.Has(i) {
			continue
		}
		s, t := c.Peers.ServerOf(r.Partition, i), peers.Call{From: peers.ByQuery.Number(r.id), Gen: q.gen, Copy: uint8(i)}
		if !lists {
			c.Peers.SendRead(r.DB, r.Key, t, s, wire.ReadHead, false)
			continue
		}
		c.Peers.Send(s, &wire.Frame{
			Type: wire.List, Code: wire.ListDB, NoSync: c.Config.Durability.Relaxed(), Partition: r.Partition, DB: r.DB,
			Hash: q.list.Walk.At.Hash, Limit: uint32(min(max(r.N, 1)*64, 256<<10)) + 4096,
		}, t)
	}
	if ask == 0 {
		c.goOn(r)
	}
}

// asks returns the request that still waits for a call, or nil.
func (c *Queries) asks(t *peers.Call) *Request {
	if r := c.Work.Requests.Get(t.From.Number()); r.Query != nil && r.Query.gen == t.Gen {
		return r
	}
	return nil
}

// Answered implements peers.Caller.
func (c *Queries) Answered(t *peers.Call, s *peers.Server, f *wire.Frame) {
	r := c.asks(t)
	if r == nil {
		return
	}
	q, copy := r.Query, int(t.Copy)
	switch {
	case f.Type == wire.ListReply && f.Code != wire.StatusOK:
		q.Copies[copy].State = copies.Mute
	case f.Type == wire.ListReply:
		q.list.Walk.Fill(copy, f)
		q.Answer(copy, kv.Head{}, f.NoSync, false)
	case f.Code == wire.StatusOK, f.Code == wire.StatusNone:
		q.Answer(copy, f.Head, f.NoSync, false)
	default:
		q.Spoilt(copy, f.Head, f.NoSync)
		c.Event(step.Event{Kind: step.EventRotten, Server: s.Number, DB: r.DB, Partition: r.Partition})
	}
	c.goOn(r)
}

// Late implements peers.Caller.
func (c *Queries) Late(t *peers.Call, s *peers.Server, _ bool) {
	r := c.asks(t)
	if r == nil {
		c.Peers.LetGo(s, t.RequestID)
		return
	}
	r.Query.Copies[t.Copy].State = copies.Late
	c.goOn(r)
}

// GiveUp implements peers.Caller.
func (c *Queries) GiveUp(t *peers.Call, s *peers.Server) {
	c.Peers.LetGo(s, t.RequestID)
	c.Gone(t, s)
}

// Gone implements peers.Caller.
func (c *Queries) Gone(t *peers.Call, _ *peers.Server) {
	if r := c.asks(t); r != nil {
		r.Query.Copies[t.Copy].State = copies.Mute
		c.goOn(r)
	}
}

// goOn answers when enough copies have answered: for a listing one that vouches, or all.
func (c *Queries) goOn(r *Request) {
	q := r.Query
	if q.Pending() {
		return
	}
	if r.Op == step.OpWhy {
		c.why(r)
		c.finish(r)
		return
	}
	from, silent := q.Heard(kv.Head{})
	switch {
	case from != 0: // the others may still have keys that were deleted
	case silent == 0:
		from = c.AllCopies(r.Partition)
	default:
		switch v := q.Missing(&copies.Facts{Servers: c.Peers.Of(r.Partition)}); v.Do {
		case copies.Ask:
			c.ask(r)
		case copies.Refuse:
			c.fail(r, v.Fault)
		}
		return
	}
	c.list(r, from)
	q.waitSeq = max(q.waitSeq, c.Hints.Partitions.EndSeq[r.Partition])
	c.finish(r)
}

// finish answers as soon as the journal has synced what the answer rests on.
func (c *Queries) finish(r *Request) {
	q := r.Query
	q.gen, r.Reply.Bytes = 0, q.answer
	switch waits := q.waitSeq > c.Journal.Synced || c.Peers.Doubt.On; {
	case !waits:
		c.Work.Reply(r, fault.OK)
	case c.Failed:
		c.fail(r, fault.NoJournal)
	default:
		c.Work.await(peers.ByQuery.Number(r.id), &q.waitSeq)
	}
}

// Answer answers a request about the router's own state, once the journal is synced up to waitSeq.
func (c *Queries) Answer(r *Request, kind command.Kind, answer []byte, waitSeq uint64) {
	r.Query, r.Reply = &Query{answer: answer, waitSeq: waitSeq}, command.Reply{Kind: kind}
	c.finish(r)
}

func (c *Queries) fail(r *Request, k fault.Kind) {
	if k == fault.Busy && c.Failed {
		k = fault.NoJournal
	}
	c.Work.Reply(r, k)
}

// beginPage begins the page that the request asks for, from r.Hash on.
func (c *Queries) beginPage(r *Request) {
	r.Hash = max(r.Hash, r.Partition.First())
	r.Query.list = listmerge.Listing{Want: r.N}
	r.Query.list.Walk.Restart(kv.Cursor{DB: r.DB, Hash: r.Hash})
	c.addNotes(r)
}

// addNotes adds the table's entries of the partition and database to the listing. It is called before
// the copies are asked and again when they have answered. Otherwise a record that is paid meanwhile
// could be missing in both.
func (c *Queries) addNotes(r *Request) {
	q := r.Query
	for s := range c.Hints.Table.All(r.Partition) {
		if s.DB == r.DB && s.Hash >= r.Hash {
			q.list.Add(wire.Entry{DB: s.DB, Head: s.Head, Key: bytes.Clone(c.Hints.Table.Key(s))})
		}
	}
	if len(q.list.Entries) > 0 { // what clients see because of them must be durable
		q.waitSeq = max(q.waitSeq, c.Journal.Seq)
	}
}

// list merges the pages of some copies with the entries of the table, and answers with the keys that
// clients can see. Reply.N is the hash to go on from, or 0 at the partition's end.
func (c *Queries) list(r *Request, from reqtable.Copies) {
	q, l := r.Query, &r.Query.list
	c.addNotes(r)
	l.Sort()
	r.Reply = command.Reply{Kind: step.ReplyList}
	if f := &c.Hints.Flushes[r.DB]; f.Seq > c.Journal.Synced {
		q.waitSeq = max(q.waitSeq, f.Seq)
	}
	group, groupAt, found := r.Hash, 0, int64(0)
	for {
		e, ok := l.Merge(from, c.Hints.Flushes[r.DB].Version)
		if !ok {
			break
		}
		hash := kv.HashKey(e.DB, e.Key)
		if hash != group {
			if found >= l.Want && l.Want > 0 {
				r.Reply.N = int64(hash)
				return
			}
			group, groupAt = hash, len(q.answer)
		}
		if e.Head.LiveAt(c.Time.Expiry) {
			q.answer = wire.AppendEntry(q.answer, e)
			found++
		}
	}
	if l.Walk.HasMore(from) {
		// The page may have ended inside a group of equal hashes. So the next page begins with it.
		if group > r.Hash {
			q.answer = q.answer[:min(groupAt, len(q.answer))]
			r.Reply.N = int64(group)
		} else {
			r.Reply.N = int64(group) + 1
		}
	}
}

// why makes the answer to DS WHY: what each copy has of the key, and whether it is owed something.
func (c *Queries) why(r *Request) {
	c.Peers.RefreshStates()
	var w status.Why
	var slot reqtable.Slot
	entry := c.Hints.Table.Find(r.DB, r.Hash, r.Key, &slot)
	w.Buffered = entry != nil && entry.Acked == 0
	for i := range c.AllCopies(r.Partition).All() {
		s := c.Peers.ServerOf(r.Partition, i)
		head, known := r.Query.Copies[i].Head, r.Query.Copies[i].State >= copies.None
		if c.Hints.Flushed(r.DB, head.Version) {
			head = kv.Head{}
		}
		w.Copies = append(w.Copies, status.CopyStatus{
			Server: s.Number, Zone: s.Zone, State: s.State, Known: known, Head: head,
			Owed: s.IsDirty(r.Partition) || entry != nil && entry.Owed.Has(i),
		})
	}
	w.Home = w.Copies[0].Server
	r.Query.answer = status.AppendWhy(nil, &w)
	r.Reply = command.Reply{Kind: step.ReplyWhy}
}
