package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Commands over several keys, and transactions, are one step: all of it happens or nothing, also if
// the router crashes.
//
//	enter the lines of all keys at once →
//	hold each key when it is first in line →
//	run the commands on all records →
//	note what changed as owed to every copy, in one step of the journal →
//	when that is synced, send it to the copies → answer
//
// A step enters all its lines at the same moment. So of two steps the same one is first in every
// line that they share, and they can't wait for each other (no deadlock). Once the notes are synced
// the step has happened, whatever fails after that: early correction sends the records.
//
// Steps that wait for the same keys are written together: see txn_batch.go.
//
// A script may turn out to need a key that the step does not hold. Then the step lets go of all
// keys, and begins again with that one too: see script.go.

// maxTogether is the longest answer of a step over several keys, in bytes.
const maxTogether = 64 << 20

// StartTogether lets a step wait in the lines of all its keys, which it enters at once.
func (c *Rounds) StartTogether(lead *Op, t *Txn) {
	t.Lead, lead.Txn, t.Left = lead.ID, t, len(t.Keys)
	if t.Left == 0 {
		c.runTogether(t)
		return
	}
	for i := range t.Keys {
		h := &t.Keys[i]
		r := c.Work.Requests.Alloc()
		r.Op, r.DB, r.Hash, r.Partition = step.OpCommand, h.DB, h.Hash, h.Hash.Partition()
		r.Key = append(r.Key[:0], h.Key...)
		r.Txn, r.Place = t, int32(i)
		c.Join(r)
	}
}

// lock is called when a key of step t is first in the key's line. It reads the record, if the
// commands need that. place is the key's number in t.Keys.
func (c *Rounds) lock(o *Op, t *Txn, place int32) {
	o.Kind, o.Txn, o.Place = KindLocked, t, place
	h := &t.Keys[place]
	h.Op = o.ID
	switch {
	case t.Lead == noOp:
		c.freeKey(o)
	case h.Needs == command.Nothing && !c.Peers.AnyTight(o.Partition()):
		c.locked(o)
	default:
		c.startRead(o)
	}
}

// locked is called when a key of a step is held, and as much of its record is known as the
// commands need. With the last key of the step the commands run.
//
// A key may be read once more after that: if its record had to be written back to a copy, and a newer
// one came in between.
func (c *Rounds) locked(o *Op) {
	t := o.Txn
	if t.Ran && t.Lead != noOp {
		c.answerRead(o)
		return
	}
	o.Phase = PhaseLocked
	o.Gen++
	if t.Lead == noOp {
		c.freeKey(o)
		return
	}
	if t.Left--; t.Left == 0 {
		c.runTogether(t)
	}
}

// runTogether runs the commands of a step whose keys are all held, and writes what they have
// changed. If large values are needed, it has them read first, and is called again.
func (c *Rounds) runTogether(t *Txn) {
	lead := c.Work.Ops.Get(t.Lead)
	lead.Phase = PhaseLocked
	r := lead.Served.First
	if t.Makes > maxTogether {
		r.Reply = command.Reply{Kind: command.Error, Text: errMakesTooMuch}
		c.Finish(lead)
		return
	}
	if t.lacksKeys() { // it has run beside another step, and asked for them
		c.startOver(t, lead)
		return
	}
	if c.fetchTogether(t, lead) {
		return
	}
	for i := range t.Keys {
		c.beginRecord(&t.Keys[i])
	}
	answer, refusal := c.runStatements(t, r)
	if t.lacksKeys() {
		c.startOver(t, lead)
		return
	}
	if refusal != "" {
		t.Emptied = nil
		r.Reply = command.Reply{Kind: command.Error, Text: refusal}
		c.Finish(lead)
		return
	}
	r.Reply, r.Notifications = answer, t.Told
	c.writeTogether(t, lead)
}

// beginRecord sets the record of a key to what was read of it.
func (c *Rounds) beginRecord(h *LockedKey) {
	o := c.Work.Ops.Get(h.Op)
	if o.Found.Exists() && c.Hints.Flushed(o.DB, o.Found.Version) {
		o.Found, o.WaitSeq = kv.Head{}, max(o.WaitSeq, c.Hints.Flushes[o.DB].Seq)
	}
	var found *kv.Head
	if o.Found.LiveAt(c.Time.Expiry) {
		found = &o.Found
	}
	h.Record.Begin(found, o.ReadValue)
	h.Record.Unread, h.Record.Used, h.Undone = !o.Read(), o.Responses.Used, false
}

const errMakesTooMuch = "ERR the values are longer than 64 MiB together, the limit of one step: nothing was done"

