package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// keyedCommands makes rows of the commands in package command.
func keyedCommands() []commandSpec {
	rows := make([]commandSpec, len(command.Table))
	for i, c := range command.Table {
		rows[i] = commandSpec{name: c.Name, differs: c.Differs, values: c.Values, do: c, run: (*Session).doKeyed, exclusive: c == command.Watch}
	}
	return rows
}

// doKeyed hands a command on keys to the core.
func (s *Session) doKeyed(c *commandSpec, argv [][]byte) {
	a := &s.args
	if text := c.do.Read(argv, a, s.limits.Databases); text != "" {
		s.fail(text)
		return
	}
	if c.do == command.Watch {
		a.N = b2i(!s.watching) // 1: the first WATCH, which forgets earlier ones
		s.watching = true
	}
	if c.do.All == nil && c.LastKey(len(argv)) == c.First && c.do.Fold != command.List {
		in := s.one(c, joinReply, step.OpCommand, argv[c.First])
		in.Cmd, in.Flags, in.N, in.M, in.Value, in.Refusal = c.do, a.Flags, a.N, a.M, a.Value, a.Refusal
		return
	}
	p, text := step.NewStatement(c.do, argv, a, s.state.DB)
	if text != "" {
		s.fail(text)
		return
	}
	s.one(c, joinReply, step.OpMultiKey, nil).Statements = []step.Statement{p}
}

func b2i(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
