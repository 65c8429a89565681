package rounds

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Txn is a transaction in progress: a multi-key command, a MULTI/EXEC block or a script.
type Txn struct {
	Lead         OpID // the operation that replies; noOp before the start and after the end
	Watched      bool // the client watches keys: see Watches
	Statements   []Statement
	Keys         []LockedKey // without duplicates
	Left         int         // keys still to be locked, fetched or written
	Fault        fault.Kind  // set if a key fails after the first write
	CreatedBytes int64       // bytes of values created from short arguments
	Large        int64       // bytes of LargeMemory needed
	Admitted     bool        // that memory is reserved

	Ran           bool         // the final run is over; only the writes remain
	Env           command.Env  // the time of the first run, which reruns reuse
	Runs          int          // number of runs
	FlushedDBs    []kv.DB      // databases that the statements flushed
	Notifications Notification // changes to publish, if notifications are enabled

	Batched  []*Txn // transactions batched with this one
	cost     int64  // sum of Statement.cost
	retained []*Op  // changed keys that stay locked until the reply: see Txns.retainKey
	long     bool   // the next run is a long one: see txn_collections.go
	alone    bool   // it lacked pages beside another transaction, so it joins no batch

	findsKeys  bool   // a command has used a keyFinder
	foundCost  int    // of the keys that keyFinder has added in this run
	open       bool   // a script or SORT may access undeclared keys: see pipeline_order.go
	ticket     uint64 // position among the overtakable transactions, lower is older; 0 for all others
	extensions int    // see maxExtensions
	lender     *Txn   // the transaction whose keys the current run may borrow: see txn_prefetch.go

	needs       command.Needs  // the minimum to read of every key
	keyIndexes  map[string]int // index in Keys, by keyName, if there are many: see searchKey
	maxValue    int64
	notifyFlags command.Flag // see step.Effects.NotifyFlags
}

// Statement is a step.Statement whose keys are indexes in Txn.Keys.
type Statement struct {
	Do     *command.Command
	Keys   []int
	Args   []command.Args
	Script command.Script
	DB     kv.DB
}

// cost estimates how long running the statement and writing its arguments occupies the core, in script
// operations.
func (p *Statement) cost() int64 {
	n := 500 * int64(1+len(p.Keys))
	for i := range p.Args {
		n += int64(len(p.Args[i].Value)) / 128
	}
	return n
}

// LockedKey is a key of a transaction.
type LockedKey struct {
	Op     OpID // the operation that holds the lock; noOp if unlocked
	DB     kv.DB
	Hash   kv.Hash
	Key    []byte
	Needs  command.Needs  // the part of the record that the commands need
	Uses   bool           // a command counts as an access, for eviction
	set    bool           // an earlier command overwrites the key, so later ones need no read
	Record command.Record // the commands' working copy
	Undone bool           // a command wrote the key, and a later one flushed its database

	prefetched bool // locked for a transaction that may join the batch
	borrowed   bool // Record is a fork of the lender's, which holds the lock
}

// newTxn creates a transaction from a client request. It copies the input, which is valid only during the
// call. notifyFlags is Effects.NotifyFlags.
func newTxn(in *step.Input, notifyFlags command.Flag, maxValue int64) *Txn {
	t := &Txn{Lead: noOp, Watched: in.Watched, Statements: make([]Statement, len(in.Statements)), maxValue: maxValue, notifyFlags: notifyFlags}
	if slices.ContainsFunc(in.Statements, func(p step.Statement) bool { return p.Script != nil || p.FindsKeys }) {
		t.needs = command.Value // a script's accesses are unpredictable
	}
	keys := 0
	for i := range in.Statements {
		keys += len(in.Statements[i].Keys)
	}
	t.Keys = make([]LockedKey, 0, min(keys, maxScannedKeys)) // statements may repeat a key
	for i := range in.Statements {
		t.Statements[i] = t.Add(&in.Statements[i], in.Shared)
		t.cost += t.Statements[i].cost()
		t.open = t.open || !in.Statements[i].DeclaresKeys()
	}
	if t.CreatedBytes <= wire.LargeValue {
		t.CreatedBytes = 0 // too small to reserve
	}
	return t
}

