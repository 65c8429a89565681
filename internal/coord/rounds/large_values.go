package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// LargeMemory limits the memory of large values that this router has asked for: to answer clients,
// to change values, and to repair copies. Who finds no room waits in line, and holds none
// meanwhile.
//
// Nobody waits for ever. A value that is longer than the limit is let in when there is no other.
// And an operation that has room waits only for servers, for the journal and for its client, which
// all have deadlines. It never waits for another key.
type LargeMemory struct {
	Limit  int64   // in bytes
	Used   int64   // in bytes
	Handed int64   // the part of Used that clients are being sent
	line   []claim // those who wait for room, the first to come first
}

// claim is somebody who waits for room.
type claim struct {
	room  *int64       // how much he has
	needs func() int64 // how much he must have by now
	goOn  func()
}

// Claim gives somebody the room that he needs, in the place of what he has, and reports whether there
// is enough, and nobody else waits for some.
func (r *LargeMemory) Claim(room *int64, needs int64) bool {
	return needs <= *room || len(r.line) == 0 && r.charge(room, needs)
}

// Wait puts somebody in line who has no room. goOn is called when he has what he needs by then.
func (r *LargeMemory) Wait(room *int64, needs func() int64, goOn func()) {
	r.line = append(r.line, claim{room, needs, goOn})
	r.Admit()
}

// Waiting is how many wait for room.
func (r *LargeMemory) Waiting() int { return len(r.line) }

// Admit lets those go on who wait for room, in their order, as far as there is some.
func (r *LargeMemory) Admit() {
	for len(r.line) > 0 {
		next := r.line[0]
		if !r.charge(next.room, next.needs()) {
			return
		}
		r.line = slices.Delete(r.line, 0, 1)
		next.goOn()
	}
}

// Return takes back all the room that somebody has.
func (r *LargeMemory) Return(room *int64) {
	r.free(*room)
	*room = 0
}

// Inherit takes over the values that clients are still being sent by an earlier core.
func (r *LargeMemory) Inherit(handed int64) { r.Used, r.Handed = handed, handed }

// Freed takes back room for n bytes that a client has been sent, or no longer wants (step.InFreed).
func (r *LargeMemory) Freed(n int64) {
	r.Handed -= n
	r.free(n)
}

// free takes back room for n bytes.
func (r *LargeMemory) free(n int64) {
	if r.Used -= n; r.Used < r.Handed || r.Handed < 0 {
		panic("coord: more large values were given back than there were")
	}
}

// Emptied returns b without its content, to be filled again. If b is large, somebody may still be
// reading its memory. Then Emptied returns nil.
func Emptied(b []byte) []byte {
	if cap(b) > wire.LargeValue {
		return nil
	}
	return b[:0]
}

// Keep returns b in memory that stays. shared means that nobody changes b any more: then a large b
// is kept as it is. Otherwise b is copied to buf.
func Keep(buf, b []byte, shared bool) []byte {
	if shared && len(b) > wire.LargeValue {
		return b
	}
	return append(Emptied(buf), b...)
}

// memoryFor is how many bytes of room the operation must have for the large record that it has
// found, or for the one that its next command makes. A command that changes a value needs room for
// the old one and the new one.
func (c *Work) memoryFor(o *Op) int64 {
	switch o.Kind {
	case KindTxn:
		return o.Txn.Large
	case KindLocked:
		return 0 // its step takes the room for all keys
	}
	n, made := int64(o.Found.Length), int64(0)
	if o.Kind == KindRound && !o.Pending.Empty() {
		made = c.makes(o.Pending.First)
	}
	if n <= wire.LargeValue {
		return made
	}
	for r := o.Pending.First; o.Kind == KindRound && r != nil; r = r.Next {
		if r.Cmd != nil && r.Cmd.Changes() {
			made = max(made, n+int64(len(r.Arg)))
			break
		}
	}
	return n + made
}

// charge gives somebody room for n bytes, in the place of what he had. It reports false if there is
// no room. If nobody else has any, there always is.
func (r *LargeMemory) charge(room *int64, n int64) bool {
	if others := r.Used - *room; others > 0 && others+n > r.Limit {
		return false
	}
	r.Used += n - *room
	*room = n
	return true
}

// FreeMemory takes back the operation's room, and drops the value that was read.
func (c *Work) FreeMemory(o *Op) {
	if o.Charged == 0 {
		return
	}
	c.Memory.free(o.Charged)
	o.Charged, o.ReadValue, o.Responses.Value = 0, nil, kv.Head{}
}

// Lend takes room for a value that a client is being sent, even above the limit. Freed gives it
// back.
func (r *LargeMemory) Lend(n int64) {
	r.Used += n
	r.Handed += n
}

// makes is the length of the large value that a command makes out of a short argument, such as
// SETRANGE with a high offset; 0 if it makes none.
func (c *Work) makes(r *Request) int64 {
	if r.Cmd == nil {
		return 0
	}
	if n := r.Cmd.Makes(&r.Args, c.Config.MaxValue); n > wire.LargeValue {
		return n
	}
	return 0
}
