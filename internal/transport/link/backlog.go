package link

import (
	"bytes"
	"errors"
	"runtime"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/transport/spool"
)

// ErrSpool is the error of an outbox that can't read its output back from the spool.
var ErrSpool = errors.New("the spool can't be read")

// backlog holds the output of the writer goroutine, so that the spool can take it while that goroutine is blocked.
type backlog struct {
	queue      *spool.Queue // nil unless EnableSpool was called
	awaitsPeer atomic.Bool
	awaitsDisk atomic.Bool
	unbegun    atomic.Int64 // bytes in the queue that are in no write
	begun      int          // the others, which TLS may send before it reports them; only the writer accesses it
}

// EnableSpool makes the output that the socket does not take at once wait in q, which the outbox then owns. Call it
// before the first Append. It can't be combined with large frames.
func (o *Outbox) EnableSpool(q *spool.Queue) { o.backlog.queue = q }

// Backlog returns the usage of the queue from EnableSpool. Its bytes are a part of Pending.
func (o *Outbox) Backlog() spool.Usage { return o.backlog.queue.Usage() }

// AwaitsPeer reports whether the backlog waits for the peer to read.
func (o *Outbox) AwaitsPeer() bool { return o.backlog.awaitsPeer.Load() }

// AwaitsDisk reports whether the backlog waits for a read of the spool.
func (o *Outbox) AwaitsDisk() bool { return o.backlog.awaitsDisk.Load() }

// writeBacklog continues a write that the socket has refused. It also writes what is flushed in the meantime.
func (o *Outbox) writeBacklog(buf []byte, from int) error {
	o.mu.Lock()
	o.mu.backlogged = true
	o.extendBacklogLocked(buf, from)
	o.mu.Unlock()
	for o.continueBacklog() {
		err := o.writeBacklogHead()
		if err != nil {
			return err
		}
	}
	return nil
}

// extendBacklogLocked moves buf[from:] and the shared buffers to the queue.
func (o *Outbox) extendBacklogLocked(buf []byte, from int) {
	q := o.backlog.queue
	o.backlog.unbegun.Add(int64(len(buf) - from))
	for _, s := range o.shares {
		q.Append(buf[from:s.at])
		from = s.at
		o.sharedBytes.Add(-int64(len(s.b)))
		o.backlog.unbegun.Add(int64(len(s.b)))
		q.AppendShared(s.b, s.done)
	}
	o.shares = nil
	q.Append(buf[from:])
	o.recycleLocked(buf)
}

// continueBacklog reports whether the backlog has output, and otherwise ends it.
func (o *Outbox) continueBacklog() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.mu.closed && o.readyLocked() {
		o.extendBacklogLocked(o.swapLocked(), 0)
	}
	o.mu.backlogged = o.backlog.queue.Len() > 0
	return o.mu.backlogged
}

// writeBacklogHead writes the first bytes of the backlog. If it blocks, it holds only a copy of a few.
func (o *Outbox) writeBacklogHead() error {
	refused, err := o.tryBacklogHead()
	if refused == nil {
		return err
	}
	o.backlog.awaitsPeer.Store(true)
	defer o.backlog.awaitsPeer.Store(false)
	_, err = o.sendFromBacklog(refused, o.conn.Write)
	return err
}

// tryBacklogHead writes without waiting for the peer. It returns a copy of the first bytes that the socket has refused.
func (o *Outbox) tryBacklogHead() (refused []byte, err error) {
	b := o.backlog.queue.Peek()
	if b == nil {
		o.backlog.awaitsDisk.Store(true)
		buffer := o.backlog.queue.BorrowBuffer()
		defer o.backlog.queue.ReturnBuffer(buffer)
		b, err = o.backlog.queue.Load(buffer)
		o.backlog.awaitsDisk.Store(false)
		if err != nil {
			return nil, errors.Join(ErrSpool, err)
		}
	}
	for o.direct != nil {
		n, err := o.sendFromBacklog(b[:min(len(b), tryChunk)], o.direct.TryWrite)
		if err != nil || n == len(b) {
			return nil, err
		}
		if n == 0 {
			break
		}
		b = b[n:]
		runtime.Gosched() // as in write
	}
	return bytes.Clone(b[:min(len(b), drainChunk)]), nil
}

// sendFromBacklog passes b, which starts the backlog, to one of the connection's methods.
func (o *Outbox) sendFromBacklog(b []byte, write func([]byte) (int, error)) (int, error) {
	fresh := max(0, len(b)-o.backlog.begun)
	o.backlog.unbegun.Add(-int64(fresh))
	n, err := write(b)
	o.backlog.begun += fresh - n
	o.recordWritten(n)
	o.backlog.queue.Discard(n)
	return n, err
}
