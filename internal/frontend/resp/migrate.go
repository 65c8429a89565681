package resp

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/transport/respcodec/encode"
)

// MIGRATE runs inside an atomic step, which keeps its keys locked and is suspended while the target works:
//
//	DUMP → RESTORE at the target → DEL
//
// The core may discard a run of the step and repeat it, but cannot undo a RESTORE. So the request remembers
// the copies that it has made. A later run reuses a copy, or replaces it if the key has changed.

// migrateHandler implements MIGRATE.
type migrateHandler struct {
	host     TargetHost
	handlers *handlers
	client   *clientState
}

// targetCopies holds the keys that the runs of one request have restored at targets.
type targetCopies struct{ copies map[copyID]targetCopy }

// copyID is the hash of a target, one of its databases and a key.
type copyID [sha256.Size]byte

// targetCopy is a key that a request has restored at a target.
type targetCopy struct {
	run     int // the latest that has made or reused it
	content copyContent
}

// copyContent identifies a value with its expiry. It is zero if the content is unknown.
type copyContent struct {
	length   int
	checksum [8]byte // the end of the payload
	expiry   int64
}

// migration is one MIGRATE in one run of an atomic step.
type migration struct {
	*migrateHandler
	*targetCopies
	spec.Migration
	argv   [][]byte
	store  command.Store
	db     kv.DB
	target Target // nil until the first RESTORE
	broken bool   // the target has rejected AUTH or SELECT, or its connection has failed
}

func (h *migrateHandler) migrate(c *call) {
	options, text := spec.ParseMigration(c.argv)
	switch {
	case text != "":
		c.fail(text)
	case c.store != nil:
		m := migration{
			migrateHandler: h, targetCopies: c.copies, Migration: options, argv: c.argv, store: c.store, db: c.client.DB,
		}
		c.reply(m.moveKeys(c.buffer()))
	case c.hasTooManyKeys():
		c.fail(transactionLimitText(c.client.countTransactionBytes()))
	default:
		argv := cloneArgv(c.argv) // the input buffer is reused
		c.submit(step.OpMultiKey, nil).Statements = []step.Statement{*newBuiltinStatement(h.handlers, c.client, c.cmd, argv, c.client.DB)}
	}
}

// moveKeys moves the keys that exist, and appends the reply. As in Redis, that is the first error, and a key
// that the target rejects does not stop the others.
func (m *migration) moveKeys(b []byte) []byte {
	defer func() { // also if the run is aborted
		if m.target != nil {
			m.target.Close()
		}
	}()
	const absent = -2
	status, failure := "NOKEY", ""
	for i := m.From; i < m.To && !m.broken; i++ {
		if ttl := m.do(command.PTTL, m.argv[i]).N; ttl != absent {
			status, failure = "OK", cmp.Or(failure, m.moveKey(m.argv[i], ttl))
		}
	}
	if failure != "" {
		return appendError(b, failure)
	}
	return appendSimple(b, status)
}

func (m *migration) do(cmd *command.Command, key []byte) command.Reply {
	reply, _ := m.store.Do(cmd, [][]byte{[]byte(cmd.Name), key}, m.db)
	return reply
}

// moveKey moves a key whose PTTL is ttl. It returns an error reply, or "".
func (m *migration) moveKey(key []byte, ttl int64) string {
	run := m.store.RequireExactRun()
	dump := m.do(command.Dump, key)
	if dump.Kind != command.Bulk {
		return dump.Text // empty if the last field of a hash has expired
	}
	payload := dump.Bytes
	content := copyContent{len(payload), [8]byte(payload[len(payload)-8:]), m.do(command.PExpireTime, key).N}
	id := copyID(sha256.Sum256(fmt.Appendf(nil, "%q %q %d %s", m.Host, m.Port, m.DB, key)))
	earlier, exists := m.copies[id]
	leftover := exists && earlier.run != run
	if !leftover || earlier.content != content {
		if text := m.restore(key, ttl, payload, m.Replace || leftover); text != "" {
			if exists && m.broken { // the target may have either value
				m.copies[id] = targetCopy{run: earlier.run}
			}
			return text
		}
	}
	if m.copies == nil {
		m.copies = map[copyID]targetCopy{}
	}
	if m.copies[id] = (targetCopy{run, content}); !m.Copy {
		m.do(command.Del, key)
	}
	return ""
}

// restore creates a key at the target. It returns an error reply, or "".
func (m *migration) restore(key []byte, ttl int64, payload []byte, replace bool) string {
	if m.target == nil {
		if text := m.connect(); text != "" {
			m.broken = true
			return text
		}
	}
	if ttl == 0 {
		ttl = 1 // 0 would make the key permanent
	}
	head := appendBulkString(appendArray(nil, 4+int(command.BoolToInt(replace))), "RESTORE")
	head = appendBulkString(appendBulk(head, key), strconv.FormatInt(max(ttl, 0), 10))
	tail := []byte("\r\n")
	if replace {
		tail = appendBulkString(tail, "REPLACE")
	}
	text := m.exchange(encode.BulkHeader(head, len(payload)), payload, tail)
	m.broken = strings.HasPrefix(text, TargetIOError)
	return text
}

// connect opens the target and selects its database. It returns an error reply, or "". RESTORE is not
// pipelined behind SELECT, because it would then write to the wrong database if SELECT fails.
func (m *migration) connect() string {
	m.target = m.host.NewTarget(m.client.id, string(m.Host), string(m.Port), m.TimeoutMillis)
	if m.AuthTo > 0 {
		auth := append([]string{"AUTH"}, toStrings(m.argv[m.AuthFrom:m.AuthTo])...)
		if text := m.exchange(appendStrings(nil, auth)); text != "" {
			return text
		}
	}
	return m.exchange(appendStrings(nil, []string{"SELECT", strconv.FormatInt(m.DB, 10)}))
}

// exchange sends a command to the target, and suspends the run until it has the error reply, or "".
func (m *migration) exchange(request ...[]byte) (failure string) {
	m.target.Send(request...)
	m.store.Await(func() (done bool) {
		failure, done = m.target.Outcome()
		return done
	})
	return failure
}
