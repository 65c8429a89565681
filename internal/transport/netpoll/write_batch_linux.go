//go:build linux && !portable

package netpoll

import (
	"net"
	"slices"
)

// WriteBatch writes to many sockets with one system call. The zero value is ready to use.
//
// Separate calls cost more than their own overhead. The first peer written to may be woken on this CPU and
// preempt the writer. The peers would then be served one after another, while other CPUs are idle.
type WriteBatch struct {
	writes    []batchedWrite
	transfers []Transfer // scratch of submit
}

type batchedWrite struct {
	socket *Socket
	bytes  []byte
	then   Writer
}

// Add queues a write of b for the next Write. b must not be modified before then is called.
func (u *WriteBatch) Add(s *Socket, b []byte, then Writer) {
	u.writes = append(u.writes, batchedWrite{s, b, then})
}

// Len returns the number of queued writes.
func (u *WriteBatch) Len() int { return len(u.writes) }

// Write performs the queued writes in order. It does not block on a full socket.
func (u *WriteBatch) Write() {
	for group := range slices.Chunk(u.writes, maxGroup) {
		u.submit(group)
	}
	clear(u.writes)
	u.writes = u.writes[:0]
}

// submit performs all writes with one system call. It modifies the list.
func (u *WriteBatch) submit(writes []batchedWrite) {
	kernel := writes[0].socket.loop.kernel
	open, transfers := writes[:0], u.transfers
	for _, w := range writes {
		if !w.socket.ref() {
			w.then.OnWritten(0, net.ErrClosed)
			continue
		}
		open = append(open, w)
		transfers = append(transfers, Transfer{FD: w.socket.fd, Buffer: w.socket.encrypt(w.bytes)})
	}
	kernel.TransferAll(Send, transfers)
	for i, w := range open {
		w.socket.unref()
		w.then.OnWritten(w.socket.finishWrite(w.bytes, transfers[i].N, transfers[i].Err))
	}
	clear(transfers)
	u.transfers = transfers[:0]
}
