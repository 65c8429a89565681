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
	// seeksAfter is how long a server must keep dialing before it counts as seeking a leader here. Until it
	// has a session with the leader, a server dials all routers.
	seeksAfter = 500 * time.Millisecond
	// seekExpiry is how long a server still counts as seeking after its last dial. Servers dial every
	// second.
	seekExpiry = 1500 * time.Millisecond
	// maxHandshakes limits the number of unauthenticated connections.
	maxHandshakes = 64
)

// serverPort is the port for servers. While this router is a follower, it records which servers dial it: if
// they reach this router but not the leader, leadership should move here.
type serverPort struct {
	net.Listener
	secret []byte

	mu struct {
		sync.Mutex
		dials       map[placement.Server]dialStreak
		handshaking map[net.Conn]bool // unauthenticated connections
		shut        bool
	}
}

// dialStreak is a series of dials by one server, with no gap longer than seekExpiry.
type dialStreak struct{ first, last time.Time }

func (d *serverPort) open(address string, secret []byte) (err error) {
	d.secret, d.mu.dials, d.mu.handshaking = secret, map[placement.Server]dialStreak{}, map[net.Conn]bool{}
	d.Listener, err = router.Listen(address)
	return err
}

// shutDown closes the port and all unauthenticated connections.
func (d *serverPort) shutDown() {
	d.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.shut = true
	for conn := range d.mu.handshaking {
		conn.Close()
	}
}

// recordDial authenticates a server, rejects its connection, and records the dial.
func (d *serverPort) recordDial(conn net.Conn) {
	if !d.beginHandshake(conn) {
		conn.Close()
		return
	}
	server, err := router.RejectServer(conn, d.secret)
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.mu.handshaking, conn)
	if err == nil {
		now, k := time.Now(), d.mu.dials[server]
		if now.Sub(k.last) > seekExpiry {
			k.first = now
		}
		k.last = now
		d.mu.dials[server] = k
	}
}

func (d *serverPort) beginHandshake(conn net.Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.shut || len(d.mu.handshaking) == maxHandshakes {
		return false
	}
	d.mu.handshaking[conn] = true
	return true
}

// seekingServers returns the bit set of the servers that seek a leader at this router.
func (d *serverPort) seekingServers(now time.Time) (set uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for server, k := range d.mu.dials {
		if now.Sub(k.last) < seekExpiry && k.last.Sub(k.first) > seeksAfter {
			set |= 1 << server
		}
	}
	return set
}

// admitServer hands a server's connection to the core if this router is serving, and otherwise only records
// the dial.
func (r *Router) admitServer(conn net.Conn) {
	if l := r.currentLeadership(); l == nil || !l.serving.Load() || !l.servers.deliver(conn) {
		r.tasks.Go(func() { r.serverPort.recordDial(conn) })
	}
}

// transferIfBetterConnected transfers leadership to router to, if more servers seek a leader there, and are
// down here, than are connected here.
func (l *leadership) transferIfBetterConnected(to int, seeking uint64) {
	// after a failover the servers reconnect one by one
	settleTime := time.Duration(l.r.cfg.Router.Core.AwayMillis) * time.Millisecond
	if !l.serving.Load() || l.runCtx.Err() != nil || time.Since(l.servingSince) < settleTime {
		return
	}
	// Queries would pile up behind a long step, and each visits all hints of the transactions in flight.
	if l.core.PausedWithin(settleTime) || l.comparing.Swap(true) {
		return
	}
	defer l.comparing.Store(false)
	ctx, cancel := context.WithTimeout(l.runCtx, time.Second)
	defer cancel()
	list, err := l.core.Servers(ctx)
	if err != nil || l.core.PausedWithin(settleTime) { // they also reconnect after a very large commit
		return
	}
	connected := uint64(0)
	for _, s := range list {
		if s.State != status.Away {
			connected |= 1 << s.Number
		}
	}
	if bits.OnesCount64(seeking&^connected) <= bits.OnesCount64(connected) {
		return
	}
	l.r.log.Warn("more servers can reach another router than this one: transferring leadership", zap.Int("router", to))
	l.requestTransfer(to)
}
