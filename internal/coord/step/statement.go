package step

import (
	"bytes"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// Statement is one command of a transaction. It runs Cmd or Script, or else flushes DB.
type Statement struct {
	Cmd  *command.Command
	Keys [][]byte
	DBs  []kv.DB        // per key
	Args []command.Args // per key
	// FindsKeys means that Cmd reads further keys, which the transaction discovers by running it.
	FindsKeys bool

	// Script runs commands itself. Keys and DBs are the keys that it declares; the transaction discovers
	// others by running it.
	Script command.Script

	DB kv.DB
}

// DeclaresKeys reports whether the statement is certain to access no keys but Keys, or is a flush.
func (p *Statement) DeclaresKeys() bool {
	return !p.FindsKeys && (p.Script == nil || p.Script.DeclaresKeys())
}

// Clone returns a copy of a statement that shares no memory with the client's input.
func (p *Statement) Clone() Statement {
	c := Statement{Cmd: p.Cmd, Keys: slices.Clone(p.Keys), DBs: slices.Clone(p.DBs), Args: slices.Clone(p.Args), Script: p.Script, DB: p.DB, FindsKeys: p.FindsKeys}
	for i := range c.Keys {
		c.Keys[i] = bytes.Clone(c.Keys[i])
	}
	for i := range c.Args {
		c.Args[i].Value = bytes.Clone(c.Args[i].Value)
	}
	return c
}

// AllDatabases is the DB of a Statement that flushes all databases.
const AllDatabases kv.DB = math.MaxUint16

// NewStatement builds the statement for a command whose arguments were parsed into a.
func NewStatement(cmd *command.Command, argv [][]byte, a *command.Args, db kv.DB) (p Statement) {
	n := 0
	for range cmd.KeyIndexes(argv) {
		n++
	}
	p = Statement{Cmd: cmd, Keys: make([][]byte, 0, n), DBs: make([]kv.DB, 0, n), Args: make([]command.Args, 0, n)}
	p.FindsKeys = cmd.FindsKeys != nil && cmd.FindsKeys(argv)
	for i := range cmd.KeyIndexes(argv) {
		if cmd.Step == 2 || cmd.CountsPairs {
			a.Value = argv[i+1]
		} else if cmd.NamesKey {
			a.Value = argv[i]
		}
		p.Keys, p.DBs, p.Args = append(p.Keys, argv[i]), append(p.DBs, db), append(p.Args, *a)
		if a.Value != nil && cmd.OnCollection() {
			a.Value = nil // the first key's Args have all arguments
		}
		if cmd == command.Watch {
			a.N = 0
		}
	}
	if cmd == command.Move {
		p.Keys, p.DBs, p.Args = append(p.Keys, argv[1]), append(p.DBs, db), append(p.Args, *a)
	}
	if a.OtherDB > 0 {
		p.DBs[1] = kv.DB(a.OtherDB - 1)
	}
	return p
}
