//go:build linux && !portable

package netpoll

import (
	"cmp"
	"crypto/tls"
	"slices"

	"golang.org/x/sys/unix"
)

// tlsState is the part of TLS in a socket. A goroutine for each connection would cost several switches for each
// message.
type tlsState struct {
	tls     *tls.Conn
	carrier *TLSTransport
	more    bool // something may be there to read that the kernel does not tell of; of the loop's goroutine
	sealed  int  // bytes that were enciphered, and not yet told to be written; of who writes
}

const (
	// recordBytes is the most that a record of TLS brings.
	recordBytes = 16 << 10
	// sealedMost is how much is enciphered at a time.
	sealedMost = 256 << 10
	// sealedKept is the largest buffer of enciphered bytes that is kept for reuse.
	sealedKept = 32 << 10
)

func newSecret(t *tls.Conn, receive func([]byte) (int, error)) *tlsState {
	s := &tlsState{tls: t, carrier: t.NetConn().(*TLSTransport), more: true}
	s.carrier.receive = receive
	return s
}

// open gives what was said in the bytes that were read.
func (t *Batch) open(socket *Socket, b []byte, err error) ([]byte, error) {
	s := socket.tls
	if s == nil {
		return b, err
	}
	s.carrier.arrived, s.carrier.end = b, cmp.Or(err, ErrAgain)
	from, full := len(t.clear), true
	for full {
		var n int
		t.clear = slices.Grow(t.clear, recordBytes)
		room := t.clear[len(t.clear):cap(t.clear)]
		n, err = s.fill(room)
		t.clear = t.clear[:len(t.clear)+n]
		full = n == len(room)
	}
	return t.clear[from:len(t.clear):len(t.clear)], err
}

// read is Socket.Read.
func (s *tlsState) read(b []byte) (int, error) {
	s.carrier.end = nil
	return s.fill(b)
}

// fill reads until b is full or nothing is left.
func (s *tlsState) fill(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var one int
		one, err = s.tls.Read(b[n:])
		n += one
	}
	s.more = n > 0 && err != ErrAgain
	if n > 0 {
		err = nil // it comes next
	}
	return n, err
}

// seal gives what the system is to write for b.
func (s *tlsState) seal(b []byte) []byte {
	if s.sealed == 0 && len(b) > 0 {
		s.sealed, _ = s.tls.Write(b[:min(len(b), sealedMost)])
	}
	c := s.carrier
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.lent = true
	return c.mu.leaving[c.mu.left:]
}

// took tells how many bytes of b count as written, if the system took n of what was sealed: none before it
// took everything. Until then the same b must be written again.
func (s *tlsState) took(b []byte, n int) int {
	if !s.carrier.took(n) {
		return 0
	}
	n = min(s.sealed, len(b))
	s.sealed -= n
	return n
}

// took reports whether nothing is left to be written.
func (c *TLSTransport) took(n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.lent = false
	if c.mu.left += n; c.mu.left < len(c.mu.leaving) {
		return false
	}
	if c.mu.leaving, c.mu.left = c.mu.leaving[:0], 0; cap(c.mu.leaving) > sealedKept {
		c.mu.leaving = nil
	}
	return true
}

// farewell tells the other end that nothing more comes, unless something is being written.
func (s *Socket) farewell() {
	c := s.tls.carrier
	c.mu.Lock()
	busy := c.mu.lent || len(c.mu.leaving) > 0
	c.mu.Unlock()
	if busy {
		return
	}
	_ = s.tls.tls.CloseWrite()
	c.mu.Lock()
	_, _ = s.attempt(unix.SYS_WRITE, c.mu.leaving)
	c.mu.Unlock()
}
