package server

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/link"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testTimeout bounds every wait. Only a failing test reaches it.
const testTimeout = require.WaitLimit

// disk is an in-memory store whose syncs a test can block, fail and count.
type disk struct {
	*memstore.Store
	mu    sync.Mutex
	gate  chan struct{} // if not nil, each sync waits to receive from it
	syncs int
	err   error
	began chan struct{} // receives a value whenever a sync blocks on gate
}

func newDisk() *disk { return &disk{Store: memstore.New(), began: make(chan struct{}, 100)} }

func (d *disk) Sync() (replica.LSN, error) {
	d.mu.Lock()
	gate, err := d.gate, d.err
	d.syncs++
	d.mu.Unlock()
	if err != nil {
		return 0, err
	}
	covered := d.LSN()
	if gate != nil {
		d.began <- struct{}{}
		<-gate
	}
	return d.SyncTo(covered)
}

func (d *disk) blockSyncs() chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gate = make(chan struct{})
	return d.gate
}

func (d *disk) unblockSyncs() {
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.gate)
	d.gate = nil
}

func (d *disk) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

func (d *disk) syncCount() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncs
}

// router is a fake router that the test controls.
type router struct {
	t      testing.TB
	listen net.Listener
	secret []byte

	stopLimits stopLimits // of the servers that start runs
}

func newRouter(t testing.TB) *router {
	l := require.Listen(t)
	return &router{t: t, listen: l}
}

// start runs a server on store until the test ends.
func (r *router) start(store replica.Store) *Server {
	s := New(Config{Server: config.Server{Router: r.listen.Addr().String(), Number: 1}, MinRetryDelay: time.Millisecond, MaxRetryDelay: 2 * time.Millisecond, stopLimits: r.stopLimits})
	s.startWithStore(context.Background(), store)
	r.t.Cleanup(s.TurnOff)
	return s
}

// peer is one accepted connection.
type peer struct {
	t       testing.TB
	conn    net.Conn
	in      *link.Reader
	pending [][]byte
	seq     uint32
	chunks  uint32
	hello   *wire.Session
}

// accept accepts the next connection and reads its Hello.
func (r *router) accept() *peer {
	r.t.Helper()
	_ = r.listen.(*net.TCPListener).SetDeadline(time.Now().Add(testTimeout))
	conn := r.acceptAuthenticated()
	p := &peer{t: r.t, conn: conn, in: link.NewReader(conn)}
	p.in.SetIdleTimeout(testTimeout)
	p.in.Admit()
	f := p.next()
	if f.Type != wire.Hello {
		r.t.Fatalf("the first frame has type %d", f.Type)
	}
	p.hello = f.Session
	return p
}

// acceptAuthenticated returns the next connection that authenticates. It skips the closed connections that
// a server leaves behind when it finds another router.
func (r *router) acceptAuthenticated() net.Conn {
	r.t.Helper()
	for {
		conn, err := r.listen.Accept()
		require.NoError(r.t, err)
		r.t.Cleanup(func() { conn.Close() })
		if err = link.Authenticate(conn, link.Router, r.secret, testTimeout); err == nil {
			return conn
		}
		r.t.Log(err)
	}
}

// session accepts a connection and completes the handshake.
func (r *router) session() *peer { return r.sessionWith(wire.DurabilityAlways, 0) }

// sessionWith is like session, with the given durability and sync interval.
func (r *router) sessionWith(d wire.Durability, syncMillis uint32) *peer {
	r.t.Helper()
	p := r.accept()
	w := welcome()
	w.Durability, w.SyncMillis = d, syncMillis
	p.send(wire.Frame{Type: wire.Welcome, Session: w})
	if f := p.next(); f.Type != wire.Ready {
		r.t.Fatalf("a frame of type %d instead of ready", f.Type)
	}
	return p
}

var geometry = placement.New(3, 1, 16)

func welcome() *wire.Session {
	return &wire.Session{Protocol: wire.ProtocolVersion, Geometry: geometry, Cluster: kv.ID{1}, Journal: kv.ID{2},
		Epoch: 4, ApplySequence: 10, SilenceMillis: uint32(testTimeout.Milliseconds())}
}

func (p *peer) send(frames ...wire.Frame) {
	p.t.Helper()
	var b []byte
	for i := range frames {
		if value := frames[i].Value; len(value) > wire.LargeValue {
			frames[i].Value = nil
			c := wire.NewChunker(wire.AppendUnsealed(nil, &frames[i]), value)
			for c.Remaining() > 0 {
				p.chunks++
				b = c.AppendNext(b, p.chunks)
			}
			continue
		}
		p.seq++
		frames[i].Seq = p.seq
		b = wire.Append(b, &frames[i])
	}
	require.Success(p.t)(p.conn.Write(b))
}

// read returns the next frame, with a copy of its value.
func (p *peer) read() (f wire.Frame, err error) {
	if len(p.pending) == 0 {
		if p.pending, err = p.in.Next(); err != nil {
			return f, err
		}
	}
	frame := p.pending[0]
	p.pending = p.pending[1:]
	err = wire.Decode(frame, &f)
	require.NoError(p.t, err)
	f.Value = append([]byte(nil), f.Value...)
	return f, nil
}

func (p *peer) next() wire.Frame {
	p.t.Helper()
	f, err := p.read()
	require.NoError(p.t, err)
	return f
}

// expectResponse returns the next frame, which must have the given type and request ID.
func (p *peer) expectResponse(typ wire.Type, requestID uint64) wire.Frame {
	p.t.Helper()
	f := p.next()
	if f.Type != typ || f.RequestID != requestID {
		p.t.Fatalf("a frame of type %d with request ID %d, want %d with %d", f.Type, f.RequestID, typ, requestID)
	}
	return f
}

// readUntilClosed returns all frames up to the end of the connection.
func (p *peer) readUntilClosed() (before []wire.Frame) {
	p.t.Helper()
	for {
		f, err := p.read()
		if errors.Is(err, io.EOF) {
			return before
		}
		if err != nil {
			p.t.Fatalf("the connection ended with %v", err)
		}
		before = append(before, f)
	}
}

// ownedKeys are keys of database 0 that have a replica on server 1.
var ownedKeys = func() (keys [][]byte) {
	for i := byte('a'); len(keys) < 4; i++ {
		if geometry.Copy(kv.HashKey(0, []byte{i}).Partition(), 1) >= 0 {
			keys = append(keys, []byte{i})
		}
	}
	return keys
}()

func set(requestID uint64, key []byte, value string) wire.Frame {
	return wire.Frame{Type: wire.Apply, RequestID: requestID, Key: key, Value: []byte(value), Head: kv.Head{
		Version: kv.Version{Seq: requestID, Router: 1}, Kind: kv.Live, Length: uint32(len(value)),
		Checksum: kv.Checksum(kv.Live, 0, []byte(value)),
	}}
}

func noSync(f wire.Frame) wire.Frame {
	f.NoSync = true
	return f
}

func get(requestID uint64, key []byte) wire.Frame {
	return wire.Frame{Type: wire.Read, Code: wire.ReadFull, RequestID: requestID, Key: key}
}

// startOnDisk starts a router and a server with a new disk.
func startOnDisk(t *testing.T) (*router, *Server, *disk) {
	r, d := newRouter(t), newDisk()
	return r, r.start(d), d
}
