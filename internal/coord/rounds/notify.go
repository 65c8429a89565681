package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Notification is what a request has done to keys. It is kept until the request is answered: before that
// the write is not settled, and nobody may hear of it.
type Notification []told

type told struct {
	command.Change
	db  kv.DB
	key []byte
	all bool // the database was emptied
}

// Add notes what a command has done to a key.
func (t *Notification) Add(db kv.DB, key []byte, c command.Change) {
	if c.Matters() {
		*t = append(*t, told{Change: c, db: db, key: key})
	}
}

// hasDone notes what the request's command has done, if somebody wants to know.
func (r *Request) hasDone(was command.Before, rec *command.Record) {
	if r.Args.Flags&command.Notify != 0 {
		r.Notifications = r.Notifications[:0] // it may have run before
		r.Notifications.Add(r.DB, r.Key, r.Cmd.Change(&r.Args, was, rec, r.Reply.Misses > 0))
	}
}

// Empty notes that a database was emptied.
func (t *Notification) Empty(db kv.DB) { *t = append(*t, told{db: db, all: true}) }

// tell adds to the effects what a request has done. k is what it is answered.
func (c *Work) tell(r *Request, k fault.Kind) {
	for i := range r.Notifications {
		t := &r.Notifications[i]
		if k != fault.OK && !t.all && !(k == fault.Unknown && t.Wrote) {
			continue // it has not happened
		}
		ttl := int64(0)
		if t.Expiry != 0 {
			ttl = max(1, t.Expiry-c.Time.Expiry)
		}
		c.Effects.Changes = append(c.Effects.Changes, step.Change{
			Change: t.Change, Before: len(c.Effects.Replies), Conn: r.Conn, DB: t.db, Key: c.bytes(t.key), TTL: ttl, Doubtful: k != fault.OK,
			All: t.all, More: t.all && i+1 < len(r.Notifications) && r.Notifications[i+1].all,
		})
	}
}

// tellLost tells that a key may have gone back to an older value, because the newest one is lost.
func (c *Work) tellLost(o *Op) {
	c.Effects.Changes = append(c.Effects.Changes, step.Change{Before: len(c.Effects.Replies), DB: o.DB, Key: c.bytes(o.Key), Doubtful: true})
}

func (c *Work) bytes(b []byte) step.Range {
	from := uint32(len(c.Effects.Bytes))
	c.Effects.Bytes = append(c.Effects.Bytes, b...)
	return step.Range{From: from, To: uint32(len(c.Effects.Bytes))}
}
