package resp

import (
	"bytes"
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

const errExecAbortPrefix = "EXECABORT Transaction discarded because of: "

// transaction holds the commands queued between MULTI and EXEC.
type transaction struct {
	open     bool
	failed   bool // a command was rejected, so EXEC aborts
	writes   bool // some command may write; see queuedCommand.writes
	db       kv.DB
	commands []queuedCommand
	keys     int
	bytes    int
	// watching is set from the first WATCH, before MULTI, until UNWATCH or the end of the transaction.
	watching bool
}

// reset discards the transaction and its watches.
func (t *transaction) reset() { *t = transaction{} }

// swaps reports whether the transaction is a SWAPDB, which the core runs only as a request of its own.
func (t *transaction) swaps() bool { return len(t.commands) > 0 && t.commands[0].cmd.name == "swapdb" }

// reject fails the command and, if a transaction is open, makes its EXEC abort.
func (t *transaction) reject(c *call, text string) {
	t.failed = true
	c.fail(text)
}

// queuedCommand is one command of a transaction. If stmt is set, the core executes it as part of the atomic
// step. Otherwise the session runs it after that step.
type queuedCommand struct {
	stmt   *step.Statement
	cmd    *commandSpec
	argv   [][]byte
	db     kv.DB  // the database that was selected when the command was queued
	denial string // the error reply, if the user has lost permission since it was queued
}

// writes reports whether the command may change a key or publish a message.
func (it *queuedCommand) writes() bool {
	if it.stmt != nil {
		if call, ok := it.stmt.Script.(*script.Call); ok {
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

// queue adds a command to the open transaction.
func (h *transactionHandler) queue(c *call) {
	m, spec := &h.tx, c.spec
	argv, size := cloneArgv(c.argv) // the input buffer is reused
	it := queuedCommand{cmd: spec, argv: argv, db: m.db}
	m.bytes += size
	switch {
	case hasWord(spec.Flags, "no_multi"):
		m.reject(c, "ERR Command not allowed inside a transaction")
		return
	case spec.name == "watch":
		c.fail("ERR WATCH inside MULTI is not allowed")
		return
	case m.swaps() || spec.name == "swapdb" && (m.watching || len(m.commands) > 0):
		m.reject(c, "ERR swapdb must be the only command of its transaction, without WATCH")
		return
	case spec.name == "flushdb" || spec.name == "flushall":
		if it.stmt = (&step.Statement{DB: m.db}); spec.name == "flushall" {
			it.stmt.DB = step.AllDatabases
		}
	case spec.noMulti:
		m.reject(c, "ERR "+spec.name+" is not allowed inside a transaction")
		return
	case spec.name == "script|load":
		h.scripts.compile(argv[2]) // a later EVALSHA is resolved when it is queued
	case spec.script:
		it.stmt = h.scripts.newQueuedStatement(spec, argv, m.db, nil)
		from, to := spec.CountedKeys(argv) // even if a function does not exist yet
		m.keys += to - from
	case spec.keyCommand != nil:
		if p, text := h.keys.newStatement(spec, argv, m.db, c.client.limits.Databases); text == "" {
			it.stmt = &p
			m.keys += len(p.Keys)
		}
	case spec.name == "select":
		m.db = selectedDB(c, argv, m.db)
	}
	if m.keys > step.MaxKeys || m.bytes > c.client.limits.MaxCommand {
		m.reject(c, "ERR the transaction is too large: it is limited to 65536 keys and to the maximum size of one command")
		return
	}
	m.writes = m.writes || it.writes()
	m.commands = append(slices.Grow(m.commands, max(0, usualCommands-len(m.commands))), it)
	c.reply(append(c.buffer(), "+QUEUED\r\n"...))
}

// usualCommands is the number of commands for which a transaction allocates at once.
const usualCommands = 6

// cloneArgv copies a command's words into one buffer, and returns them with their total length.
func cloneArgv(argv [][]byte) (clone [][]byte, size int) {
	buf := bytes.Join(argv, nil)
	clone = make([][]byte, len(argv))
	for i, a := range argv {
		end := size + len(a)
		clone[i], size = buf[size:end:end], end
	}
	return clone, size
}

// selectedDB returns the database that the SELECT in argv selects, or current if its argument is invalid.
func selectedDB(c *call, argv [][]byte, current kv.DB) kv.DB {
	if n, ok := command.ParseInt(argv[1]); ok && n >= 0 && n < int64(c.client.limits.Databases) {
		return kv.DB(n)
	}
	return current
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
	for i := range m.commands {
		h.reauthorize(c, &m.commands[i])
	}
	h.scripts.resolveQueuedCalls(m.commands)
	parts := make([]step.Statement, 0, len(m.commands))
	db := c.client.DB
	for i := range m.commands {
		switch it := &m.commands[i]; {
		case it.denial != "":
		case it.cmd.name == "select":
			db = selectedDB(c, it.argv, db)
		case it.stmt != nil:
			if it.db != db { // an earlier SELECT was denied
				h.rebind(c, it, db)
			}
			parts = append(parts, *it.stmt)
		}
	}
	c.size += m.bytes
	c.reserveAtomic(nil, m.commands)
	in := c.requests.add(0, step.OpExec, nil)
	in.Statements, in.Watched = parts, m.watching
	if m.swaps() && m.commands[0].denial == "" {
		if a, b, text := parseSwap(m.commands[0].argv, c.client.limits.Databases); text == "" {
			in.Op, in.DB, in.N = step.OpSwap, a, b
		}
	}
	m.reset()
}

// rebind makes the statement of a queued command run in db.
func (h *transactionHandler) rebind(c *call, it *queuedCommand, db kv.DB) {
	if call, ok := it.stmt.Script.(*script.Call); ok {
		call.DB, it.stmt.DBs = db, slices.Repeat([]kv.DB{db}, len(it.stmt.Keys))
	} else if it.cmd.keyCommand != nil {
		// The arguments were valid when the command was queued, and that does not depend on the database.
		*it.stmt, _ = h.keys.newStatement(it.cmd, it.argv, db, c.client.limits.Databases)
	} else if it.cmd.name == "flushdb" {
		it.stmt.DB = db
	}
}

// reauthorize sets the denial of a queued command that the user may no longer run.
func (h *transactionHandler) reauthorize(c *call, it *queuedCommand) {
	reason := acl.Allowed
	if c.client.user != nil {
		reason = h.auth.authorize(it.cmd, it.argv)
	}
	if reason != acl.Allowed {
		it.denial = "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
			"This command is no longer allowed for the following reason: " + execDenialTexts[reason]
	} else if it.stmt != nil {
		if call, ok := it.stmt.Script.(*script.Call); ok {
			call.User = c.client.user
		}
		it.denial = c.client.user.CheckPatterns(it.cmd.name, &it.cmd.Metadata, it.argv)
	}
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

// renderExec appends the reply of EXEC. It merges the core's results with the replies of the queued
// commands that the session runs itself.
func (h *transactionHandler) renderExec(b []byte, res response) []byte {
	items, sl, body := res.slot.queued, res.slot, res.body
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
		case items[i].denial != "":
			b = appendError(b, items[i].denial)
		case res.Code == command.OK: // of step.OpSwap
			b = appendSimple(b, "OK")
		case items[i].stmt != nil:
			if c, ok := items[i].stmt.Script.(*script.Call); ok {
				h.scripts.applyEffects(c)
			}
			var one command.Reply
			one, body = command.NextReply(body)
			b = appendReply(b, &one, sl.resp3)
		default:
			b = h.runner.runQueued(b, items[i].cmd, items[i].argv)
		}
		h.stats.countReply(items[i].cmd, b[from:], sl.start)
	}
	return b
}
