package search

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

const (
	hangUp    = "" // in place of a reply
	replyNull = "_\r\n"
)

// scriptedClient is a storeClient whose server sends prepared replies.
type scriptedClient struct {
	*storeClient
	connections atomic.Int64
	mu          struct {
		sync.Mutex
		replies, commands []string
	}
}

func newScriptedClient(t *testing.T) *scriptedClient {
	c := &scriptedClient{}
	addr := require.Serve(t, require.Listen(t), c.serve)
	budget := control.Budget{Batch: 1000, Document: 200, Connections: 1}
	c.storeClient = newStoreClient(t.Context(), respclient.Endpoint{Addr: addr}, budget)
	t.Cleanup(func() { c.pool.mu.expiry.Stop() })
	return c
}

func (c *scriptedClient) serve(conn net.Conn) {
	c.connections.Add(1)
	in := respcodec.NewReader(conn)
	for request, err := in.ReadReply(); err == nil; request, err = in.ReadReply() {
		reply := c.chooseReply(flatten(request))
		if reply == hangUp {
			return
		}
		_, _ = io.WriteString(conn, reply)
	}
}

func (c *scriptedClient) chooseReply(line string) string {
	if strings.HasPrefix(line, "HELLO") || strings.HasPrefix(line, "CLIENT") || line == "DS ANYSLOT" {
		return replyOK
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.commands = append(c.mu.commands, line)
	if len(c.mu.replies) == 0 {
		return hangUp
	}
	reply := c.mu.replies[0]
	c.mu.replies = c.mu.replies[1:]
	return reply
}

// prepare sets the next replies, and forgets the commands so far.
func (c *scriptedClient) prepare(replies ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.replies, c.mu.commands = replies, nil
}

func (c *scriptedClient) listCommands() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Join(c.mu.commands, ", ")
}

func encodeBulk(b []byte) string     { return fmt.Sprintf("$%d\r\n%s\r\n", len(b), b) }
func encodeError(text string) string { return "-" + text + "\r\n" }

func encodeArray(items ...string) string {
	return fmt.Sprintf("*%d\r\n%s", len(items), strings.Join(items, ""))
}

func encodeBatch(b changes.Batch) string { return encodeBulk(b.Append(nil)) }

func jsonHead(seq uint64) kv.Head {
	return kv.Head{Kind: kv.Live, Type: kv.TypeJSON, Version: kv.Version{Seq: seq}}
}

func encodeDocument(seq uint64, text string) string {
	return encodeBulk((&command.Document{Head: jsonHead(seq), Content: []byte(text)}).Append(nil))
}

// appendChange appends a change of a JSON document. Without a text, the log lacks its value.
func appendChange(b []byte, key string, h kv.Head, text string) []byte {
	var value []byte
	if text != "" {
		value = append(tree.NewFlat(len(text)), text...)
	}
	h.Length = uint32(len(value))
	return changes.AppendChange(b, &wire.Entry{Key: []byte(key), Head: h}, value)
}

