//go:build linux && !portable

package netpoll

import "io"

// readAhead reads the first sockets of the queue with one system call: as many as will fill the turn
// if each has sent as much as the last time. Of one that has sent more, the rest is read in the next.
func (l *Loop) readAhead(t *Batch) {
	if len(l.queue) < 2 {
		return
	}
	a := takeAIO()
	defer a.done()
	inputs := len(t.Inputs)
	for i, s := range l.queue {
		room := max(2*s.size, 256)
		if t.used+room+readBytes > turnBytes || inputs >= turnInputs || i == aioMost || !s.told || !s.use() {
			break // nobody behind it may be read: the turn could be full before
		}
		inputs += s.inputs
		s.ahead = t.buf[t.used : t.used+room : t.used+room]
		t.used += room
		a.add(aioRead, s.fd, s.ahead)
	}
	for i, result := range a.run() {
		s := l.queue[i]
		s.unuse()
		n, err := outcome(result)
		if result == 0 {
			err = io.EOF
		}
		s.ahead, s.behind = s.ahead[:n:n], err
	}
}
