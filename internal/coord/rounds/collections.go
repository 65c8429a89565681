package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/pages"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// To a round, a large collection is a record like any other (see package tree), with three additions:
//
//   - If commands lack pages, their results are discarded. The round keeps its key, waits for the pages, and
//     runs the same commands again.
//   - A command that exceeds the budget of a round becomes a transaction with a long run (txn_long.go).
//   - Writing a record may start a checkpoint, and once it is settled, pages may be garbage.

// pageWaits is the state of a round or transaction that has had to wait for pages.
type pageWaits struct {
	reader *tree.Reader // holds the pages read so far, so that each run gets further despite evictions
	count  int
	bytes  int // estimated size of the held pages
}

// release drops the held pages.
func (w *pageWaits) release() {
	if w.reader != nil {
		w.reader.DropPages()
		w.reader, w.bytes = nil, 0
	}
}

// beginRun returns the reader for an ordinary run of commands. w may be nil.
func (c *Work) beginRun(w *pageWaits) *tree.Reader {
	r := &c.trees
	if w != nil && w.reader != nil {
		r = w.reader
	}
	r.Cache = c.Pages.Cache
	r.Begin()
	return r
}

// loadPages reads the pages that a run lacked, and then calls done. It returns false if it has done so too
// often.
func (c *Work) loadPages(w *pageWaits, r *tree.Reader, done func(absent bool, k fault.Kind)) bool {
	if w.count++; w.count > c.Config.MaxPageWaits {
		return false
	}
	if w.reader == nil {
		w.reader = r.Detach()
	}
	w.bytes += w.reader.MissingBytes
	c.Pages.Load(w.reader, done)
	return true
}

// discardRun discards the results of a run. ran is the number of commands that it completed.
func (c *Rounds) discardRun(o *Op, ran int) {
	c.Work.requeueServed(o)
	for q, n := o.Pending.First, ran; n > 0; q, n = q.Next, n-1 {
		q.Wrote, q.Notifications, q.Reply = false, q.Notifications[:0], command.Reply{}
	}
	o.Phase, o.maxCommands = PhasePages, int32(ran)
	o.Gen++
}

// rerun repeats a run that lacked pages or was aborted.
func (c *Rounds) rerun(o *Op, r *tree.Reader, completed bool, ran int) {
	if c.discardRun(o, ran); ran > 0 && !r.Lacks() {
		c.runCommands(o) // without the command that was aborted
		return
	}
	if bytes := o.pages.bytes + r.MissingBytes; (completed || ran > 0) && !c.Work.reserveForRun(o, bytes) {
		c.awaitRunMemory(o, bytes)
		return
	}
	shared := ran > 1 || ran == 1 && !completed
	waits := (completed || ran > 0) && c.Work.loadPages(&o.pages, r, func(absent bool, k fault.Kind) {
		switch {
		case k != fault.OK:
			c.fail(o, k)
		case absent:
			c.isolateFirst(o, shared) // the long run reports the loss, if the first command needs that page
		default:
			c.useRecord(o)
		}
	})
	if !waits {
		c.isolateFirst(o, shared)
	}
}

// isolateFirst continues a round that ordinary runs cannot finish. shared means that its latest run has begun
// several commands.
//
// The first command gets a long run only after it has failed alone, because a later one may be the cause. Some of
// the core's own commands need no pages, and work only in a round. As a transaction, command.Export would succeed
// without passing its record to the feed, and a backup would lack the key.
func (c *Rounds) isolateFirst(o *Op, shared bool) {
	if !shared {
		c.Txns.takeOver(o)
		return
	}
	o.maxCommands = 1
	c.useRecord(o)
}

// mustStartRound reports whether r may not run after other commands in the same round.
func (r *Request) mustStartRound(o *Op, rec *command.Record) bool {
	if o.recalled && asksReplicas(r.Cmd) {
		return true
	}
	// A rerun would repeat the earlier writes after the WATCH. FindTree needs a synced read, and MEMORY
	// USAGE a collection's value.
	return (r.Cmd == command.Watch || r.Cmd == command.MemoryUsage) && rec.Type != kv.TypeString || r.Cmd == command.FindTree
}

// seed returns the Env.Seed of r's commands, which is the same in each run.
func (r *Request) seed() uint64 {
	return uint64(r.AdmittedAt) + r.Tag*0xd1342543de82ef95 + uint64(r.Conn)*0xaf251af3b0f025b5
}

// seesCollection reports whether the responses so far show a collection, whose record names the pages that a
// write may have to delete. A corrupt record does not count, so that its key can still be deleted.
func (o *Op) seesCollection() bool {
	return o.seesType(func(t kv.Type) bool { return t != kv.TypeString })
}

