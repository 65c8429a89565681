package integration

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
)

var (
	errForeignBytes = errors.New("foreign bytes")
	errHang         = errors.New("hang")
)

const (
	maxPiecePause    = 2 * time.Millisecond   //lint:duration it paces a writer
	slowReadPause    = time.Millisecond       //lint:duration it paces a reader
	evidenceWindow   = 200 * time.Millisecond //lint:duration the test has already failed
	handshakeTimeout = 10 * time.Second       //lint:duration it is the router's, and only a lower bound here
)

// pacedSocket is a client's socket, whose reads fail with errHang after waitTimeout.
type pacedSocket struct {
	*net.TCPConn
	ctx   context.Context // closes the socket
	pause time.Duration   // before each read
	err   error           // of a failed read; later reads repeat it
}

// pace slows the client down. No check depends on the length of the pause.
func (s *pacedSocket) pace(pause time.Duration) {
	if pause > 0 {
		load.Sleep(s.ctx, pause)
	}
}

func (s *pacedSocket) Read(b []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	s.pace(s.pause)
	began := time.Now()
	_ = s.SetReadDeadline(began.Add(waitTimeout)) // the read fails too
	n, err := s.TCPConn.Read(b)
	// The first timeout closes all sockets. It may be that of a connection that only depends on the hung one.
	if silence := time.Since(began); err != nil && silence > waitTimeout/2 {
		err = fmt.Errorf("%w: no byte for %.0f s: %w", errHang, silence.Seconds(), err)
	}
	s.err = err
	return n, err
}

// Write waits longer than Read, whose error says more. Its deadline also replaces the 5 s that TLS allows a close_notify.
func (s *pacedSocket) Write(b []byte) (int, error) {
	_ = s.SetWriteDeadline(time.Now().Add(2 * waitTimeout))
	return s.TCPConn.Write(b)
}

// taggedConn sends the pipelines of its model, and compares all that it receives.
type taggedConn struct {
	taggedModel
	socket   *pacedSocket
	conn     net.Conn // socket, or TLS over it
	in       *bufio.Reader
	request  []byte // reused for each pipeline
	assists  chan<- []string
	messages []string      // requested, and not yet received
	last     taggedCommand // of the latest pipeline
}

// connect opens the connection, which is closed when ctx ends. It tries again if the router may have given up on a
// TLS handshake, as it does on a starved machine.
func (c *taggedConn) connect(ctx context.Context, port clientPort) error {
	for {
		began := time.Now()
		err := c.dial(ctx, port)
		mayHaveExpired := port.tls != nil && time.Since(began) >= handshakeTimeout
		if err == nil || !mayHaveExpired || errors.Is(err, errHang) || errors.Is(err, errForeignBytes) {
			return err
		}
	}
}

// dial returns once the router has answered a PING.
func (c *taggedConn) dial(ctx context.Context, port clientPort) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", port.address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	c.socket = &pacedSocket{TCPConn: conn.(*net.TCPConn), ctx: ctx}
	c.conn = c.socket
	if port.tls != nil {
		c.conn = tls.Client(c.socket, port.tls)
	}
	c.in = bufio.NewReaderSize(c.conn, 64<<10)
	if _, err := io.WriteString(c.conn, "PING\r\n"); err != nil {
		return err
	}
	return c.checkBytes("+PONG\r\n")
}

func (c *taggedConn) slowDownReads() error {
	c.socket.pause = slowReadPause
	return c.socket.SetReadBuffer(128 << 10)
}

// requestPiece is the bytes of one write.
type requestPiece struct {
	bytes []byte
	// The write waits until the reader has asked for that many assists in this pipeline, and then for the pause.
	// So it tends to arrive just as a push wakes the connection, whatever the speed of the machine.
	assists int
	pause   time.Duration
}

// splitPipeline encodes a pipeline into the connection's buffer, and cuts it at random positions. Half of them are
// near the start of a command, because payloads have most of the bytes.
func (c *taggedConn) splitPipeline(pipeline []taggedCommand) (pieces []requestPiece) {
	rng, request := c.rng, c.request[:0]
	var starts, assistedStarts []int
	for _, command := range pipeline {
		starts = append(starts, len(request))
		if command.assist != nil {
			assistedStarts = append(assistedStarts, len(request))
		}
		request = appendBulks(request, '*', command.args...)
	}
	c.request = request
	cuts := []int{0, len(request)}
	for range rng.IntN(len(pipeline) + 1) {
		nearStart := starts[rng.IntN(len(starts))] + rng.IntN(32)
		cuts = append(cuts, min(nearStart, len(request)), rng.IntN(len(request)))
	}
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)
	for i := range len(cuts) - 1 {
		piece := requestPiece{bytes: request[cuts[i]:cuts[i+1]]}
		if rng.IntN(2) == 0 {
			piece.assists, _ = slices.BinarySearch(assistedStarts, cuts[i])
		}
		if rng.IntN(4) == 0 {
			piece.pause = time.Duration(rng.Int64N(int64(maxPiecePause)))
		}
		pieces = append(pieces, piece)
	}
	return pieces
}

