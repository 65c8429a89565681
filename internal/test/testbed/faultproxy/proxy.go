package faultproxy

import (
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

const dialTimeout = 2 * time.Second

// Proxy listens on a fixed port and forwards each new connection to the current upstream.
type Proxy struct {
	listener net.Listener
	up, down *direction
	running  sync.WaitGroup

	mu struct {
		sync.Mutex
		upstream string // empty: connections are refused
		refuse   bool
		closed   bool
		pairs    map[*pair]struct{}
		made     int
		ended    int
	}
}

// pair is an accepted connection (near) and its upstream connection (far).
type pair struct {
	near, far net.Conn
	once      sync.Once
	over      chan struct{}
	freeze    sync.Once
	frozen    chan struct{} // once closed, the pair forwards nothing and stays open
}

// New returns a proxy on a loopback port, without an upstream.
func New() (*Proxy, error) { return Listen("127.0.0.1:0") }

// Listen is like New, but listens on the given address.
func Listen(address string) (*Proxy, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: l, up: newDirection(), down: newDirection()}
	p.mu.pairs = map[*pair]struct{}{}
	p.running.Go(p.accept)
	return p, nil
}

// Addr returns the listening address.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Upstream sets the destination of new connections. If it is empty, they are reset.
func (p *Proxy) Upstream(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.upstream = address
}

// Up sets the rules for traffic to the upstream.
func (p *Proxy) Up(r Rules) { p.up.set(r) }

// Down sets the rules for traffic from the upstream.
func (p *Proxy) Down(r Rules) { p.down.set(r) }

// Both sets the rules of both directions.
func (p *Proxy) Both(r Rules) {
	p.Up(r)
	p.Down(r)
}

// refuse sets whether new connections are reset.
func (p *Proxy) refuse(refuse bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.refuse = refuse
}

// Heal clears all rules. Existing connections stay open.
func (p *Proxy) Heal() {
	p.refuse(false)
	p.Both(Rules{})
}

// Cut resets all connections.
func (p *Proxy) Cut() {
	for _, c := range p.list() {
		c.reset()
	}
}

// Freeze makes the existing connections half-open: neither side receives anything more, not even a close.
// New connections work normally. Cut ends the frozen ones.
func (p *Proxy) Freeze() {
	for _, c := range p.list() {
		c.freeze.Do(func() { close(c.frozen) })
	}
}

// Connections returns how many connections were established, and how many of those have ended.
func (p *Proxy) Connections() (made, ended int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.made, p.mu.ended
}

// Close stops the proxy and resets its connections.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.mu.closed = true
	p.mu.Unlock()
	_ = p.listener.Close()
	p.Cut()
	p.running.Wait()
}

func (p *Proxy) list() []*pair {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.mu.pairs))
}

func (p *Proxy) accept() {
	for {
		near, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		p.running.Go(func() { p.forward(near) })
	}
}

// forward proxies one connection until it ends.
func (p *Proxy) forward(near net.Conn) {
	c := p.dialUpstream(near)
	if c == nil {
		abortConn(near)
		return
	}
	up := &pump{d: p.up, from: c.near, to: c.far, over: c.over, frozen: c.frozen, reset: c.reset, queue: make(chan chunk, maxQueued)}
	down := &pump{d: p.down, from: c.far, to: c.near, over: c.over, frozen: c.frozen, reset: c.reset, queue: make(chan chunk, maxQueued)}
	var both sync.WaitGroup
	both.Add(2)
	go func() { defer both.Done(); up.run() }()
	go func() { defer both.Done(); down.run() }()
	both.Wait()
	c.close()
	p.mu.Lock()
	delete(p.mu.pairs, c)
	p.mu.ended++
	p.mu.Unlock()
}

func (p *Proxy) dialUpstream(near net.Conn) *pair {
	p.mu.Lock()
	upstream, refuse := p.mu.upstream, p.mu.refuse || p.mu.closed
	p.mu.Unlock()
	if refuse || upstream == "" {
		return nil
	}
	far, err := net.DialTimeout("tcp", upstream, dialTimeout)
	if err != nil {
		return nil
	}
	c := &pair{near: near, far: far, over: make(chan struct{}), frozen: make(chan struct{})}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		abortConn(far)
		return nil
	}
	p.mu.pairs[c] = struct{}{}
	p.mu.made++
	return c
}

// close closes both sides gracefully, so the kernel still delivers pending data.
func (c *pair) close() {
	c.once.Do(func() {
		close(c.over)
		_ = c.near.Close()
		_ = c.far.Close()
	})
}

// reset aborts the connection on both sides.
func (c *pair) reset() {
	c.once.Do(func() {
		close(c.over)
		abortConn(c.near)
		abortConn(c.far)
	})
}

// abortConn closes with a TCP reset, which discards unread data.
func abortConn(conn net.Conn) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = conn.Close()
}
