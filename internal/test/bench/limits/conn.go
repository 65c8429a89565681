package limits

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// refusal is an error reply, or the end of a connection to a container that still serves.
type refusal string

func (r refusal) Error() string { return string(r) }

// conn writes a whole pipeline before it reads, as redis-py does. It keeps neither commands nor replies, so millions
// of them are cheap.
type conn struct {
	socket  net.Conn
	close   func()
	out     *bufio.Writer // it keeps its first error for Flush
	in      *bufio.Reader
	number  int // among concurrent clients
	pending int // commands whose replies are unread
}

// dial returns a new connection, which a cancellation closes.
func dial(ctx context.Context, address string, usesTLS bool) (*conn, error) {
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	_ = tcp.(*net.TCPConn).SetLinger(0) // or closed connections would use up the local ports
	stop := context.AfterFunc(ctx, func() { tcp.Close() })
	socket := tcp
	if usesTLS { // the certificate can't name the container's address
		socket = tls.Client(tcp, &tls.Config{InsecureSkipVerify: true, DynamicRecordSizingDisabled: true})
	}
	c := &conn{socket: socket, out: bufio.NewWriterSize(socket, 64<<10), in: bufio.NewReaderSize(socket, 64<<10)}
	c.close = func() {
		stop()
		tcp.Close()
	}
	return c, nil
}

// withConn calls use with a new connection.
func withConn(ctx context.Context, address string, usesTLS bool, use func(*conn) error) error {
	c, err := dial(ctx, address, usesTLS)
	if err != nil {
		return err
	}
	defer c.close()
	return use(c)
}

// replyTimeout is the time after which a request counts as a hang. The containers share the cores, and one reply may
// need all the work of a row, such as a dump of millions of keys.
const replyTimeout = parallelContainers * testbed.WaitTimeout

// renewDeadline gives the next reply its time.
func (c *conn) renewDeadline() {
	_ = c.socket.SetDeadline(time.Now().Add(replyTimeout)) // a closed socket also fails its reads and writes
}

// begin writes the words of a command, which has that many more arguments.
func (c *conn) begin(more int, words ...string) {
	if c.pending == 0 {
		c.renewDeadline()
	}
	c.pending++
	c.writeHeader('*', len(words)+more)
	for _, word := range words {
		c.writeArgument(word)
	}
}

func (c *conn) writeHeader(kind byte, n int) {
	header := strconv.AppendInt(append(c.out.AvailableBuffer(), kind), int64(n), 10)
	c.out.Write(append(header, "\r\n"...))
}

func (c *conn) writeArgument(text string) {
	c.writeHeader('$', len(text))
	c.out.WriteString(text)
	c.out.WriteString("\r\n")
}

// writeKey writes a key of 20 bytes.
func (c *conn) writeKey(n int) { c.writeArgument(formatKey(n)) }

func formatKey(n int) string { return "session:" + strconv.Itoa(1e11+n) }

// finish sends the pipeline, and reads all replies. It returns the first error reply as a refusal.
func (c *conn) finish() error {
	if err := c.out.Flush(); err != nil {
		return err
	}
	var refused error
	for ; c.pending > 0; c.pending-- {
		c.renewDeadline() // one for several replies would limit their rate, which follows the machine's load
		for values := 1; values > 0; values-- {
			line, err := c.in.ReadSlice('\n')
			if err != nil {
				return err
			}
			if len(line) < 3 {
				return fmt.Errorf("got the reply %q", line)
			}
			text := line[1 : len(line)-2]
			switch line[0] {
			case '-':
				if refused == nil {
					refused = refusal(text)
				}
			case '*':
				values += max(0, parseLength(text))
			case '%':
				values += 2 * parseLength(text)
			case '>': // a push message is no reply
				values += parseLength(text) + 1
			case '$':
				if n := parseLength(text); n >= 0 {
					_, err = c.in.Discard(n + 2)
				}
			}
			if err != nil {
				return err
			}
		}
	}
	return refused
}

func parseLength(text []byte) int {
	n, _ := strconv.Atoi(string(text))
	return n
}