const errAnswerTooLong = "ERR the answer is longer than 64 MiB, the limit of one step: nothing was done"

// runStatements executes the commands of a step in their order. A transaction is answered with an array
// of their answers, or with nil if a key was written that its client watches. If there is a refusal,
// the client gets that, and nothing may be written.
func (c *Rounds) runStatements(t *Txn, r *Request) (answer command.Reply, refusal string) {
	if t.Runs == 0 {
		t.Env = c.Env()
	}
	t.Runs++
	t.Emptied, t.Told = t.Emptied[:0], t.Told[:0]
	if t.Watched && c.Work.Watches.touched(r.Conn, c.Time.Expiry) {
		return command.Reply{Kind: command.Nil}, ""
	}
	if answer, refusal = c.runEach(t, r); len(answer.Bytes) > maxTogether && refusal == "" {
		refusal = errAnswerTooLong
	}
	return answer, refusal
}

func (c *Rounds) runEach(t *Txn, r *Request) (answer command.Reply, refusal string) {
	var all command.Folded
	for i := range t.Statements {
		p := &t.Statements[i]
		switch {
		case p.Script != nil:
			answer, refusal = c.runScript(t, p.Script)
		case p.Do != nil:
			answer = t.Do(p, t.records(p))
			if p.Do == command.Watch {
				c.watch(t, p, r.Conn)
			}
		case p.DB == step.AllDatabases:
			for db := range c.Hints.Flushes {
				t.Empty(kv.DB(db))
			}
		default:
			t.Empty(p.DB)
		}
		if r.Op != step.OpExec || refusal != "" {
			return answer, refusal
		}
		all.Add(command.List, &answer)
		answer = command.Reply{}
	}
	all.Kind = command.Array
	return all.Reply, ""
}

func (c *Rounds) watch(t *Txn, p *Statement, conn step.ConnID) {
	if p.Args[0].N == 1 { // the client's first WATCH since its last transaction
		c.Work.Watches.Drop(conn)
	}
	for _, k := range p.Keys {
		h := &t.Keys[k]
		c.Work.Watches.Add(conn, h.DB, h.Hash, h.Key, &h.Record)
	}
}

// changed reports whether a step has made a record that is to be written.
func (c *Rounds) changed(o *Op, rec *command.Record) bool {
	return rec.Writes > 0 && (rec.Live || !c.knownAbsent(o))
}

// made is the head of a record that commands have made. It has no version yet.
func made(rec *command.Record) kv.Head {
	if !rec.Live {
		return kv.Head{Kind: kv.Tombstone}
	}
	return kv.Head{Kind: kv.Live, Expiry: rec.Expiry, Length: uint32(len(rec.Value))}
}

// fits finds out whether there is room for all that a step has changed, and reserves it.
func (c *Rounds) fits(t *Txn) fault.Kind {
	for i := range t.Keys {
		rec, o := &t.Keys[i].Record, c.holder(&t.Keys[i])
		if !c.changed(o, rec) {
			continue
		}
		o.Value = rec.Value
		if k := c.Hints.Fits(&o.Write, &o.Responses, o.Found, made(rec)); k != fault.OK {
			return k
		}
	}
	return fault.OK
}

// touch tells those who watch the keys that a step has written, even if they are as before in the end.
func (c *Rounds) touch(t *Txn) {
	for i := range t.Keys {
		if h := &t.Keys[i]; h.Undone || h.Record.Writes > 0 {
			c.Work.Watches.Touch(h.DB, h.Hash, h.Key)
		}
	}
}

