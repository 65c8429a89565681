//go:build linux && !portable

package netpoll

import "net"

// WriteBatch writes to many sockets with one system call. The zero value is ready to use.
//
// Separate calls cost more than their own overhead. The first peer written to may be woken on this CPU and
// preempt the writer. The peers would then be served one after another, while other CPUs are idle.
type WriteBatch struct {
	writes    []batchedWrite
	handovers []batchedWrite // see Loop.TakeOverWrites
}

// Add queues a write of b for the next Write. b must not be modified before then is called.
func (u *WriteBatch) Add(s *Socket, b []byte, then Writer) {
	w := batchedWrite{s, b, then}
	if s.handsOver() {
		u.handovers = append(u.handovers, w)
	} else {
		u.writes = append(u.writes, w)
	}
}

// Write performs the queued writes in order, and then hands over those that their loops take. It does not
// block on a full socket.
func (u *WriteBatch) Write() {
	performWrites(u.writes)
	handOver(u.handovers)
	clear(u.writes)
	clear(u.handovers)
	u.writes, u.handovers = u.writes[:0], u.handovers[:0]
}

// performWrites makes the writes in order. It may modify the list.
func performWrites(writes []batchedWrite) {
	for rest := writes; len(rest) > 0; {
		n := min(len(rest), maxAIOBatch)
		if n == 1 {
			rest[0].then.OnWritten(rest[0].socket.TryWrite(rest[0].bytes))
		} else {
			submitWrites(rest[:n])
		}
		rest = rest[n:]
	}
}

// submitWrites performs all writes with one system call.
func submitWrites(writes []batchedWrite) {
	a := acquireAIO()
	defer a.release()
	open := writes[:0]
	for _, w := range writes {
		if !w.socket.ref() {
			w.then.OnWritten(0, net.ErrClosed)
			continue
		}
		a.add(aioWrite, w.socket.fd, w.socket.encrypt(w.bytes))
		open = append(open, w)
	}
	for i, result := range a.run() {
		w := &open[i]
		w.socket.unref()
		n, err := decodeResult(result)
		w.then.OnWritten(w.socket.finishWrite(w.bytes, n, err))
	}
}
