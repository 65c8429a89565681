package netpoll

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/coord/step"
)

const (
	// readBytes is the size of a read that serves one socket.
	readBytes = 64 << 10
	// batchBytes limits the bytes read per iteration, to keep iterations short.
	batchBytes = 4 * readBytes
	// batchInputs is the number of inputs at which a batch takes no more sockets.
	batchInputs = 1024
	// maxGroup is the most sockets that one system call reads or writes.
	maxGroup = 128
)

// Batch collects the inputs for one step of the core.
type Batch struct {
	Inputs    []step.Input
	maxInputs int
	maxRead   atomic.Int64 // bytes; see Loop.LimitReads
	buf       [batchBytes]byte
	used      int
	plaintext []byte // data decrypted from TLS sockets
}

// isFull reports whether the batch would take no more sockets, if it had that many bytes and inputs.
func (t *Batch) isFull(bytes, inputs int) bool {
	return bytes+readBytes > batchBytes || inputs >= t.maxInputs
}

// reserve returns n unused bytes of the buffer.
func (t *Batch) reserve(n int) []byte {
	t.used += n
	return t.buf[t.used-n : t.used : t.used]
}

func (t *Batch) reset() {
	if cap(t.Inputs) > 16*batchInputs { // a single handler added that many
		t.Inputs = nil
	}
	clear(t.Inputs) // drop references to other buffers
	if cap(t.plaintext) > 2*batchBytes {
		t.plaintext = nil
	}
	t.Inputs, t.used, t.plaintext = t.Inputs[:0], 0, t.plaintext[:0]
}

// fillBatch gives the queued sockets their turns. Those that do not fit go first in the next iteration.
func (l *Loop) fillBatch(t *Batch) {
	l.priorityQueue = serveQueue(t, l.priorityQueue, l.servePriority)
	l.queue = serveQueue(t, l.queue, l.serveGroup)
}

// serveQueue calls serve for the start of the queue until the batch is full, and returns the rest of the queue.
func serveQueue(t *Batch, queue []*Socket, serve func(*Batch, []*Socket) (served int)) []*Socket {
	n := 0
	for n < len(queue) && !t.isFull(t.used, len(t.Inputs)) {
		n += serve(t, queue[n:])
	}
	return slices.Delete(queue, 0, n)
}

func (l *Loop) servePriority(t *Batch, queue []*Socket) (served int) {
	l.giveTurn(t, queue[0], Input{})
	return 1
}

// serveGroup reads the first sockets of the queue with one system call, and gives each of them its turn, even
// if the batch fills up meanwhile. So no byte that was read stays in the loop.
func (l *Loop) serveGroup(t *Batch, queue []*Socket) (served int) {
	group := queue[:t.countFitting(queue)]
	if len(group) < 2 {
		l.giveTurn(t, queue[0], t.toInput(queue[0], t.readAlone(queue[0])))
		return 1
	}
	var space [maxGroup]rawRead
	reads := space[:len(group)]
	for i, s := range group {
		reads[i].bytes = t.reserve(t.predictBytes(s))
	}
	l.readTogether(group, reads)
	for i, s := range group {
		l.giveTurn(t, s, t.toInput(s, reads[i]))
	}
	return len(group)
}

// countFitting returns how many sockets of the queue would fill the batch, if each sent as much as last time.
func (t *Batch) countFitting(queue []*Socket) int {
	bytes, inputs := t.used, len(t.Inputs)
	for i, s := range queue {
		bytes += t.predictBytes(s)
		if i == maxGroup || t.isFull(bytes, inputs) {
			return i
		}
		inputs += s.lastInputs
	}
	return len(queue)
}

// predictBytes returns the space for the socket's read within a group. Any more data is read in its next turn.
func (t *Batch) predictBytes(s *Socket) int {
	if s.reported != readable {
		return 0
	}
	return t.limitRead(max(2*s.lastBytes, 256))
}

// LimitReads sets the most bytes that the loop reads from a socket in one turn, which a handler may have to keep. 0
// means no limit. Any goroutine may call it.
func (l *Loop) LimitReads(bytes int) { l.batch.maxRead.Store(int64(bytes)) }

func (t *Batch) limitRead(bytes int) int { return min(bytes, cmp.Or(int(t.maxRead.Load()), bytes)) }

// rawRead is the buffer for a read below TLS, and then its result.
type rawRead struct {
	bytes []byte
	err   error
}

func (t *Batch) readAlone(s *Socket) rawRead {
	if s.reported != readable {
		return rawRead{}
	}
	n, err := s.readRaw(t.buf[t.used : t.used+t.limitRead(readBytes)])
	return rawRead{t.reserve(n), err}
}

// toInput returns the input for the socket's turn.
func (t *Batch) toInput(s *Socket, read rawRead) Input {
	if s.reported != readable {
		return Input{HungUp: s.reported == hungUp}
	}
	s.lastBytes = len(read.bytes)
	b, err := t.decrypt(s, read.bytes, read.err)
	if err == ErrAgain {
		return Input{}
	}
	return Input{Bytes: b, Err: err}
}

func (l *Loop) giveTurn(t *Batch, s *Socket, in Input) {
	s.queued, s.reported = false, noEvent
	if s.handler == nil {
		return // it has ended while queued
	}
	before := len(t.Inputs)
	s.handler.Gather(t, in)
	s.lastInputs = len(t.Inputs) - before
	l.gathered = append(l.gathered, s)
}
