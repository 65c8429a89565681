package raftnode

import (
	"bufio"
	"net"
	"sync"
	"time"
)

const streamBufferBytes = 64 << 10

// stream reads and writes frames on a connection. One goroutine reads; any may write.
type stream struct {
	in *bufio.Reader
	mu struct {
		sync.Mutex
		out *bufio.Writer
	}
}

// newStream returns a stream that fails when a read or write makes no progress for the timeout.
func newStream(conn net.Conn, timeout time.Duration) *stream {
	timed := timedConn{conn, timeout}
	s := &stream{in: bufio.NewReaderSize(timed, streamBufferBytes)}
	s.mu.out = bufio.NewWriterSize(timed, streamBufferBytes)
	return s
}

func (s *stream) read() (frame, error) { return readFrame(s.in) }

func (s *stream) write(f frame, flush bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.mu.out
	_, _ = out.Write(f.appendHeader(out.AvailableBuffer())) // the error is sticky
	if _, err := out.Write(f.body); err != nil || !flush {
		return err
	}
	return out.Flush()
}

// timedConn renews its deadline for each read and each written chunk, so a large frame on a slow link does
// not time out.
type timedConn struct {
	conn    net.Conn
	timeout time.Duration
}

func (c timedConn) Read(b []byte) (int, error) {
	_ = c.conn.SetReadDeadline(time.Now().Add(c.timeout))
	return c.conn.Read(b)
}

func (c timedConn) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		_ = c.conn.SetWriteDeadline(time.Now().Add(c.timeout))
		var n int
		n, err = c.conn.Write(b[written:min(len(b), written+streamBufferBytes)])
		written += n
	}
	return written, err
}
