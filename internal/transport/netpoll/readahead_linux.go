//go:build linux && !portable

package netpoll

import "io"

// readAhead reads the first queued sockets with one system call. It takes as many as would fill the batch
// if each sent as much as last time. If a socket has more data, the rest is read in the next iteration.
func (l *Loop) readAhead(t *Batch) {
	if len(l.queue) < 2 {
		return
	}
	a := acquireAIO()
	defer a.release()
	inputs := len(t.Inputs)
	for i, s := range l.queue {
		space := max(2*s.size, 256)
		if t.used+space+readBytes > batchBytes || inputs >= batchInputs || i == maxAIOBatch || !s.readable || !s.ref() {
			break // skip all later sockets too: the batch could fill up before them
		}
		inputs += s.inputs
		s.prefetched = t.buf[t.used : t.used+space : t.used+space]
		t.used += space
		a.add(aioRead, s.fd, s.prefetched)
	}
	for i, result := range a.run() {
		s := l.queue[i]
		s.unref()
		n, err := decodeResult(result)
		if result == 0 {
			err = io.EOF
		}
		s.prefetched, s.prefetchErr = s.prefetched[:n:n], err
	}
}
