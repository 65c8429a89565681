package resp

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

const errExecAbort = "EXECABORT Transaction discarded because of previous errors."

const errExecBecause = "EXECABORT Transaction discarded because of: "

// transaction has the commands between MULTI and EXEC.
type transaction struct {
	open   bool
	failed bool // a command was refused, so EXEC executes none
	writes bool // see item.writes
	db     kv.DB
	items  []item
	keys   int
	bytes  int
}

// item is one command of a transaction. Either the core executes it as part of one step, or the
// session answers it after that step.
type item struct {
	part    *step.Statement
	cmd     *commandSpec
	argv    [][]byte
	refusal string // why it can't be executed any more
}

// writes reports whether the command may change a key, or tell other clients something.
func (it *item) writes() bool {
	if it.part != nil {
		if call, ok := it.part.Script.(*script.Call); ok {
			return call.Writes()
		}
	}
	return it.cmd.write || it.cmd.script
}

func (s *Session) doMulti(*commandSpec, [][]byte) {
	if s.multi.open {
		s.fail("ERR MULTI calls can not be nested")
		return
	}
	s.multi = transaction{open: true, db: s.state.DB}
	s.ok()
}

// queue adds a command to the transaction.
func (s *Session) queue(c *commandSpec, argv [][]byte) {
	m := &s.multi
	it := item{cmd: c}
	if s.checks&HeedMonitors != 0 {
		s.feedMonitors(c)
	}
	for _, a := range argv {
		m.bytes += len(a)
		it.argv = append(it.argv, slices.Clone(a)) // the buffer that it lies in is used again
	}
	argv = it.argv
	switch {
	case hasWord(c.Flags, "no_multi"):
		s.refuse("ERR Command not allowed inside a transaction")
		return
	case c.name == "watch":
		s.fail("ERR WATCH inside MULTI is not allowed")
		return
	case c.name == "flushdb" || c.name == "flushall":
		if it.part = (&step.Statement{DB: m.db}); c.name == "flushall" {
			it.part.DB = step.AllDatabases
		}
	case c.asks:
		s.refuse("ERR " + c.name + " can't be part of a transaction")
		return
	case c.name == "script|load":
		s.load(argv[2]) // an EVALSHA behind it is looked up when it is queued
	case c.script:
		p, text := s.scriptPart(c, argv, m.db)
		if text != "" {
			p = step.Statement{Script: script.Refused(text)}
		}
		it.part = &p
		m.keys += len(p.Keys)
	case c.do != nil:
		a := &s.args
		text := c.do.Read(argv, a, s.limits.Databases)
		if text == "" {
			var p step.Statement
			if p, text = step.NewStatement(c.do, argv, a, m.db); text == "" {
				it.part = &p
				m.keys += len(p.Keys)
			}
		}
	case c.name == "select":
		if n, ok := command.ParseInt(argv[1]); ok && n >= 0 && n < int64(s.limits.Databases) {
			m.db = kv.DB(n)
		}
	}
	if m.keys > step.MaxKeys || m.bytes > s.limits.MaxCommand {
		s.refuse("ERR the transaction is too long: it may have 65536 keys, and as many bytes as one command")
		return
	}
	m.writes = m.writes || it.writes()
	m.items = append(m.items, it)
	s.answer(append(s.replyBuffer(), "+QUEUED\r\n"...))
}

// refuse answers a command that is not allowed in a transaction.
func (s *Session) refuse(text string) {
	s.multi.failed = true
	s.fail(text)
}

func (s *Session) doExec(c *commandSpec, _ [][]byte) {
	m := &s.multi
	switch {
	case !m.open:
		s.fail("ERR EXEC without MULTI")
		return
	case m.failed:
		s.watching = false
		s.multi = transaction{}
		s.fail(errExecAbort)
		return
	}
	var parts []step.Statement
	for i := range m.items {
		if it := &m.items[i]; s.mayStill(it) && it.part != nil {
			parts = append(parts, *it.part)
		}
	}
	in := s.one(c, joinExec, step.OpExec, nil)
	in.Statements, in.Found = parts, s.watching
	s.watching = false
	m.open = false
}

// mayStill reports whether the user may run a command that was queued: his rights may have changed.
func (s *Session) mayStill(it *item) bool {
	why := acl.Allowed
	if s.user != nil {
		why = s.denied(it.cmd, it.argv)
	}
	if why != acl.Allowed {
		it.refusal = "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
			"This command is no longer allowed for the following reason: " + denialsAtExec[why]
	} else if it.part != nil {
		if call, ok := it.part.Script.(*script.Call); ok {
			call.User = s.user
		}
	}
	return it.refusal == ""
}

func (s *Session) doDiscard(*commandSpec, [][]byte) {
	if !s.multi.open {
		s.fail("ERR DISCARD without MULTI")
		return
	}
	s.watching = false
	s.multi = transaction{}
	s.ok()
}

func (s *Session) doUnwatch(*commandSpec, [][]byte) {
	s.watching = false
	s.ok()
}

// renderExec answers EXEC. It merges the core's replies with the answers of commands that did not
// need the core.
func (s *Session) renderExec(b []byte, sl *slot, r *step.Reply, body []byte) []byte {
	items := s.multi.items
	s.multi = transaction{}
	switch {
	case r.Code == command.Nil && sl.resp3:
		return append(b, "_\r\n"...)
	case r.Code == command.Nil:
		return append(b, "*-1\r\n"...)
	case r.Code == command.Error:
		return appendError(b, r.Text)
	}
	b = appendArray(b, len(items))
	for i := range items {
		from := len(b)
		switch {
		case items[i].refusal != "":
			b = appendError(b, items[i].refusal)
		case items[i].part != nil:
			if c, ok := items[i].part.Script.(*script.Call); ok {
				s.finishScript(c)
			}
			var one command.Reply
			one, body = command.Next(body)
			b = appendReply(b, &one, sl.resp3)
		default:
			b = s.capture(b, &items[i])
		}
		s.count(items[i].cmd, b[from:], sl.began)
	}
	return b
}

// capture runs a command that does not need the core, and appends its answer.
func (s *Session) capture(b []byte, it *item) []byte {
	s.captured = b
	s.capturing = true
	it.cmd.run(s, it.cmd, it.argv)
	s.capturing = false
	b, s.captured = s.captured, nil
	return b
}
