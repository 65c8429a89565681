package failover

import (
	"context"
	"math/bits"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/router"
)

const (
	// seeksAfter is for how long a server knocks before it counts as looking for a router. Until it has
	// its session with the one that leads, it knocks everywhere.
	seeksAfter = 500 * time.Millisecond
	// stillSeeks is how long it counts after that: servers knock every second.
	stillSeeks = 1500 * time.Millisecond
	// mostKnocks is how many strangers may be at the door at a time.
	mostKnocks = 64
)

// serverPort is the port for servers. While this router follows, it notes who knocks: if a leader has lost its
// servers and they are here, this router had better lead.
type serverPort struct {
	net.Listener
	secret []byte

	mu struct {
		sync.Mutex
		dials       map[placement.Server]knocks
		handshaking map[net.Conn]bool // who has knocked and is not known yet
		shut        bool
	}
}

// knocks are those of a server, without a long pause.
type knocks struct{ first, last time.Time }

func (d *serverPort) open(address string, secret []byte) (err error) {
	d.secret, d.mu.dials, d.mu.handshaking = secret, map[placement.Server]knocks{}, map[net.Conn]bool{}
	d.Listener, err = router.Listen(address)
	return err
}

// shut closes the port, and sends away who is there.
func (d *serverPort) shut() {
	d.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.shut = true
	for conn := range d.mu.handshaking {
		conn.Close()
	}
}

// greet notes which server it is.
func (d *serverPort) greet(conn net.Conn) {
	if !d.guest(conn) {
		conn.Close()
		return
	}
	server, err := router.RejectServer(conn, d.secret)
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.mu.handshaking, conn)
	if err == nil {
		now, k := time.Now(), d.mu.dials[server]
		if now.Sub(k.last) > stillSeeks {
			k.first = now
		}
		k.last = now
		d.mu.dials[server] = k
	}
}

func (d *serverPort) guest(conn net.Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.shut || len(d.mu.handshaking) == mostKnocks {
		return false
	}
	d.mu.handshaking[conn] = true
	return true
}

// seeking is the servers that look for a router here, one bit each.
func (d *serverPort) seeking(now time.Time) (set uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for server, k := range d.mu.dials {
		if now.Sub(k.last) < stillSeeks && k.last.Sub(k.first) > seeksAfter {
			set |= 1 << server
		}
	}
	return set
}

// admit gives a server to the core that leads, or has it knock.
func (r *Router) admit(conn net.Conn) {
	if l := r.current(); l == nil || !l.serves.Load() || !l.servers.hand(conn) {
		r.tasks.Go(func() { r.door.greet(conn) })
	}
}

// compare hands the lead over to a router that more servers look for than are here.
func (l *lead) compare(to int, seeking uint64) {
	settles := time.Duration(l.r.cfg.Router.Core.AwayMillis) * time.Millisecond // after a takeover servers come one by one
	if !l.serves.Load() || l.stay.Err() != nil || time.Since(l.since) < settles {
		return
	}
	ctx, cancel := context.WithTimeout(l.stay, time.Second)
	defer cancel()
	list, err := l.core.Servers(ctx)
	if err != nil {
		return
	}
	here := uint64(0)
	for _, s := range list {
		if s.State != status.Away {
			here |= 1 << s.Number
		}
	}
	if bits.OnesCount64(seeking&^here) <= bits.OnesCount64(here) {
		return
	}
	l.r.log.Warn("more servers reach another router than this one", zap.Int("router", to))
	l.yield(to)
}
