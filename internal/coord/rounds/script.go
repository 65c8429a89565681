package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// A script (EVAL) is a statement of a transaction, and runs commands on the records that the transaction
// has locked. Its keys are unknown until it has run: clients declare them, but some scripts access others
// too.
//
// An unlocked key appears absent. When such a run ends, its results are discarded. The transaction unlocks
// its keys, queues for all of them again, including the new ones, and restarts. Only a run that held all
// its keys counts.

// maxRuns limits the restarts of a transaction whose script accesses new keys.
const maxRuns = 64

const errNewKeys = "ERR the script accesses different keys on each run: declare them all in KEYS"

// scriptStore is a script's view of the store. It implements command.Store.
type scriptStore struct {
	c       *Txns
	t       *Txn
	refusal string
}

func (c *Txns) runScript(t *Txn, script command.Script) (reply command.Reply, refusal string) {
	s := scriptStore{c: c, t: t}
	makes := t.CreatedBytes
	reply, refusal = script.Run(&s)
	t.CreatedBytes, t.Env.Cost = makes, t.Env.Cost+script.Cost()
	if s.refusal != "" {
		refusal = s.refusal
	}
	return reply, refusal
}

// Do implements command.Store.
func (s *scriptStore) Do(do *command.Command, argv [][]byte, db kv.DB) (reply command.Reply, size int) {
	var a command.Args
	text := do.ParseArgs(argv, &a, s.Databases())
	if text == "" {
		var from step.Statement
		if from, text = step.NewStatement(do, argv, &a, db); text == "" {
			p := s.t.Add(&from, true)
			if s.t.CreatedBytes > maxTxnBytes {
				s.refusal = errValuesTooLarge
				return command.Reply{Kind: command.Error, Text: errValuesTooLarge}, 0
			}
			records := s.t.records(&p)
			for _, r := range records {
				size += r.Length
			}
			return s.t.Do(&p, records), size
		}
	}
	return command.Reply{Kind: command.Error, Text: text}, 0
}

// Empty implements command.Store.
func (s *scriptStore) Empty(db kv.DB) { s.t.Flush(db) }

// Databases implements command.Store.
func (s *scriptStore) Databases() int { return len(s.c.Hints.Flushes) }

// Wall implements command.Store.
func (s *scriptStore) Wall() int64 { return s.t.Env.ToWall(s.t.Env.Now) }

// restart reruns a transaction from the locking phase, for example because it needs more keys.
func (c *Txns) restart(t *Txn, lead *Op) {
	t.FlushedDBs = nil
	switch {
	case t.Runs >= maxRuns, len(t.Keys) > step.MaxKeys:
		lead.Served.First.Reply = command.Reply{Kind: command.Error, Text: errNewKeys}
		c.rounds.finish(lead)
		return
	case c.Work.Requests.Live+len(t.Keys) > c.Config.MaxOperations:
		c.rounds.fail(lead, fault.Busy)
		return
	}
	t.Lead = noOp
	c.unlockKeys(t)
	c.Work.FreeMemory(lead)
	c.Work.Memory.Admit()
	t.Release()
	c.StartTxn(lead, t)
}
