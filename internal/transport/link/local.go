package link

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/sys/heaproom"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

const (
	// localCapacity is how many unread bytes one direction of a Local holds.
	localCapacity = maxBatchSize
	// maxInlineBytes is the longest write that is handled inline. A longer one is worth the wake-up of
	// another CPU.
	maxInlineBytes = 32 << 10
)

// MinSyncForOverlap is the duration of a sync from which a committer in the router's process has another goroutine
// write the clients' replies, and starts its next sync at once. After a shorter sync, the wake-up costs more than the
// overlap saves.
const MinSyncForOverlap = time.Millisecond

// Local is one end of a link within a process. It carries the same bytes as a socket, from one Outbox to one
// Reader. It has no read deadline, because its peer can't vanish without closing it.
//
// While a Reader with an InlineHandler waits in Next, a short write runs that handler in the writer's
// goroutine. The handler may write in turn. That recursion is bounded: an Outbox that is writing only queues
// further frames, so each Outbox is on a stack at most once.
//
// The frames that the handler declines go to the Reader's TaskHandler, if an event loop has time to run it.
type Local struct{ in, out *pipe }

// InlineHandler handles the first n frames in the goroutine that wrote them, and so must not block. Next
// returns the remaining frames, or err. It never runs concurrently with itself or with the caller of Next.
type InlineHandler func(frames [][]byte) (n int, err error)

// TaskHandler handles frames in place of the caller of Next, as a task of an event loop. It may block.
// Next returns its error. It never runs concurrently with the InlineHandler or with the caller of Next.
type TaskHandler func(frames [][]byte) error

// pipe is one direction of a Local.
//
// Invariant: one goroutine at a time uses the Reader. Its own goroutine lends it by setting mu.idle, and gets
// it back through wake. A writer borrows it by clearing mu.idle, and may pass it on to a task.
type pipe struct {
	offerTask func(run func()) bool // see Local.OfferTasksTo

	wake chan struct{} // ends the reader's wait
	room chan struct{} // signaled when a blocked Write should try again
	mu   struct {
		sync.Mutex
		unread       bytes.Buffer
		idle         *Reader
		readerClosed bool
		writerClosed bool
		deadline     time.Time // for Write
	}
}

// NewLocal returns the two ends of a link.
func NewLocal() (a, b *Local) {
	forward, backward := newPipe(), newPipe()
	return &Local{in: backward, out: forward}, &Local{in: forward, out: backward}
}

func newPipe() *pipe { return &pipe{wake: make(chan struct{}, 1), room: make(chan struct{}, 1)} }

// Read returns the available data, or netpoll.ErrAgain. The data that the peer wrote before its Close
// precedes io.EOF.
func (l *Local) Read(b []byte) (int, error) {
	p := l.in
	p.mu.Lock()
	defer p.mu.Unlock()
	switch unread := p.mu.unread.Len(); {
	case p.mu.readerClosed:
		return 0, net.ErrClosed
	case unread == 0 && p.mu.writerClosed:
		return 0, io.EOF
	case unread == 0:
		return 0, netpoll.ErrAgain
	case unread == localCapacity:
		p.signalRoom()
	}
	n, err := p.mu.unread.Read(b)
	if capacity := p.mu.unread.Cap(); p.mu.unread.Len() == 0 && capacity > heaproom.LimitReuse(capacity) {
		p.mu.unread = bytes.Buffer{}
	}
	return n, err
}

// TryWrite implements tryWriter. After the peer's Close it drops the data: an error would make the Outbox
// close this end, before the peer's last frames are read.
func (l *Local) TryWrite(b []byte) (int, error) {
	p := l.out
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.writerClosed {
		return 0, net.ErrClosed
	}
	if p.mu.readerClosed {
		return len(b), nil
	}
	n := min(len(b), localCapacity-p.mu.unread.Len())
	p.mu.unread.Write(b[:n])
	r := p.mu.idle
	runsInline := r != nil && r.inline != nil && n <= maxInlineBytes
	if runsInline {
		p.mu.idle = nil
		p.mu.Unlock()
		r.handleInline()
		passedOn := p.passToTask(r)
		p.mu.Lock()
		if !passedOn {
			p.mu.idle = r
		}
	}
	p.wakeReaderLocked()
	return n, nil
}

// OfferTasksTo has the peer's TaskHandler run through offer, which is like netpoll.Loop.OfferTask. Call
// it before the first write.
func (l *Local) OfferTasksTo(offer func(run func()) bool) { l.out.offerTask = offer }

