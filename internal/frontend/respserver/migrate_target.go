package respserver

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// migrateTarget is the connection to the target of one MIGRATE. It is closed with the client's connection at
// the latest.
type migrateTarget struct {
	client  *Conn
	addr    string
	timeout time.Duration // for each step of the transfer, as in Redis
	ctx     context.Context
	cancel  context.CancelFunc

	// Only the goroutine of the latest Send uses these.
	conn   net.Conn
	reader *bufio.Reader
}

const (
	maxMigrateMillis = int64(24 * time.Hour / time.Millisecond)
	// migrateChunkBytes is how much of a command must be written within the timeout.
	migrateChunkBytes = 64 << 10
)

// NewTarget implements resp.Host.
func (h *host) NewTarget(id step.ConnID, name, port string, timeoutMillis int64) resp.Target {
	t := &migrateTarget{client: h.server().findConn(id), addr: net.JoinHostPort(name, port)}
	t.timeout = time.Duration(min(timeoutMillis, maxMigrateMillis)) * time.Millisecond
	t.ctx, t.cancel = context.WithCancel(context.Background())
	if t.client != nil {
		t.client.target.Store(t)
	}
	return t
}

// Close implements resp.Target.
func (t *migrateTarget) Close() { t.cancel() }

// Send implements resp.Target.
func (t *migrateTarget) Send(tag uint64, request []byte) {
	if t.client == nil {
		return
	}
	go func() {
		reply := step.Reply{Tag: tag, Code: command.OK}
		switch line, err := t.exchange(request); {
		case err != nil:
			reply.Code, reply.Text = command.Error, fmt.Sprintf("%s error or timeout %v", resp.TargetIOError, err)
		case line[0] == '-':
			reply.Code, reply.Text = command.Error, "ERR Target instance replied with error: "+string(line[1:])
		}
		t.client.Reply(&reply, nil)
		var writes netpoll.WriteBatch
		t.client.Flush(&writes)
		writes.Write()
	}()
}

// exchange sends a command, and returns its reply, which is +OK or an error.
func (t *migrateTarget) exchange(request []byte) (line []byte, err error) {
	if t.conn == nil {
		conn, err := (&net.Dialer{Timeout: t.timeout}).DialContext(t.ctx, "tcp", t.addr)
		if err != nil {
			return nil, fmt.Errorf("connecting to the target instance: %w", err)
		}
		context.AfterFunc(t.ctx, func() { _ = conn.Close() })
		t.conn, t.reader = conn, bufio.NewReader(conn)
	}
	for chunk := range slices.Chunk(request, migrateChunkBytes) {
		_ = t.conn.SetDeadline(time.Now().Add(t.timeout)) // if that fails, so does the write
		if _, err := t.conn.Write(chunk); err != nil {
			return nil, fmt.Errorf("writing to target instance: %w", err)
		}
	}
	_ = t.conn.SetDeadline(time.Now().Add(t.timeout))
	line, err = t.reader.ReadSlice('\n')
	if line = bytes.TrimRight(line, "\r\n"); err == nil && string(line) != "+OK" && !bytes.HasPrefix(line, []byte("-")) {
		err = errors.New("its reply is not that of a Redis server")
	}
	if err != nil {
		return nil, fmt.Errorf("reading from target instance: %w", err)
	}
	return line, nil
}
