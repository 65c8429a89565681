package resp

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// MIGRATE moves one key at a time, and holds no lock while it waits for the target:
//
//	WATCH → DUMP and PTTL → RESTORE at the target → a transaction with DEL
//
// A write to the key in between aborts that transaction, so the key stays and no write is lost.

// migrateHandler implements MIGRATE.
type migrateHandler struct {
	host TargetHost
	tx   *transaction
}

// migration is a MIGRATE in progress.
type migration struct {
	options  spec.Migration
	target   Target
	keys     [][]byte   // those that are left; the first is the current one
	greeting [][]string // the AUTH and SELECT that the target has not accepted yet

	phase   migratePhase
	pending int    // responses that the phase waits for; 0 until its requests are sent
	payload []byte // of the current key; nil if it does not exist
	ttl     int64  // as PTTL replies

	found   bool   // some key existed
	failure string // the first error reply
}

type migratePhase uint8

const (
	migrateWatch migratePhase = iota
	migrateRead
	migrateSend
	migrateDelete
)

// ttlPart is the part number of PTTL. All other requests have 0.
const ttlPart = 1

const errKeyChanged = "ERR the key was written or has expired during MIGRATE, and was not deleted. " +
	"The target has its earlier value: retry with REPLACE"

func (h *migrateHandler) migrate(c *call) {
	argv, _ := cloneArgv(c.argv) // the input buffer is reused
	options, text := spec.ParseMigration(argv)
	switch {
	case text != "":
		c.fail(text)
		return
	case h.tx.watching:
		c.fail("ERR migrate is not allowed after WATCH")
		return
	case options.From == options.To:
		c.reply(appendSimple(c.buffer(), "NOKEY"))
		return
	}
	m := &migration{options: options, keys: argv[options.From:options.To]}
	m.target = h.host.NewTarget(c.client.id, string(options.Host), string(options.Port), options.TimeoutMillis)
	if options.AuthTo > 0 {
		auth := []string{"AUTH"}
		for _, word := range argv[options.AuthFrom:options.AuthTo] {
			auth = append(auth, string(word))
		}
		m.greeting = append(m.greeting, auth)
	}
	m.greeting = append(m.greeting, []string{"SELECT", strconv.FormatInt(options.DB, 10)})
	c.startMultiRound(m)
}

// addMigrated records the keys of a queued MIGRATE, which runs after the transaction's atomic step.
func (t *transaction) addMigrated(argv [][]byte) {
	options, text := spec.ParseMigration(argv)
	if text != "" {
		return
	}
	if t.migrated == nil {
		t.migrated = map[string]bool{}
	}
	for _, key := range argv[options.From:options.To] {
		t.migrated[string(key)] = true
		t.memory += queuedKeyBytes + len(key)
	}
}

// mayAccessMigrated reports whether the order of p and the queued MIGRATEs matters.
func (t *transaction) mayAccessMigrated(p *step.Statement) bool {
	if p == nil || len(t.migrated) == 0 {
		return false
	}
	return len(p.Keys) == 0 || !p.DeclaresKeys() || slices.ContainsFunc(p.Keys, func(key []byte) bool { return t.migrated[string(key)] })
}

func (m *migration) runnable() bool { return m.pending == 0 }

func (m *migration) bufferedBytes() int { return len(m.payload) }

func (m *migration) sendRequests(w *requestWriter) {
	if !m.runnable() {
		return
	}
	key := m.keys[0]
	statement := func(cmd *command.Command, a command.Args) []step.Statement {
		p := step.NewStatement(cmd, [][]byte{[]byte(cmd.Name), key}, &a, w.client.DB)
		return []step.Statement{p}
	}
	switch m.pending = 1; m.phase {
	case migrateWatch:
		w.add(0, step.OpMultiKey, nil).Statements = statement(command.Watch, command.Args{N: 1}) // 1 ends earlier watches
	case migrateRead:
		var a command.Args
		command.Dump.ParseArgs([][]byte{[]byte("dump"), key}, &a, 0)
		in := w.add(0, step.OpCommand, key)
		in.Cmd, in.Flags, in.N, in.M, in.Value = command.Dump, a.Flags, a.N, a.M, a.Value
		w.add(ttlPart, step.OpCommand, key).Cmd = command.PTTL
		m.pending = 2
	case migrateSend:
		m.target.Send(w.tag(0), m.nextTargetCommand())
	case migrateDelete:
		in := w.add(0, step.OpExec, nil)
		in.Statements, in.Watched = statement(command.Del, command.Args{}), true
	}
}

// nextTargetCommand encodes the next command for the target. RESTORE is not pipelined behind SELECT, because
// it would then write to the wrong database if SELECT fails.
func (m *migration) nextTargetCommand() []byte {
	if len(m.greeting) > 0 {
		return appendStrings(nil, m.greeting[0])
	}
	b := appendArray(make([]byte, 0, len(m.keys[0])+len(m.payload)+128), 4+int(command.BoolToInt(m.options.Replace)))
	b = appendBulk(appendBulkString(b, "RESTORE"), m.keys[0])
	b = appendBulk(appendBulkString(b, strconv.FormatInt(m.ttl, 10)), m.payload)
	if m.options.Replace {
		b = appendBulkString(b, "REPLACE")
	}
	return b
}

func (m *migration) handleResponse(r *step.Reply, part int, body []byte) (complete bool) {
	switch {
	case r.Code == step.ReplyFault:
		m.failure = cmp.Or(m.failure, response{Reply: r}.failureText())
		m.keys = nil
	case r.Code == command.Error:
		m.handleError(r.Text)
	case m.phase == migrateRead && part == ttlPart:
		m.ttl = r.N
	case m.phase == migrateRead && r.Code == command.Bulk:
		m.payload = append([]byte{}, body...)
	case m.phase == migrateDelete && r.Code == command.Nil:
		m.failure = cmp.Or(m.failure, errKeyChanged)
	}
	if m.pending--; m.pending == 0 && len(m.keys) > 0 {
		m.advance()
	}
	return m.pending == 0 && len(m.keys) == 0
}

// handleError skips the current key. If the target has rejected the greeting or can't be reached, it skips
// all keys.
func (m *migration) handleError(text string) {
	m.failure, m.payload = cmp.Or(m.failure, text), nil
	if m.phase == migrateSend && (len(m.greeting) > 0 || strings.HasPrefix(text, TargetIOError)) {
		m.keys = nil
	}
}

// advance starts the next phase, or the next key.
func (m *migration) advance() {
	const noTTL = -1
	switch {
	case m.phase == migrateWatch:
		m.phase = migrateRead
	case m.phase == migrateRead && m.payload != nil && m.ttl >= noTTL:
		if m.phase, m.found = migrateSend, true; m.ttl == noTTL {
			m.ttl = 0
		} else {
			m.ttl = max(m.ttl, 1) // 0 would make the key permanent
		}
	case m.phase == migrateSend && len(m.greeting) > 0:
		m.greeting = m.greeting[1:]
	case m.phase == migrateSend && m.payload != nil && !m.options.Copy:
		m.phase = migrateDelete
	default:
		m.phase, m.keys, m.payload = migrateWatch, m.keys[1:], nil
	}
}

func (m *migration) render(b []byte, _ bool) []byte {
	switch m.target.Close(); {
	case m.failure != "":
		return appendError(b, m.failure)
	case !m.found:
		return appendSimple(b, "NOKEY")
	}
	return appendSimple(b, "OK")
}