// passToTask reports whether a task will handle the frames that a borrowed Reader has declined, and then
// return the Reader.
func (p *pipe) passToTask(r *Reader) bool {
	if p.offerTask == nil || r.task == nil || len(r.declined) == 0 || r.inlineErr != nil {
		return false
	}
	return p.offerTask(func() {
		r.inlineErr, r.declined = r.task(r.declined), nil
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.idle = r
		p.wakeReaderLocked()
	})
}

// Write blocks until all of b is written, or until an error or the write deadline.
func (l *Local) Write(b []byte) (done int, err error) {
	for done < len(b) && err == nil {
		var n int
		n, err = l.TryWrite(b[done:])
		done += n
		if n == 0 && err == nil {
			err = l.out.awaitRoom()
		}
	}
	return done, err
}

func (p *pipe) awaitRoom() error {
	p.mu.Lock()
	deadline := p.mu.deadline
	p.mu.Unlock()
	var late <-chan time.Time
	if !deadline.IsZero() {
		late = time.After(time.Until(deadline))
	}
	select {
	case <-p.room:
		return nil
	case <-late:
		return os.ErrDeadlineExceeded
	}
}

func (p *pipe) signalRoom() {
	select {
	case p.room <- struct{}{}:
	default: // already signaled
	}
}

// awaitInput lends r to the writers, until its own goroutine has something to do.
func (p *pipe) awaitInput(r *Reader) {
	p.mu.Lock()
	p.mu.idle = r
	p.wakeReaderLocked()
	p.mu.Unlock()
	<-p.wake
}

// wakeReaderLocked returns an idle Reader to its own goroutine, if that has something to do.
func (p *pipe) wakeReaderLocked() {
	r := p.mu.idle
	if r == nil {
		return
	}
	ended := p.mu.readerClosed || p.mu.writerClosed || r.interrupted.Load()
	if ended || p.mu.unread.Len() > 0 || r.hasLeftovers() {
		p.mu.idle = nil
		p.wake <- struct{}{}
		netpoll.NoteWakeup()
	}
}

// update applies a change, and has a waiting reader and writer notice it.
func (p *pipe) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.wakeReaderLocked()
	p.signalRoom()
}

// Close closes this end. It does not wait for an inline call, but the Reader's Next does.
func (l *Local) Close() error {
	l.out.update(func() { l.out.mu.writerClosed = true })
	l.in.update(func() { l.in.mu.readerClosed, l.in.mu.unread = true, bytes.Buffer{} })
	return nil
}

// SetWriteDeadline implements net.Conn.
func (l *Local) SetWriteDeadline(t time.Time) error {
	l.out.update(func() { l.out.mu.deadline = t })
	return nil
}

// SetReadDeadline implements net.Conn. It only has a waiting Reader notice its Interrupt.
func (l *Local) SetReadDeadline(time.Time) error {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	l.in.wakeReaderLocked()
	return nil
}

// SetDeadline implements net.Conn.
func (l *Local) SetDeadline(t time.Time) error { return l.SetWriteDeadline(t) }

// LocalAddr implements net.Conn. Both ends have the loopback address.
func (l *Local) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// RemoteAddr implements net.Conn.
func (l *Local) RemoteAddr() net.Addr { return l.LocalAddr() }

// SetInlineHandler registers h, which only a Local calls. The caller of Next may call it.
func (r *Reader) SetInlineHandler(h InlineHandler) { r.inline = h }

// SetTaskHandler registers h beside an InlineHandler. The caller of Next may call it.
func (r *Reader) SetTaskHandler(h TaskHandler) { r.task = h }

// nextLocal is Next for a Local.
func (r *Reader) nextLocal(l *Local) ([][]byte, error) {
	for {
		frames, err := r.receive()
		if err != netpoll.ErrAgain {
			return frames, err
		}
		l.in.awaitInput(r)
		frames, r.declined = r.declined, nil
		if r.inlineErr != nil {
			return nil, r.inlineErr
		}
		if len(frames) > 0 {
			return frames, nil
		}
	}
}

// handleInline passes one batch to the InlineHandler.
func (r *Reader) handleInline() {
	frames, err := r.receive()
	if err == nil {
		var n int
		n, err = r.inline(frames)
		r.declined = frames[n:]
	}
	if err != netpoll.ErrAgain {
		r.inlineErr = err
	}
}

// hasLeftovers reports whether handleInline has left work for the caller of Next. Bytes that follow its batch
// may be a malformed frame.
func (r *Reader) hasLeftovers() bool {
	followsBatch := len(r.batch) > 0 && r.from < r.to
	return len(r.declined) > 0 || r.inlineErr != nil || followsBatch
}
