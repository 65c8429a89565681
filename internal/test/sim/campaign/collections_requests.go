package campaign

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Conversions between the model's statements and answers, and the core's inputs and replies.

// requestForm is the way in which a call's statements reach the core.
type requestForm uint8

const (
	asCommand     requestForm = iota // the only statement
	asTransaction                    // MULTI and EXEC
	asScript                         // a script in Lua, all in the first statement's database
	asBlocking                       // the only statement, which may wait
	asProgram                        // a script in Go
)

// buildInput returns the input that a client's session would make of a call.
func (cw *collectionWorkload) buildInput(c *collectionCall) step.Input {
	s, form, first := &c.Statements[0], c.form, c.history.db
	in := step.Input{Kind: step.InRequest, Op: step.OpMultiKey, DB: first + kv.DB(s.DB)}
	switch {
	case form == asScript:
		var declared, args []string
		for i := range c.Statements {
			argv := realArguments(&c.Statements[i], first)
			args = append(append(args, strconv.Itoa(len(argv))), argv...)
			if len(argv) > 1 && argv[1][0] == 'c' && len(argv[1]) == 2 && cw.generator.rng.IntN(2) == 0 {
				declared = append(declared, argv[1])
			}
		}
		in.Statements = []step.Statement{callLua(runAll, in.DB, declared, args)}
		return in
	case form == asProgram:
		in.Statements = []step.Statement{cw.newProgram(c, c.Statements, command.List)}
		return in
	case form == asTransaction:
		in.Op, in.Watched, in.Shared = step.OpExec, c.Watched, true
	case form == asBlocking:
		in.Op = step.OpBlocking
	case s.Argv[0] == "flushdb":
		c.Gated = cw.generator.onlyStrings || cw.drawsScripted()
		in.Op, in.Gated = step.OpFlush, c.Gated
		return in
	case s.Argv[0] == "swapdb":
		in.Op, in.DB, in.N = step.OpSwap, first, int64(first+1)
		return in
	case s.Argv[0] == "dump" && !s.OnStrings():
		in.Op, in.Cmd, in.Key = step.OpCommand, command.TakeSnapshot, []byte(s.Argv[1])
		return in
	}
	for i := range c.Statements {
		if s := &c.Statements[i]; needsProgram(s) || form == asTransaction && jobScripts[s.Argv[0]] == nil && cw.drawsScripted() {
			in.Statements = append(in.Statements, cw.newProgram(c, c.Statements[i:i+1], command.One))
		} else {
			in.Statements = append(in.Statements, parseStatement(s, first))
		}
	}
	p := &in.Statements[0]
	if p.Cmd == command.Watch && !c.AddsWatch {
		p.Args[0].N = 1 // it replaces the client's earlier watches
	}
	if form == asCommand && p.Cmd != nil && p.Cmd.Run != nil && p.Cmd.Fold != command.List && !p.Cmd.NamesKey && len(p.Keys) == 1 {
		a := &p.Args[0]
		in.Op, in.Cmd, in.Key, in.Statements = step.OpCommand, p.Cmd, p.Keys[0], nil
		in.Args = *a
	}
	return in
}

// realArguments translates statements on streams, large strings and the numbers of databases.
func realArguments(s *oracle.Statement, first kv.DB) []string {
	if argv := streamArguments(s); argv != nil {
		return argv
	}
	argv := slices.Clone(s.Argv)
	if at := s.DatabaseArgument(); at > 0 {
		argv[at] = fmt.Sprint(int(first) + int(argv[at][0]-'0'))
	} else if argv[0] == "set" {
		argv[2] = strings.Replace(argv[2], oracle.LargeMark, oracle.LargePadding, 1)
	}
	return argv
}

func parseStatement(s *oracle.Statement, first kv.DB) step.Statement {
	db := first + kv.DB(s.DB)
	if s.Argv[0] == "flushdb" {
		return step.Statement{DB: db}
	}
	if code := jobScripts[s.Argv[0]]; code != nil {
		return callLua(code, db, s.Argv[1:], nil)
	}
	var a command.Args
	cmd, argv := oracle.LookUp(realArguments(s, first))
	if text := cmd.ParseArgs(argv, &a, collectionDatabases); text != "" {
		panic(fmt.Sprintf("campaign: %q: %s", s.Argv, text))
	}
	return step.NewStatement(cmd, argv, &a, db)
}

// decodeAnswers returns the answer to each statement of a call.
func decodeAnswers(c *oracle.CollectionCall, form requestForm, r command.Reply) []string {
	if form != asTransaction && form != asScript && form != asProgram || r.Kind != command.Array {
		return []string{c.Statements[0].Answer(oracle.AppendWords(nil, &r))}
	}
	answers := []string{}
	for rest := r.Bytes; len(rest) > 0 && len(answers) < len(c.Statements); {
		r, rest = command.NextReply(rest)
		answers = append(answers, c.Statements[len(answers)].Answer(oracle.AppendWords(nil, &r)))
	}
	return answers
}
