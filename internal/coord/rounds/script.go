package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// A script is a command of a step over several keys (EVAL). It runs other commands on the records
// that the step holds. Nobody knows which keys it needs before it has run. Clients declare them,
// but some scripts use others too.
//
// A key that the step does not hold looks as if it were absent. When the script has ended, what it
// did is thrown away. The step lets go of its keys, enters the lines of all of them again, now with
// the new ones, and runs from its beginning. Only a run that had all its keys counts.

// maxRuns is how often a step begins again because a script has asked for more keys.
const maxRuns = 64

const errNewKeys = "ERR the script asks for other keys each time it runs: declare them all in KEYS"

// scripted is the store as a script sees it. It implements command.Store.
type scripted struct {
	c       *Rounds
	t       *Txn
	refusal string
}

func (c *Rounds) runScript(t *Txn, script command.Script) (answer command.Reply, refusal string) {
	s := scripted{c: c, t: t}
	makes := t.Makes
	answer, refusal = script.Run(&s)
	t.Makes, t.Env.Took = makes, t.Env.Took+script.Took()
	if s.refusal != "" {
		refusal = s.refusal
	}
	return answer, refusal
}

// Do implements command.Store.
func (s *scripted) Do(do *command.Command, argv [][]byte, db kv.DB) (answer command.Reply, size int) {
	var a command.Args
	text := do.Read(argv, &a, s.Databases())
	if text == "" {
		var from step.Statement
		if from, text = step.NewStatement(do, argv, &a, db); text == "" {
			p := s.t.Add(&from, true)
			if s.t.Makes > maxTogether {
				s.refusal = errMakesTooMuch
				return command.Reply{Kind: command.Error, Text: errMakesTooMuch}, 0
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
func (s *scripted) Empty(db kv.DB) { s.t.Empty(db) }

// Databases implements command.Store.
func (s *scripted) Databases() int { return len(s.c.Hints.Flushes) }

// Wall implements command.Store.
func (s *scripted) Wall() int64 { return s.t.Env.ToWall(s.t.Env.Now) }

// startOver begins a step again that has found out that it needs more keys.
func (c *Rounds) startOver(t *Txn, lead *Op) {
	t.Emptied = nil
	switch {
	case t.Runs >= maxRuns, len(t.Keys) > step.MaxKeys:
		lead.Served.First.Reply = command.Reply{Kind: command.Error, Text: errNewKeys}
		c.Finish(lead)
		return
	case c.Work.Requests.Live+len(t.Keys) > c.Config.MaxOperations:
		c.Fail(lead, fault.Busy)
		return
	}
	t.Lead = noOp
	c.freeKeys(t)
	c.Work.FreeMemory(lead)
	c.Work.Memory.Admit()
	t.Release()
	c.StartTogether(lead, t)
}
