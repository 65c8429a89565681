//go:build linux && !portable

package netpoll

import "net"

// WriteBatch writes to many sockets with one system call. The zero value is empty and ready.
//
// A call for each costs more than the calls. The first peer that is written to may be woken on this
// processor, and take it over at once. So the others would wait, and each peer after the other would
// be told, and answer, while other processors have nothing to do.
type WriteBatch struct{ writes []burstWrite }

type burstWrite struct {
	socket *Socket
	bytes  []byte
	then   Writer
}

// Add has b written by the next Write. Nobody may change it before then.
func (u *WriteBatch) Add(s *Socket, b []byte, then Writer) {
	u.writes = append(u.writes, burstWrite{s, b, then})
}

// Write writes what was added, in that order. It does not wait for a socket that is full.
func (u *WriteBatch) Write() {
	for rest := u.writes; len(rest) > 0; {
		n := min(len(rest), aioMost)
		if n == 1 {
			rest[0].then.Wrote(rest[0].socket.TryWrite(rest[0].bytes))
		} else {
			together(rest[:n])
		}
		rest = rest[n:]
	}
	clear(u.writes)
	u.writes = u.writes[:0]
}

// together makes all writes with one system call.
func together(writes []burstWrite) {
	a := takeAIO()
	defer a.done()
	open := writes[:0]
	for _, w := range writes {
		if !w.socket.use() {
			w.then.Wrote(0, net.ErrClosed)
			continue
		}
		a.add(aioWrite, w.socket.fd, w.socket.seal(w.bytes))
		open = append(open, w)
	}
	for i, result := range a.run() {
		w := &open[i]
		w.socket.unuse()
		n, err := outcome(result)
		if err == ErrAgain {
			err = nil
		}
		w.then.Wrote(w.socket.took(w.bytes, n), err)
	}
}
