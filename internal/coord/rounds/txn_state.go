package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Txn is a step over several keys that is under way.
type Txn struct {
	Lead       OpID        // the operation that answers; noOp: the step has ended, or not begun
	Watched    bool        // the client watches keys: see Watches
	Statements []Statement // its commands
	Keys       []LockedKey // its keys, each of them once
	Left       int         // how many keys it waits for: to hold, to fetch or to write
	Fault      fault.Kind  // set if a key fails after something was written
	Makes      int64       // bytes of values that it makes out of short arguments
	Large      int64       // bytes of room that its large values need
	Admitted   bool        // it has that room

	Ran     bool         // its commands have run for good: what is left is to write
	Env     command.Env  // the time when its commands first ran; if they run again, it is the same
	Runs    int          // how often they ran
	Emptied []kv.DB      // databases that they have emptied
	Told    Notification // what they have done to keys, if somebody wants to know

	Joined []*Txn // the steps that are written with it
	busy   int64  // what Statement.busy says of its commands

	needs    command.Needs  // the least that is read of every key
	places   map[string]int // where a key is in Keys: see place
	maxValue int64
	tells    command.Flag // see step.Effects.Tells
}

// Statement is a step.Statement. Its keys are given by their places in Together.Keys.
type Statement struct {
	Do     *command.Command
	Keys   []int
	Args   []command.Args
	Script command.Script
	DB     kv.DB
}

// busy is how long the core is busy with a command, at a guess, in operations of a script: to run it,
// and to write what it brings.
func (p *Statement) busy() int64 {
	n := 500 * int64(1+len(p.Keys))
	for i := range p.Args {
		n += int64(len(p.Args[i].Value)) / 128
	}
	return n
}

// LockedKey is a key of the step.
type LockedKey struct {
	Op     OpID // the operation that holds the key; noOp: none yet, or no more
	DB     kv.DB
	Hash   kv.Hash
	Key    []byte
	Needs  command.Needs  // what the commands must know about the record
	Uses   bool           // one of them counts as a use of it
	set    bool           // an earlier command sets the key, so later ones need not read it
	Record command.Record // as the commands see and change it
	Undone bool           // a command wrote the key, and a later one emptied its database
}

// NewTogether returns the step that a client asks for. It copies the input, which is valid only
// during the call. tells is Effects.NotifyFlags.
func NewTogether(in *step.Input, tells command.Flag, maxValue int64) *Txn {
	t := &Txn{Lead: noOp, Watched: in.Found, Statements: make([]Statement, len(in.Statements)), places: map[string]int{}, maxValue: maxValue, tells: tells}
	if slices.ContainsFunc(in.Statements, func(p step.Statement) bool { return p.Script != nil }) {
		t.needs = command.Value // nobody knows what a script does, and to which keys
	}
	for i := range in.Statements {
		t.Statements[i] = t.Add(&in.Statements[i], in.Shared)
		t.busy += t.Statements[i].busy()
	}
	if t.Makes <= wire.LargeValue {
		t.Makes = 0 // not worth waiting for
	}
	return t
}

// Add adds the keys of a command to those of the step. It copies values, unless shared says that
// nobody changes them any more.
func (t *Txn) Add(from *step.Statement, shared bool) Statement {
	p := Statement{Do: from.Cmd, DB: from.DB, Script: from.Script}
	for i, key := range from.Keys {
		at := t.place(from.DBs[i], key)
		p.Keys = append(p.Keys, at)
		h := &t.Keys[at]
		h.Uses = h.Uses || from.Cmd == nil || !from.Cmd.Peeks
		if from.Cmd == nil {
			continue
		}
		a := from.Args[i]
		a.Flags |= t.tells
		a.Value = Keep(nil, a.Value, shared)
		p.Args = append(p.Args, a)
		t.Makes += from.Cmd.Makes(&a, t.maxValue)
		needs := from.Cmd.NeedsOf(&a)
		if !h.set {
			h.Needs = max(h.Needs, needs)
		}
		h.set = h.set || from.Cmd.All == nil && needs == command.Nothing
	}
	return p
}

// place returns where a key is in Keys. It adds the key if the step does not have it.
func (t *Txn) place(db kv.DB, key []byte) int {
	name := string(append([]byte{byte(db), byte(db >> 8)}, key...))
	at, known := t.places[name]
	if !known {
		at = len(t.Keys)
		t.places[name] = at
		t.Keys = append(t.Keys, LockedKey{Op: noOp, DB: db, Hash: kv.HashKey(db, key), Key: []byte(name[2:]), Needs: t.needs})
	}
	return at
}

// Empty removes the records of a database from the keys of the step, as a FLUSHDB among its
// commands does.
func (t *Txn) Empty(db kv.DB) {
	if !slices.Contains(t.Emptied, db) {
		t.Emptied = append(t.Emptied, db)
	}
	t.Told.Empty(db)
	for i := range t.Keys {
		if h := &t.Keys[i]; h.DB == db {
			h.Undone = h.Undone || h.Record.Writes > 0
			h.Record.Begin(nil, nil)
		}
	}
}

// Do runs a command on the records of its keys.
func (t *Txn) Do(p *Statement, rs []*command.Record) command.Reply {
	if t.tells == 0 {
		return p.Do.Do(rs, p.Args, &t.Env, nil)
	}
	return p.Do.Do(rs, p.Args, &t.Env, func(key int, c command.Change) {
		h := &t.Keys[p.Keys[key]]
		t.Told.Add(h.DB, h.Key, c)
	})
}

// records returns the records of a command's keys. They are valid until a key is added.
func (t *Txn) records(p *Statement) []*command.Record {
	rs := make([]*command.Record, len(p.Keys))
	for i, k := range p.Keys {
		rs[i] = &t.Keys[k].Record
	}
	return rs
}

// lacksKeys reports whether the commands have asked for keys that the step does not hold. They are the
// last in Keys. It must hold all others.
func (t *Txn) lacksKeys() bool {
	n := len(t.Keys)
	return n > 0 && t.Keys[n-1].Op == noOp
}

// wrote reports whether the commands have written a record.
func (t *Txn) wrote() bool {
	return slices.ContainsFunc(t.Keys, func(h LockedKey) bool { return h.Record.Writes > 0 })
}

// Release forgets what the step has read of its keys, which it holds no longer.
func (t *Txn) Release() {
	t.Admitted, t.Large = false, 0
	for i := range t.Keys {
		t.Keys[i].Op, t.Keys[i].Record = noOp, command.Record{}
	}
}