// writePieces sends a pipeline. asked has an element for each assist, and is closed when the reader ends.
func (c *taggedConn) writePieces(pieces []requestPiece, asked <-chan struct{}) error {
	assists := 0
	for _, piece := range pieces {
		for ; assists < piece.assists; assists++ {
			<-asked
		}
		c.socket.pace(piece.pause)
		if _, err := c.conn.Write(piece.bytes); err != nil {
			return err
		}
	}
	return nil
}

// exchange sends the model's pipeline while it checks the replies. It calls afterWrite, unless that is nil, without
// waiting for them.
func (c *taggedConn) exchange(afterWrite func() error) error {
	pipeline := c.takePipeline()
	pieces := c.splitPipeline(pipeline)
	c.last = pipeline[len(pipeline)-1]
	asked, written := make(chan struct{}, len(pipeline)), make(chan error, 1)
	go func() {
		err := c.writePieces(pieces, asked)
		if err == nil && afterWrite != nil {
			err = afterWrite()
		}
		written <- err
	}()
	err := c.checkReplies(pipeline, asked)
	close(asked)
	if err != nil {
		c.socket.Close()
	}
	return cmp.Or(err, <-written)
}

// abandon sends the start of the model's pipeline, and reads no reply. The socket's buffer holds that much.
func (c *taggedConn) abandon() error {
	start := c.splitPipeline(c.takePipeline())[0].bytes
	_, err := c.conn.Write(start[:min(len(start), 16<<10)])
	return err
}

// closeWrite ends the client's input. A TLS client sends only its close_notify.
func (c *taggedConn) closeWrite() error {
	return c.conn.(interface{ CloseWrite() error }).CloseWrite()
}

func (c *taggedConn) checkReplies(pipeline []taggedCommand, asked chan<- struct{}) error {
	for _, command := range pipeline {
		if command.assist != nil {
			c.assists <- command.assist
			asked <- struct{}{}
		}
		if command.message != "" {
			c.messages = append(c.messages, command.message)
		}
		for c.isMessageNext() {
			if err := c.checkMessage(); err != nil {
				return fmt.Errorf("before the reply to %v: %w", command, err)
			}
		}
		if err := c.checkBytes(command.reply); err != nil {
			return fmt.Errorf("reply to %v: %w", command, err)
		}
	}
	for len(c.messages) > 0 {
		if err := c.checkMessage(); err != nil {
			return err
		}
	}
	return nil
}

func (c *taggedConn) isMessageNext() bool {
	if len(c.messages) == 0 {
		return false
	}
	next, err := c.in.Peek(1)
	return err == nil && next[0] == '>'
}

func (c *taggedConn) checkMessage() error {
	want := c.messages[0]
	c.messages = c.messages[1:]
	if err := c.checkBytes(want); err != nil {
		return fmt.Errorf("message %.80q: %w", want, err)
	}
	return nil
}

// checkBytes compares bytes as they arrive, so that a reply that is too short is no hang.
func (c *taggedConn) checkBytes(want string) error {
	for at := 0; at < len(want); {
		if _, err := c.in.Peek(1); err != nil {
			return fmt.Errorf("after %d of %d bytes: %w", at, len(want), err)
		}
		got, _ := c.in.Peek(min(c.in.Buffered(), len(want)-at))
		if string(got) != want[at:at+len(got)] {
			same := 0
			for got[same] == want[at+same] {
				same++
			}
			return c.describeMismatch(want[:at+same], want[at+same:], same)
		}
		at += len(got)
		_, _ = c.in.Discard(len(got))
	}
	return nil
}

// checkEnd checks that the router closes the connection without another byte.
func (c *taggedConn) checkEnd() error {
	switch _, err := c.in.Peek(1); {
	case err == nil:
		return c.describeMismatch("", "", 0)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("at the end: %w", err)
	}
	return nil
}

// describeMismatch returns the error for the input from the given offset in the buffer. It reads on for a
// moment, to search for the tag of another connection.
func (c *taggedConn) describeMismatch(matched, want string, offset int) error {
	defer time.AfterFunc(evidenceWindow, func() { c.socket.Close() }).Stop()
	rest, _ := io.ReadAll(c.in)
	got, before := string(rest[offset:]), matched[max(0, len(matched)-32):]
	err := fmt.Errorf("at byte %d, after %q: got %.64q, want %.64q", len(matched), before, got, want)
	for _, tag := range tagPattern.FindAllStringSubmatchIndex(got, -1) {
		if owner := got[tag[2]:tag[3]]; owner != strconv.Itoa(c.id) {
			return fmt.Errorf("%w of connection %s, %.60q: %w", errForeignBytes, owner, got[tag[0]:], err)
		}
	}
	return err
}
