package router

import (
	"errors"
	"net"
	"slices"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/transport/link"
)

// greet starts to find out who is there. Past the limit the oldest stranger goes: else anybody who
// says nothing could keep servers out.
func (r *Router) greet(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.stopped {
		conn.Close()
		return
	}
	if len(r.mu.handshaking) == maxLinks {
		r.mu.handshaking[0].Close()
		r.mu.handshaking = slices.Delete(r.mu.handshaking, 0, 1)
	}
	r.mu.handshaking = append(r.mu.handshaking, conn)
	r.running.Add(1)
	go r.meet(conn)
}

// meet makes a link of a connection whose other end knows the secret. The core hears of no other.
func (r *Router) meet(conn net.Conn) {
	defer r.running.Done()
	open, err := prove(conn, r.secret)
	r.mu.Lock()
	if i := slices.Index(r.mu.handshaking, conn); i >= 0 {
		r.mu.handshaking = slices.Delete(r.mu.handshaking, i, i+1)
	}
	r.mu.Unlock()
	if err != nil {
		r.turnAway(conn, err)
	} else if !r.admit(open) {
		open.Close()
	}
}

// prove finds out whether it is a server.
func prove(conn net.Conn, secret []byte) (net.Conn, error) {
	return link.Accept(conn, link.Router, secret, proofTimeout)
}

func (r *Router) turnAway(conn net.Conn, err error) {
	defer conn.Close()
	r.metrics.strangers.Inc()
	message := "somebody who is no server was at the port for servers"
	if errors.Is(err, link.ErrSecret) {
		message = "a server was turned away that does not know the secret: if it is yours, give it this router's --secret-file"
	}
	r.log.Warn(message, zap.Stringer("from", conn.RemoteAddr()), zap.NamedError("cause", err))
}

// closeStrangers ends what greet began. No new ones come.
func (r *Router) closeStrangers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, conn := range r.mu.handshaking {
		conn.Close()
	}
}
