package campaign

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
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
		call := &script.Call{Script: runAll, Host: resp.NewScriptHost(collectionDatabases), DB: in.DB, Limits: script.DefaultLimits}
		for i := range c.Statements {
			argv := realArguments(&c.Statements[i], first)
			call.Args = append(append(call.Args, strconv.Itoa(len(argv))), argv...)
		}
		in.Statements = []step.Statement{{Script: call}}
		return in
	case form == asProgram:
		in.Statements = []step.Statement{cw.newProgram(c, c.Statements, command.List)}
		return in
	case form == asTransaction:
		in.Op, in.Watched = step.OpExec, c.Watched
	case form == asBlocking:
		in.Op = step.OpBlocking
	case s.Argv[0] == "flushdb":
		in.Op, in.Gated = step.OpFlush, cw.drawsScripted()
		return in
	case s.Argv[0] == "swapdb":
		in.Op, in.N = step.OpSwap, int64(first+1)
		return in
	case s.Argv[0] == "dump":
		in.Op, in.Cmd, in.Key = step.OpCommand, command.TakeSnapshot, []byte(s.Argv[1])
		return in
	}
	for i := range c.Statements {
		if s := &c.Statements[i]; needsProgram(s) || form == asTransaction && cw.drawsScripted() {
			in.Statements = append(in.Statements, cw.newProgram(c, c.Statements[i:i+1], command.One))
		} else {
			in.Statements = append(in.Statements, parseStatement(s, first))
		}
	}
	if p := &in.Statements[0]; form == asCommand && p.Cmd.Run != nil && !p.Cmd.NamesKey && len(p.Keys) == 1 {
		a := &p.Args[0]
		in.Op, in.Cmd, in.Key, in.Statements = step.OpCommand, p.Cmd, p.Keys[0], nil
		in.Args = *a
	}
	return in
}

// realArguments translates statements on streams and large strings, and adds the destination to MOVE, which
// in the model is always the other database.
func realArguments(s *oracle.Statement, first kv.DB) []string {
	if argv := streamArguments(s); argv != nil {
		return argv
	}
	if s.Argv[0] == "move" {
		return append(slices.Clip(s.Argv), fmt.Sprint(int(first)+1-s.DB))
	}
	if s.Argv[0] == "set" {
		return []string{"set", s.Argv[1], strings.Replace(s.Argv[2], largeMark, largePadding, 1)}
	}
	return s.Argv
}

func lookUpCommand(s *oracle.Statement, first kv.DB) (cmd *command.Command, argv [][]byte) {
	for _, word := range realArguments(s, first) {
		argv = append(argv, []byte(word))
	}
	return command.Of(spec.Lookup(argv)), argv
}

func parseStatement(s *oracle.Statement, first kv.DB) step.Statement {
	db := first + kv.DB(s.DB)
	if s.Argv[0] == "flushdb" {
		return step.Statement{DB: db}
	}
	var a command.Args
	cmd, argv := lookUpCommand(s, first)
	if text := cmd.ParseArgs(argv, &a, collectionDatabases); text != "" {
		panic(fmt.Sprintf("campaign: %q: %s", s.Argv, text))
	}
	if cmd == command.Watch {
		a.N = 1 // it replaces the client's earlier watches
	}
	p := step.NewStatement(cmd, argv, &a, db)
	return p
}

// decodeAnswers returns the answer to each statement of a call.
func decodeAnswers(c *oracle.CollectionCall, form requestForm, r command.Reply) []string {
	if form != asTransaction && form != asScript && form != asProgram || r.Kind != command.Array {
		return []string{c.Statements[0].Answer(appendWords(nil, &r))}
	}
	answers := []string{}
	for rest := r.Bytes; len(rest) > 0 && len(answers) < len(c.Statements); {
		r, rest = command.NextReply(rest)
		answers = append(answers, c.Statements[len(answers)].Answer(appendWords(nil, &r)))
	}
	return answers
}

// appendWords flattens a reply. Of an error, it keeps the code.
func appendWords(words []string, r *command.Reply) []string {
	text := r.Text + string(r.Bytes)
	switch {
	case r.Kind.IsAggregate():
		for rest := r.Bytes; len(rest) > 0; {
			var element command.Reply
			element, rest = command.NextReply(rest)
			words = appendWords(words, &element)
		}
		return words
	case r.Kind == command.OK:
		text = "OK"
	case r.Kind == command.Nil, r.Kind == command.NilArray:
		text = "nil"
	case r.Kind == command.Int:
		text = strconv.FormatInt(r.N, 10)
	case r.Kind == command.Error:
		text, _, _ = strings.Cut(text, " ")
	case strings.HasSuffix(text, largePadding):
		text = strings.TrimSuffix(text, largePadding) + largeMark
	}
	return append(words, text)
}
