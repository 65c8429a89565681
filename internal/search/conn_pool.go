package search

import (
	"context"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

const (
	// storeTimeout is far above the store's own deadlines, so that its errors arrive first.
	storeTimeout = 30 * time.Second
	// idleConnTime is how long unused connections are kept. Each costs memory, also in the router.
	idleConnTime = 5 * time.Second
)

// connPool lends a limited number of connections to the store.
type connPool struct {
	dial  func() (*respclient.Conn, error)
	slots chan struct{} // has an element for each connection that is lent
	mu    struct {
		sync.Mutex
		idle   []*respclient.Conn
		expiry *time.Timer // closes the idle connections
	}
}

func newConnPool(ctx context.Context, e respclient.Endpoint, size int) *connPool {
	options := respclient.Options{
		Name:           "the store",
		ConnectTimeout: storeTimeout,
		ReplyTimeout:   func() time.Duration { return storeTimeout },
		AnySlot:        true,
		Quiet:          true,
	}
	p := &connPool{slots: make(chan struct{}, size)}
	p.dial = func() (*respclient.Conn, error) { return respclient.Dial(ctx, e, options) }
	p.mu.expiry = time.AfterFunc(idleConnTime, p.closeIdle)
	return p
}

// use runs a function with a connection, which is closed if ctx ends meanwhile.
func (p *connPool) use(ctx context.Context, run func(*respclient.Conn) error) error {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-p.slots }()
	conn, err := p.take()
	if err != nil {
		return err
	}
	keepOpen := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err = run(conn)
	open := keepOpen()
	if open && conn.Err() == nil {
		p.put(conn)
	} else {
		_ = conn.Close()
	}
	return err
}

// take returns an idle connection that has not failed, or a new one.
func (p *connPool) take() (*respclient.Conn, error) {
	for conn := p.popIdle(); conn != nil; conn = p.popIdle() {
		if conn.Err() == nil {
			return conn, nil
		}
		_ = conn.Close()
	}
	return p.dial()
}

func (p *connPool) popIdle() *respclient.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := len(p.mu.idle) - 1
	if last < 0 {
		return nil
	}
	conn := p.mu.idle[last]
	p.mu.idle[last] = nil
	p.mu.idle = p.mu.idle[:last]
	return conn
}

func (p *connPool) put(conn *respclient.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.idle = append(p.mu.idle, conn)
	p.mu.expiry.Reset(idleConnTime)
}

func (p *connPool) closeIdle() {
	for conn := p.popIdle(); conn != nil; conn = p.popIdle() {
		_ = conn.Close()
	}
}
