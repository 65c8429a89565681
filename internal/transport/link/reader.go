package link

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/sys/heaproom"
)

const (
	// readSize is the initial and minimum size of the read buffer, in bytes.
	readSize = 64 << 10
	// maxBatchSize is the size up to which the buffer grows because reads fill it. So large values that arrive
	// together share their system calls, and on a server their sync.
	maxBatchSize = 512 << 10
	// handshakeLimit is the largest frame from a peer without a session, in bytes. It fits the peer's
	// identity and a flush table of placement.MaxDatabases entries.
	handshakeLimit = 32 << 10
	// shrinkAfter is how many consecutive reads may use under a quarter of a grown buffer before it is
	// halved.
	shrinkAfter = 16
	// idleSlices is the number of waits that make up the idle timeout. A pause of this process uses up only one,
	// however long it is, and so does not count as the peer's silence.
	idleSlices = 5
)

// Reader splits a connection's bytes into frames, and returns them in batches. It is for use by one
// goroutine.
//
// Memory use follows the bytes received, not the length that a frame announces: the buffer doubles only
// when it is full. A frame that arrives in chunks gets its own allocation.
type Reader struct {
	conn        net.Conn
	idleTimeout time.Duration
	limit       int
	frames      wire.Splitter
	buf         []byte
	from        int // start of the bytes not yet returned
	to          int
	unused      int
	batch       [][]byte
	chunks      atomic.Int64
	interrupted atomic.Bool // Interrupt was called

	// Only for a Local.
	inline    InlineHandler
	task      TaskHandler
	declined  [][]byte // the frames that inline has left for Next
	inlineErr error
}

// errInterrupted is returned by Next after Interrupt.
var errInterrupted = errors.New("reading was interrupted")

// NewReader returns a Reader that starts at conn's first frame. Until Admit is called, a frame longer than
// handshakeLimit is an error.
func NewReader(conn net.Conn) *Reader {
	return &Reader{conn: conn, limit: handshakeLimit, frames: wire.Splitter{Heap: heaproom.Make}, buf: make([]byte, readSize)}
}

// Admit raises the frame size limit to wire.MaxFrame. Call it once the peer has a session.
func (r *Reader) Admit() { r.limit = wire.MaxFrame }

// SetIdleTimeout makes Next fail with a timeout if no bytes arrive for d while this process runs. 0 disables the
// timeout.
func (r *Reader) SetIdleTimeout(d time.Duration) {
	r.idleTimeout = d
	if d == 0 {
		_ = r.conn.SetReadDeadline(time.Time{})
	}
}

// Interrupt makes Next fail with errInterrupted, now or later, instead of reading from the
// connection. The connection stays open. Any goroutine may call it.
func (r *Reader) Interrupt() {
	r.interrupted.Store(true)
	_ = r.conn.SetReadDeadline(time.Unix(1, 0)) // wakes a blocked read
}

// Next waits for at least one complete frame, and returns all that have arrived. It verifies their lengths,
// checksums and sequence numbers. The frames are valid until the next call, except that reassembled large
// frames stay valid.
//
// After an error the link must be closed, and Next must not be called again. io.EOF means that the peer
// closed it.
func (r *Reader) Next() ([][]byte, error) {
	if l, ok := r.conn.(*Local); ok {
		return r.nextLocal(l)
	}
	return r.receive()
}

// receive reads until it has a complete frame, or the connection returns an error.
func (r *Reader) receive() ([][]byte, error) {
	for {
		if err := r.split(); len(r.batch) > 0 {
			return r.batch, nil // the next call returns any error
		} else if err != nil {
			return nil, err
		}
		if err := r.fill(); err != nil {
			return nil, err
		}
	}
}

// Chunks returns the number of chunks received. Any goroutine may call it.
func (r *Reader) Chunks() int64 { return r.chunks.Load() }

// split collects the buffer's complete frames in r.batch.
func (r *Reader) split() error {
	clear(r.batch) // a large frame would stay until a batch is as long again
	r.batch = r.batch[:0]
	for {
		frame, n, err := r.frames.Next(r.buf[r.from:r.to])
		if err != nil || n == 0 {
			return err
		}
		if n > r.limit {
			return r.tooLong()
		}
		r.from += n
		if wire.Chunked(r.buf[r.from-n:]) {
			r.chunks.Add(1)
		}
		if len(frame) > 0 {
			r.batch = append(r.batch, frame)
		}
	}
}

// fill makes space in the buffer and reads once.
func (r *Reader) fill() error {
	if r.to-r.from >= r.limit {
		return r.tooLong()
	}
	r.compactBuffer()
	err := r.read()
	for slice := 1; slice < idleSlices && errors.Is(err, os.ErrDeadlineExceeded); slice++ {
		err = r.read()
	}
	return err
}

// read reads once, and waits for at most one slice of the idle timeout.
func (r *Reader) read() error {
	if r.idleTimeout > 0 {
		if err := r.conn.SetReadDeadline(time.Now().Add(r.idleTimeout / idleSlices)); err != nil {
			return err
		}
	}
	if r.interrupted.Load() { // check after setting the deadline, which may have overwritten Interrupt's
		return errInterrupted
	}
	n, err := r.conn.Read(r.buf[r.to:])
	r.to += n
	if n > 0 {
		return nil // the next read returns any error again
	}
	if r.interrupted.Load() {
		return errInterrupted
	}
	if err == io.EOF && r.to > r.from {
		return io.ErrUnexpectedEOF
	}
	return err
}

// compactBuffer moves the partial frame to the front of the buffer, which it grows or shrinks as needed.
func (r *Reader) compactBuffer() {
	rest := r.buf[r.from:r.to]
	buf := r.buf
	switch {
	case len(rest) == len(r.buf), r.to == len(r.buf) && r.to < maxBatchSize:
		buf = make([]byte, min(2*len(r.buf), r.limit+readSize))
	case len(r.buf) > readSize && r.to < len(r.buf)/4:
		if r.unused++; r.unused == shrinkAfter {
			buf = make([]byte, max(len(r.buf)/2, readSize))
		}
	default:
		r.unused = 0
	}
	if len(buf) != len(r.buf) {
		r.unused = 0
	}
	copy(buf, rest)
	r.buf, r.from, r.to = buf, 0, len(rest)
}

func (r *Reader) tooLong() error {
	return fmt.Errorf("frame is longer than %d bytes", r.limit)
}
