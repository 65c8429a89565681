package resp

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// transactionHandler implements MULTI, EXEC, DISCARD and UNWATCH, and queues the commands in between.
type transactionHandler struct {
	stats   *statsRecorder
	auth    *authenticator
	keys    *keyHandler
	scripts *scriptHandler
	runner  queuedRunner

	tx transaction
}

// queuedRunner runs a queued command that the core does not execute, such as PING or SELECT.
type queuedRunner interface {
	// runQueued runs the command and appends its reply to b.
	runQueued(b []byte, spec *commandSpec, argv [][]byte) []byte
}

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
	// watching is set from the first WATCH, before MULTI, until UNWATCH or the end of the transaction.
	watching bool
}

// reset discards the transaction and its watches.
func (t *transaction) reset() { *t = transaction{} }

// reject fails the command and, if a transaction is open, makes its EXEC abort.
func (t *transaction) reject(c *call, text string) {
	t.failed = true
	c.fail(text)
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

func (h *transactionHandler) multi(c *call) {
	if h.tx.open {
		c.fail("ERR MULTI calls can not be nested")
		return
	}
	h.tx = transaction{open: true, db: c.client.DB, watching: h.tx.watching}
	c.ok()
}

// queue adds a command to the transaction.
func (h *transactionHandler) queue(c *call) {
	m, spec := &h.tx, c.spec
	it := item{cmd: spec}
	for _, a := range c.argv {
		m.bytes += len(a)
		it.argv = append(it.argv, slices.Clone(a)) // the buffer that it lies in is used again
	}
	argv := it.argv
	switch {
	case hasWord(spec.Flags, "no_multi"):
		m.reject(c, "ERR Command not allowed inside a transaction")
		return
	case spec.name == "watch":
		c.fail("ERR WATCH inside MULTI is not allowed")
		return
	case spec.name == "flushdb" || spec.name == "flushall":
		if it.part = (&step.Statement{DB: m.db}); spec.name == "flushall" {
			it.part.DB = step.AllDatabases
		}
	case spec.asks:
		m.reject(c, "ERR "+spec.name+" can't be part of a transaction")
		return
	case spec.name == "script|load":
		h.scripts.compileAndPin(argv[2]) // an EVALSHA behind it is looked up when it is queued
	case spec.script:
		p, text := h.scripts.newStatement(spec, argv, m.db)
		if text != "" {
			p = step.Statement{Script: script.Refused(text)}
		}
		it.part = &p
		m.keys += len(p.Keys)
	case spec.do != nil:
		if p, text := h.keys.newStatement(spec, argv, m.db, c.client.limits.Databases); text == "" {
			it.part = &p
			m.keys += len(p.Keys)
		}
	case spec.name == "select":
		if n, ok := command.ParseInt(argv[1]); ok && n >= 0 && n < int64(c.client.limits.Databases) {
			m.db = kv.DB(n)
		}
	}
	if m.keys > step.MaxKeys || m.bytes > c.client.limits.MaxCommand {
		m.reject(c, "ERR the transaction is too long: it may have 65536 keys, and as many bytes as one command")
		return
	}
	m.writes = m.writes || it.writes()
	m.items = append(m.items, it)
	c.reply(append(c.buffer(), "+QUEUED\r\n"...))
}

func (h *transactionHandler) exec(c *call) {
	m := &h.tx
	switch {
	case !m.open:
		c.fail("ERR EXEC without MULTI")
		return
	case m.failed:
		m.reset()
		c.fail(errExecAbort)
		return
	}
	var parts []step.Statement
	for i := range m.items {
		if it := &m.items[i]; h.reauthorize(c, it) && it.part != nil {
			parts = append(parts, *it.part)
		}
	}
	in := c.submit(step.OpExec, nil)
	in.Statements, in.Found = parts, h.tx.watching
	h.tx.watching = false
	m.open = false
}

// reauthorize reports whether the user may run a command that was queued: his rights may have changed.
func (h *transactionHandler) reauthorize(c *call, it *item) bool {
	why := acl.Allowed
	if c.client.user != nil {
		why = h.auth.authorize(it.cmd, it.argv)
	}
	if why != acl.Allowed {
		it.refusal = "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
			"This command is no longer allowed for the following reason: " + denialsAtExec[why]
	} else if it.part != nil {
		if call, ok := it.part.Script.(*script.Call); ok {
			call.User = c.client.user
		}
	}
	return it.refusal == ""
}

func (h *transactionHandler) discard(c *call) {
	if !h.tx.open {
		c.fail("ERR DISCARD without MULTI")
		return
	}
	h.tx.reset()
	c.ok()
}

func (h *transactionHandler) unwatch(c *call) {
	h.tx.watching = false
	c.ok()
}

// renderExec answers EXEC. It merges the core's replies with the answers of commands that did not
// need the core.
func (h *transactionHandler) renderExec(b []byte, res response) []byte {
	items, sl, body := h.tx.items, res.slot, res.body
	h.tx.reset()
	switch {
	case res.failed():
		return res.appendFailure(b)
	case res.Code == command.Nil && sl.resp3:
		return append(b, "_\r\n"...)
	case res.Code == command.Nil:
		return append(b, "*-1\r\n"...)
	case res.Code == command.Error:
		return appendError(b, res.Text)
	}
	b = appendArray(b, len(items))
	for i := range items {
		from := len(b)
		switch {
		case items[i].refusal != "":
			b = appendError(b, items[i].refusal)
		case items[i].part != nil:
			if c, ok := items[i].part.Script.(*script.Call); ok {
				h.scripts.applyEffects(c)
			}
			var one command.Reply
			one, body = command.Next(body)
			b = appendReply(b, &one, sl.resp3)
		default:
			b = h.runner.runQueued(b, items[i].cmd, items[i].argv)
		}
		h.stats.countReply(items[i].cmd, b[from:], sl.start)
	}
	return b
}