// Add adds a command's keys to the transaction and returns its statement. It copies values unless they are
// shared (immutable).
func (t *Txn) Add(from *step.Statement, shared bool) Statement {
	p := Statement{Do: from.Cmd, DB: from.DB, Script: from.Script, Keys: make([]int, 0, len(from.Keys)), Args: make([]command.Args, 0, len(from.Args))}
	for i, key := range from.Keys {
		at := t.keyIndex(from.DBs[i], key)
		p.Keys = append(p.Keys, at)
		h := &t.Keys[at]
		h.Uses = h.Uses || from.Cmd == nil || !from.Cmd.NoTouch
		if from.Cmd == nil {
			continue
		}
		a := from.Args[i]
		a.Flags |= t.notifyFlags
		a.Value = Retain(nil, a.Value, shared)
		p.Args = append(p.Args, a)
		t.CreatedBytes += from.Cmd.AllocSize(&a, t.maxValue)
		needs := from.Cmd.NeedsOf(&a)
		if !h.set {
			h.Needs = max(h.Needs, needs)
		}
		h.set = h.set || from.Cmd.RunAll == nil && needs == command.Nothing
	}
	return p
}

// keyIndex returns the key's index in Keys, and adds the key if it is new.
func (t *Txn) keyIndex(db kv.DB, key []byte) int {
	hash := kv.HashKey(db, key)
	at := t.searchKey(db, hash, key)
	if at < 0 {
		at = len(t.Keys)
		t.Keys = append(t.Keys, LockedKey{Op: noOp, DB: db, Hash: hash, Key: bytes.Clone(key), Needs: t.needs})
	}
	return at
}

// maxScannedKeys is the number of keys up to which a linear search is faster than building a map.
const maxScannedKeys = 128

// searchKey returns the key's index in Keys, or -1. keyIndexes covers a prefix of Keys, so code that moves
// keys must clear it.
func (t *Txn) searchKey(db kv.DB, hash kv.Hash, key []byte) int {
	if len(t.Keys) <= maxScannedKeys {
		for i := range t.Keys {
			if h := &t.Keys[i]; h.Hash == hash && h.DB == db && bytes.Equal(h.Key, key) {
				return i
			}
		}
		return -1
	}
	if t.keyIndexes == nil {
		t.keyIndexes = map[string]int{}
	}
	for i := len(t.keyIndexes); i < len(t.Keys); i++ {
		t.keyIndexes[keyName(t.Keys[i].DB, t.Keys[i].Key)] = i
	}
	if at, known := t.keyIndexes[keyName(db, key)]; known {
		return at
	}
	return -1
}

func keyName(db kv.DB, key []byte) string {
	return string(append([]byte{byte(db), byte(db >> 8)}, key...))
}

// Flush applies a FLUSHDB statement to the transaction's records.
func (t *Txn) Flush(db kv.DB) {
	if !slices.Contains(t.FlushedDBs, db) {
		t.FlushedDBs = append(t.FlushedDBs, db)
	}
	t.Notifications.AddFlush(db)
	for i := range t.Keys {
		if h := &t.Keys[i]; h.DB == db {
			h.Undone = h.Undone || h.Record.Modified()
			h.Record.Begin(nil, nil)
		}
	}
}

// Do runs a command on the records of its keys.
func (t *Txn) Do(p *Statement, rs []*command.Record) command.Reply {
	if p.Do.FindsKeys != nil {
		t.Env.Finder = &keyFinder{t: t, db: t.Keys[p.Keys[0]].DB}
	}
	if t.notifyFlags == 0 {
		return p.Do.Do(rs, p.Args, &t.Env, nil)
	}
	return p.Do.Do(rs, p.Args, &t.Env, func(key int, c command.Change) {
		h := &t.Keys[p.Keys[key]]
		t.Notifications.Add(h.DB, h.Key, c)
	})
}

// records returns the records of a statement's keys. They are valid until a key is added.
func (t *Txn) records(p *Statement) []*command.Record {
	rs := make([]*command.Record, len(p.Keys))
	for i, k := range p.Keys {
		rs[i] = &t.Keys[k].Record
	}
	return rs
}

// wrote reports whether the commands have written a record.
func (t *Txn) wrote() bool {
	return slices.ContainsFunc(t.Keys, func(h LockedKey) bool { return h.Record.Writes > 0 })
}
