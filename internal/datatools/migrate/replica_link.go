package migrate

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/scratch"
	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

// replicaLink is one connection of a feed.
type replicaLink struct {
	*feed
	name           string
	socket         net.Conn
	in             *bufio.Reader
	awaitsSnapshot bool // the source may have forked for this connection
	streamed       bool // the connection has reached the command stream
}

// Read implements io.Reader. A source sends a newline each second until the snapshot begins, and later PINGs.
func (l *replicaLink) Read(p []byte) (int, error) {
	_ = l.socket.SetReadDeadline(time.Now().Add(time.Duration(l.m.replyTimeout.Load())))
	n, err := l.socket.Read(p)
	if err != nil {
		err = l.connectionError(err)
	}
	return n, err
}

func (l *replicaLink) connectionError(err error) error {
	return transientError{fmt.Errorf("the replication link to %s failed: %w", l.name, err)}
}

// ask sends a command, and returns the first line of its reply.
func (l *replicaLink) ask(words ...string) (reply, error) {
	if _, err := l.socket.Write(new(pipeline).add(words...).buf); err != nil {
		return reply{}, l.connectionError(err)
	}
	return l.readLine()
}

func (l *replicaLink) readLine() (reply, error) {
	for {
		line, err := l.in.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return reply{}, replicationRefused{fmt.Errorf("%s: %w", l.name, errProtocol)}
		} else if line = bytes.TrimSpace(line); err != nil {
			return reply{}, err
		} else if len(line) == 0 {
			continue
		}
		r := reply{kind: line[0], text: string(line[1:])}
		if r.isTransient() || r.hasCode("NOMASTERLINK") {
			l.awaitsSnapshot = false
			return r, transientError{fmt.Errorf("%s replied with %s", l.name, r.text)}
		}
		return r, nil
	}
}

func (l *replicaLink) connect(ctx context.Context) (err error) {
	e := l.m.cfg.Source
	l.update(func() { e.Addr = l.mu.addr })
	l.name, l.in = sourceSide.name+" at "+e.Addr, bufio.NewReaderSize(l, 256<<10)
	attempt, cancel := context.WithTimeout(ctx, l.m.cfg.Timeout)
	defer cancel()
	socket, err := endpoint.Connect(attempt, e.Addr, e.TLS, func(_ context.Context, c net.Conn) (net.Conn, error) { return c, nil })
	if failure, ok := errors.AsType[*endpoint.Error](err); ok {
		return e.explainDial(sourceSide, failure, l.m.cfg.Timeout)
	} else if err != nil {
		return l.connectionError(err)
	}
	l.update(func() { l.socket, l.mu.socket = socket, socket })
	return nil
}

func (l *replicaLink) run(ctx context.Context) error {
	if err := l.connect(ctx); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = l.socket.Close() })()
	// A refusal of any of these shows in the reply to PSYNC.
	for _, words := range [][]string{l.m.cfg.Source.loginCommand(), {"CLIENT", "SETNAME", "dsctl"}, {"REPLCONF", "capa", "eof", "capa", "psync2"}} {
		if _, err := l.ask(words...); err != nil {
			return err
		}
	}
	var h *history
	id, offset := "?", int64(-1)
	l.update(func() {
		if h = l.mu.history; l.mu.id != "" {
			_, written := h.backlog.offsets()
			id, offset = l.mu.id, written+1
		}
	})
	l.awaitsSnapshot = h == nil // a proxy may respond by closing the connection
	r, err := l.ask("PSYNC", id, strconv.FormatInt(offset, 10))
	if err != nil {
		return err
	}
	switch fields := append(strings.Fields(r.text), "", "", ""); {
	case r.kind == '+' && fields[0] == "CONTINUE" && offset >= 0:
		l.update(func() {
			if l.mu.err = nil; l.mu.id != "" {
				l.mu.id = cmp.Or(fields[1], id)
			}
		})
	case r.kind == '+' && fields[0] == "FULLRESYNC" && fields[2] != "":
		if h, err = l.receiveSnapshot(fields[1], toInt(fields[2])); err != nil {
			return err
		}
	default:
		return replicationRefused{fmt.Errorf("%s refuses PSYNC: %.100s", l.name, r.text)}
	}
	l.streamed = true
	return l.receiveStream(h)
}

// receiveSnapshot begins a new history.
func (l *replicaLink) receiveSnapshot(id string, offset int64) (*history, error) {
	l.awaitsSnapshot = true
	var cause error // nil if the follower has requested the snapshot, and has said why
	l.update(func() { cause, l.mu.id, l.mu.err = l.mu.err, "", nil })
	if l.forked && cause != nil {
		l.m.cfg.Note(fmt.Sprintf("replication cannot resume, so the source sends a new snapshot: %v", cause))
	}
	l.forked = true
	header, err := l.readLine()
	if err != nil {
		return nil, err
	}
	file, err := scratch.New("")
	if err != nil {
		return nil, replicationRefused{err}
	}
	if mark, diskless := strings.CutPrefix(header.text, "EOF:"); header.kind == '$' && diskless && len(mark) == 40 {
		err = copyUntil(file, l.in, []byte(mark))
	} else if header.kind == '$' && toInt(header.text) > 0 {
		_, err = io.CopyN(struct{ io.Writer }{file}, l.in, toInt(header.text)) // ReadFrom would skip the check of free space
	} else {
		err = fmt.Errorf("%s sends no snapshot: %.100s", l.name, header.text)
	}
	if err != nil {
		if _ = file.Close(); !isTransient(err) {
			err = replicationRefused{err}
		}
		return nil, err
	}
	h := &history{snapshot: file, start: offset, backlog: newBacklog(offset)}
	l.update(func() {
		if l.mu.history != nil && !l.mu.taken {
			l.mu.history.close()
		}
		l.mu.history, l.mu.id, l.mu.taken = h, id, false
	})
	return h, nil
}

// copyUntil copies the bytes before a mark, and consumes the mark.
func copyUntil(to io.Writer, in *bufio.Reader, mark []byte) error {
	for {
		if _, err := in.Peek(len(mark)); err != nil {
			return err
		}
		window, _ := in.Peek(in.Buffered())
		n, found := len(window)-len(mark)+1, bytes.Index(window, mark)
		if found >= 0 {
			n = found
		}
		if _, err := to.Write(window[:n]); err != nil {
			return err
		}
		if _, _ = in.Discard(n); found >= 0 {
			_, err := in.Discard(len(mark))
			return err
		}
	}
}

// receiveStream appends to the backlog until the connection fails. It acknowledges only what the store has,
// so that WAIT on the source counts no copy that a crash of this process would lose. After a diskless
// snapshot the stream begins only with an acknowledgement.
func (l *replicaLink) receiveStream(h *history) error {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer l.socket.Close()
	defer cancel()
	wg.Go(func() {
		for err := error(nil); err == nil; err = cmp.Or(err, sleep(ctx, ackInterval)) {
			_, err = l.socket.Write(new(pipeline).add("REPLCONF", "ACK", strconv.FormatInt(h.applied.Load(), 10)).buf)
		}
	})
	for buf := make([]byte, 256<<10); ; l.update(func() {}) {
		n, err := l.in.Read(buf)
		if n > 0 {
			_, err = h.backlog.Write(buf[:n])
		}
		if err != nil {
			return err
		}
	}
}