func (o *Op) seesType(matches func(kv.Type) bool) bool {
	sees := matches(o.Found.Type) || matches(o.Responses.HintAtStart.Head.Type)
	for i := range o.Responses.Of.All() {
		k := o.Responses.Copy(i)
		if k.Corrupt {
			return false
		}
		sees = sees || matches(k.Head.Type)
	}
	return sees
}

// foundTree returns the record that o has read, if that is a paged collection.
func (o *Op) foundTree() []byte {
	if o.Found.Type == kv.TypeString || o.Responses.Value != o.Found || tree.Of(o.ReadValue) == 0 {
		return nil
	}
	record, _ := kv.SplitValue(o.Found.Type, o.ReadValue)
	return record
}

// beforeWrite tells the page manager that o's new record is about to be sent. t is the transaction that
// writes it, or nil.
func (c *Work) beforeWrite(o *Op, t *Txn) {
	if o.Head.Type == kv.TypeString && o.Found.Type == kv.TypeString {
		return
	}
	paged, old := o.writtenTree(), o.foundTree()
	id := tree.Of(old)
	drops := id != 0 && id != tree.Of(paged) && (t == nil || !t.holdsTree(id))
	if w := c.Pages.BeforeWrite(pages.Key{DB: o.DB, Name: o.Key}, paged, old, drops); w != nil {
		c.Commits.replacing++
		w.Moved = findWrite(c.Commits.writes[o.Hash], o.DB, o.Key, func(p *Op) bool { return p.movesTree }) != nil
		o.garbage, o.Durable = append(o.garbage, w), true
	}
}

// isImmutable reports whether a value is the record of a cached paged collection, and not a copy of it. The
// transactions on a queue pass such a record from one to the next, and copy none of its log.
func (c *Work) isImmutable(t kv.Type, value []byte) bool {
	return t != kv.TypeString && tree.Of(value) != 0 && c.Pages.Cache.SharesRecord(value)
}

// borrowValue sets o.ReadValue to an immutable value, which must not be reused as a buffer.
func (o *Op) borrowValue(value []byte) {
	o.returnValue()
	o.borrowsValue, o.readBuffer, o.ReadValue = true, o.ReadValue, value
}

// returnValue forgets o.ReadValue if that must not be reused, and restores the buffer that it has displaced, if any.
func (o *Op) returnValue() {
	if o.borrowsValue {
		o.borrowsValue, o.readBuffer, o.ReadValue = false, nil, o.readBuffer
	}
}

// setReadValue sets o.ReadValue as Retain does.
func (o *Op) setReadValue(value []byte, shared bool) {
	o.returnValue()
	o.ReadValue = Retain(o.ReadValue, value, shared)
}

// writtenTree returns o's new record if that is paged, or nil.
func (o *Op) writtenTree() (paged []byte) {
	if o.Head.Type != kv.TypeString && tree.Of(o.Value) != 0 {
		paged, _ = kv.SplitValue(o.Head.Type, o.Value)
	}
	return paged
}

// afterWrite releases the pages that o's record has replaced, if it is settled.
func (c *Rounds) afterWrite(o *Op) {
	s := &c.Work.Commits
	s.bufferedMove = (s.bufferedMove || o.movesTree && o.Kind == KindPending && o.Synced == 0) && c.Hints.Counts.Buffered > 0
	for _, w := range o.garbage {
		if o.Synced == 0 && c.Hints.Flushed(o.DB, o.Head.Version) {
			c.Work.Pages.CollectThoroughly() // the flush has removed the hint, and may not be on a server yet
			continue
		}
		w.Moved = w.Moved || s.bufferedMove
		c.Work.Pages.AfterWrite(w, o.Fault, o.Synced != 0)
	}
	s.replacing -= len(o.garbage)
	o.garbage = nil
}

// notePurge sets the timer that purges the expired fields of the record that o has read or written.
func (c *Work) notePurge(o *Op) {
	head, value := o.resultHead(), o.Value
	if !head.Type.HasExpiringFields() {
		return
	}
	if !o.New {
		if value = o.ReadValue; o.Responses.Value != o.Found {
			return
		}
	}
	if _, times := kv.SplitValue(head.Type, value); times.First != 0 && head.LiveAt(c.Time.Expiry) {
		c.Pages.NoteFields(pages.Key{DB: o.DB, Name: o.Key}, head, times)
	}
}

// openSnapshot replaces the Stream in r's reply with a snapshot, and returns its ID.
func (c *Work) openSnapshot(r *Request) uint64 {
	id := c.Pages.AddSnapshot(r.Conn, r.Reply.Stream)
	if id == 0 {
		r.Reply = command.Reply{Kind: command.Error, Text: pages.ErrTooManySnapshots}
	}
	return uint64(id)
}