// formatEntries shows each entry as its key, its version and its document.
func formatEntries(entries []entry) string {
	var all []string
	for _, e := range entries {
		text := fmt.Sprint(e.key, "@", e.head.Version.Seq)
		if e.document != nil {
			text += "=" + string(e.document.Content)
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

func TestCutHasTheChangesOfTheLog(t *testing.T) {
	c := newScriptedClient(t)
	expired := jsonHead(4)
	expired.Expiry = 1000
	log := appendChange(nil, "a1", jsonHead(2), "[1]")
	log = appendChange(log, "paged", jsonHead(3), "")
	log = appendChange(log, "expired", expired, "[2]")
	log = appendChange(log, "unknown", kv.Head{}, "")
	log = appendChange(log, "a2", jsonHead(5), "[3]")
	for _, broken := range []bool{true, false} {
		c.prepare(encodeBatch(changes.Batch{Now: 1000, Broken: broken, Entries: log}))
		b, err := c.takeCut(t.Context(), cutRequest{prefixes: []string{"a", "b"}, expiry: 900})
		require.NoError(t, err)
		require.Equal(t, c.listCommands(), "DS CHANGES 900 a b")
		require.Equal(t, formatEntries(b.entries), "a1@2=[1] paged@3 expired@4 unknown@0 a2@5=[3]")
		require.Equal(t, b.now, 1000)
		require.Equal(t, b.broken, broken)
		require.Equal(t, b.stale || b.sealFailed, false)
	}
}

// The documents of the busy keys are those of the cut only if their own transaction has placed it. A cut that an
// earlier transaction has placed may be older than a write that a search must see.
func TestBusyKeysCountOnlyAtTheirOwnSeal(t *testing.T) {
	first, second, refusal := encodeDocument(7, "[7]"), encodeDocument(8, "[8]"), encodeError(fault.Busy.Text())
	unversioned, long := encodeDocument(0, "[0]"), strings.Repeat("1", 110)
	for name, c := range map[string]struct {
		exec                      string
		sealed, stale, sealFailed bool
		entries                   string
	}{
		"sealed":          {exec: encodeArray(first, second, replyOK), sealed: true, entries: " a@7=[7] b@8=[8]"},
		"seal is lost":    {exec: encodeArray(first, second, replyOK)},
		"seal is refused": {exec: encodeArray(first, second, refusal), sealed: true, stale: true, sealFailed: true},
		"exec is refused": {exec: refusal, sealFailed: true},
		"earlier seal":    {exec: refusal, sealed: true, stale: true, sealFailed: true},
		"deleted":         {exec: encodeArray(replyNull, second, replyOK), sealed: true, entries: " b@8=[8]"},
		"no version":      {exec: encodeArray(unversioned, second, replyOK), sealed: true, entries: " b@8=[8]"},
		"too large together": {
			exec:   encodeArray(encodeDocument(7, long), encodeDocument(8, long), replyOK),
			sealed: true, entries: " a@7=" + long,
		},
	} {
		t.Run(name, func(t *testing.T) {
			const queued = "+QUEUED\r\n"
			client := newScriptedClient(t)
			log := changes.Batch{Sealed: c.sealed, Entries: appendChange(nil, "a", jsonHead(7), "")}
			client.prepare(replyOK, queued, queued, queued, c.exec, encodeBatch(log))
			b, err := client.takeCut(t.Context(), cutRequest{prefixes: []string{"p"}, busy: []string{"a", "b"}})
			require.NoError(t, err)
			const commands = "MULTI, DS DOCUMENT a, DS DOCUMENT b, DS SEAL, EXEC, DS CHANGES 0 p"
			require.Equal(t, client.listCommands(), commands)
			require.Equal(t, formatEntries(b.entries), "a@7"+c.entries)
			require.Equal(t, b.stale, c.stale)
			require.Equal(t, b.sealFailed, c.sealFailed)

			client.prepare(encodeBatch(log))
			b, err = client.takeCut(t.Context(), cutRequest{})
			require.NoError(t, err)
			require.Equal(t, b.stale, c.sealed)
		})
	}
}

// The store forgets the changes that it has sent. Only a new connection makes it report their loss as a break.
func TestLostBatchEndsItsConnection(t *testing.T) {
	log := appendChange(nil, "a", jsonHead(2), "[1]")
	largeLog := appendChange(nil, strings.Repeat("k", 1000), jsonHead(2), "")
	for name, c := range map[string]struct {
		reply       string
		connections int64
	}{
		"refused":         {encodeError(fault.Busy.Text()), 1},
		"no reply":        {hangUp, 2},
		"no header":       {encodeBulk([]byte("x")), 2},
		"malformed entry": {encodeBatch(changes.Batch{Entries: log[:len(log)-1]}), 2},
		"too large":       {encodeBatch(changes.Batch{Entries: largeLog}), 2},
	} {
		t.Run(name, func(t *testing.T) {
			client := newScriptedClient(t)
			client.prepare(c.reply, encodeBatch(changes.Batch{Entries: log}))
			_, err := client.takeCut(t.Context(), cutRequest{})
			require.Equal(t, err != nil, true)
			_, err = client.takeCut(t.Context(), cutRequest{})
			require.NoError(t, err)
			require.Equal(t, client.connections.Load(), c.connections)
		})
	}
}

// An error of the store must pass neither for a deleted document nor for a damaged one: searches would omit it.
func TestReadTellsABadDocumentFromAFailingStore(t *testing.T) {
	long := strings.Repeat("1", 300)
	cases := []struct{ key, reply, want string }{
		{"first", encodeDocument(2, "[1]"), "[1]"},
		{"absent", replyNull, "absent"},
		{"damaged", encodeError(fault.Corrupt.Text()), "failure that may heal"},
		{"huge", encodeError(command.ErrDocumentTooLarge), "failure"},
		{"broken", encodeError("ERR the collection is damaged"), "failure"},
		{"unreachable", encodeError(fault.NoServer.Text()), string(errNoServer)},
		{"large", encodeDocument(3, long), "failure"},
		{command.IndexesKey, encodeDocument(4, long), long},
		{"last", encodeDocument(5, "[2]"), "[2]"},
	}
	var keys, replies []string
	for _, c := range cases {
		keys, replies = append(keys, c.key), append(replies, c.reply)
	}
	client, found := newScriptedClient(t), make([]reading, len(cases))
	keep := func(i int, r reading) error {
		found[i] = r
		return nil
	}
	client.prepare(replies...)
	require.NoError(t, client.read(t.Context(), keys, keep))
	for i, r := range found {
		got := "absent"
		switch failure, isFailure := errors.AsType[*documentFailure](r.err); {
		case isFailure && failure.mayHeal:
			got = "failure that may heal"
		case isFailure:
			got = "failure"
		case r.err != nil:
			got = r.err.Error()
		case r.document != nil:
			got = string(r.document.Content)
		}
		require.Equal(t, got, cases[i].want)
	}

	for _, reply := range []string{hangUp, encodeBulk([]byte("no document"))} {
		client.prepare(reply)
		require.Equal(t, client.read(t.Context(), keys[:1], keep) != nil, true)
	}
	client.prepare(replies[0])
	require.ErrorIs(t, client.read(t.Context(), keys[:1], func(int, reading) error { return errFreed }), errFreed)
}

// A refusal that passed for the last page would remove the remaining rows.
func TestListingHasALiteralPrefixAndPassesOnErrors(t *testing.T) {
	c := newScriptedClient(t)
	listed := func(key string, seq uint64) string {
		return encodeBulk(wire.AppendEntry(nil, &wire.Entry{Key: []byte(key), Head: jsonHead(seq)}))
	}
	c.prepare(encodeArray(encodeBulk([]byte("1099511627776")), encodeArray(listed("a", 2), listed("b", 3))))
	p, err := c.list(t.Context(), `a*?[b]\`, 17)
	require.NoError(t, err)
	require.Equal(t, c.listCommands(), `DS HEADS 17 a\*\?\[b]\\*`)
	require.Equal(t, formatEntries(p.entries), "a@2 b@3")
	require.Equal(t, p.next, 1<<40)

	c.prepare(encodeError(string(errNoServer)))
	_, err = c.list(t.Context(), "a", 17)
	require.ErrorIs(t, err, errNoServer)
	for _, reply := range []string{hangUp, encodeArray(encodeBulk([]byte("0")), encodeArray(encodeBulk([]byte("x"))))} {
		c.prepare(reply)
		_, err = c.list(t.Context(), "a", 17)
		require.Equal(t, err != nil, true)
	}
}

// A request repeats a write that was not sent, so no other write may be reported as one.
func TestWriteKnowsWhetherItWasSent(t *testing.T) {
	const pong = "+PONG\r\n"
	client := newScriptedClient(t)
	for _, c := range []struct {
		replies  []string
		commands string
		notSent  bool
	}{
		{[]string{hangUp}, "PING", true},
		{[]string{pong, hangUp}, "PING, HDEL k f", false},
		{[]string{pong, encodeError(fault.MaxMemory)}, "PING, HDEL k f", false},
	} {
		client.prepare(c.replies...)
		_, err := client.write(t.Context(), "HDEL", "k", "f")
		require.Equal(t, err != nil, true)
		require.Equal(t, errors.Is(err, errNotSent), c.notSent)
		require.Equal(t, client.listCommands(), c.commands)
	}
	client.prepare(pong, ":1\r\n")
	n, err := client.write(t.Context(), "HDEL", "k", "f")
	require.NoError(t, err)
	require.Equal(t, n, 1)
}

// Otherwise an outage of the store would use up the pool for good.
func TestPoolRecoversFromFailedAndCanceledCalls(t *testing.T) {
	c := newScriptedClient(t)
	dial := c.pool.dial
	c.pool.dial = func() (*respclient.Conn, error) { return nil, io.ErrClosedPipe }
	_, err := c.write(t.Context(), "HDEL", "k", "f")
	require.ErrorIs(t, err, errNotSent)
	require.Equal(t, len(c.pool.slots), 0)

	c.pool.dial = dial
	ctx, cancel := context.WithCancel(t.Context())
	_ = c.pool.use(ctx, func(conn *respclient.Conn) error {
		cancel()
		require.Eventually(t, "the connection is closed", func() bool { return conn.Err() != nil })
		return nil
	})
	require.Equal(t, len(c.pool.slots), 0)
	c.prepare(replyNull)
	require.NoError(t, c.read(t.Context(), []string{"k"}, func(int, reading) error { return nil }))
}