// writeTogether writes all records that a step has changed, and those of the steps that join it,
// under one version. If the step involves several keys, its records are first noted as owed to all copies,
// in one step of the journal. So after a crash all are there, or none.
func (c *Rounds) writeTogether(t *Txn, lead *Op) {
	k := c.fits(t)
	if len(t.Emptied) > 0 && c.Failed {
		k = fault.Busy
	}
	if k != fault.OK {
		c.Fail(lead, k)
		return
	}
	c.touch(t)
	c.joinAll(t)
	var writes []*Op
	for i := range t.Keys {
		if rec, o := &t.Keys[i].Record, c.Work.Ops.Get(t.Keys[i].Op); c.changed(o, rec) {
			// COPY's value lies where it was read. That key may be let go of before this one is sent.
			o.MadeValue = Keep(o.MadeValue, rec.Value, true)
			o.Head, o.Value = made(rec), o.MadeValue
			writes = append(writes, o)
		}
	}
	flushes := t.Emptied
	t.Ran, t.Left, lead.MaybeSent = true, len(t.Keys), len(writes)+len(flushes) > 0
	for _, next := range t.Joined {
		o := c.Work.Ops.Get(next.Lead)
		o.MaybeSent = lead.MaybeSent && next.wrote()
	}
	for _, db := range flushes {
		c.Hints.Flush(&lead.Write, db)
		for i := range t.Keys {
			if o := c.Work.Ops.Get(t.Keys[i].Op); o.DB == db {
				o.Found = kv.Head{}
			}
		}
	}
	if len(writes) > 0 {
		v := c.Hints.NextVersion()
		for _, o := range writes {
			c.Hints.SetHead(&o.Write, o.Found.Version, v)
		}
	}
	for _, o := range writes {
		if len(flushes) > 0 || c.involvesOtherKeys(t) {
			c.noteFirst(o, c.AllCopies(o.Partition())) // after a crash all are there, or none
		} else {
			c.sendNew(o)
		}
	}
	for i := range t.Keys {
		id := t.Keys[i].Op
		if t.Lead == noOp {
			return // a key has failed, and the step has let go of all keys
		}
		if id != noOp && c.Work.Ops.Get(id).Phase == PhaseLocked {
			c.answerRead(c.Work.Ops.Get(id))
		}
	}
	if len(t.Keys) == 0 {
		c.Finish(lead)
	}
}

// involvesOtherKeys reports whether a step holds or watches more than one key.
//
// Even a single record of such a step must be in the journal before it is sent. Otherwise a crash could leave
// it on one server, from which it would appear after the keys that it depends on have changed.
func (c *Rounds) involvesOtherKeys(t *Txn) bool {
	watchesOthers := func(s *Txn) bool {
		return s.Watched && c.Work.Watches.hasOtherKey(c.request(s).Conn, &t.Keys[0])
	}
	return len(t.Keys) > 1 || watchesOthers(t) || slices.ContainsFunc(t.Joined, watchesOthers)
}

// fetchTogether reads the large values that a step needs, and reports whether there are any. It
// begins only when there is memory for all of them. If two steps each held some while they waited
// for more, both could wait for ever.
func (c *Rounds) fetchTogether(t *Txn, lead *Op) (waits bool) {
	var missing []*Op
	t.Large = t.Makes
	for i := range t.Keys {
		o := c.Work.Ops.Get(t.Keys[i].Op)
		if o.Read() && c.lacksValue(o) {
			missing = append(missing, o)
			t.Large += int64(o.Found.Length)
		}
	}
	if t.Large > lead.Charged && c.WaitMemory(lead) {
		return true
	}
	if len(missing) == 0 {
		return false
	}
	t.Admitted, t.Left = true, len(missing)
	for _, o := range missing {
		if t.Lead != noOp { // else one has failed, and the step with it
			c.fetchNow(o)
		}
	}
	return true
}

// endLocked ends the step's work on one key. If it has failed before the step wrote anything, the
// whole step fails. With the last key the step is answered.
func (c *Rounds) endLocked(o *Op) {
	t := o.Txn
	if t.Lead == noOp {
		return
	}
	t.Keys[o.Place].Op = noOp
	lead := c.Work.Ops.Get(t.Lead)
	lead.WaitSeq = max(lead.WaitSeq, o.WaitSeq)
	switch {
	case !lead.MaybeSent && o.Fault != fault.OK:
		c.Fail(lead, o.Fault)
		return
	case o.Fault != fault.OK:
		t.Fault = fault.Unknown
	}
	if t.Left--; t.Left > 0 {
		return
	}
	if t.Fault != fault.OK {
		c.Fail(lead, t.Fault)
		return
	}
	c.Finish(lead)
}

// freeKey lets go of a key of a step that has ended. Nothing was done to the key.
func (c *Rounds) freeKey(o *Op) {
	o.WaitSeq = 0
	c.complete(o)
}

// endTogether answers a step, and lets go of the keys that it still holds.
func (c *Rounds) endTogether(lead *Op) {
	t := lead.Txn
	t.Lead = noOp
	if lead.Fault == fault.OK {
		for _, db := range t.Emptied {
			c.Hints.TellFlush(db)
		}
	}
	if r := lead.Served.First; r.Op == step.OpExec {
		c.Work.Watches.Drop(r.Conn)
	}
	c.Work.Reply(lead.Served.First, lead.Fault)
	c.endJoined(t, lead.Fault)
	c.freeKeys(t)
}

// freeKeys lets go of the keys that a step still holds.
func (c *Rounds) freeKeys(t *Txn) {
	for i := range t.Keys {
		if id := t.Keys[i].Op; id != noOp && c.Work.Ops.Get(id).Phase == PhaseLocked {
			c.freeKey(c.Work.Ops.Get(id))
		}
	}
}
