package router

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/command"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/link"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// fakeServer implements a minimal server that stores records in a map.
type fakeServer struct {
	conn    net.Conn
	number  placement.Server
	records map[string]fakeRecord
	seq     uint32
	expired atomic.Uint32 // expired keys to report in the next heartbeat reply
	ended   chan struct{}
}

type fakeRecord struct {
	head  kv.Head
	value []byte
}

// startServer connects a fake server to r, optionally with the records of an earlier one.
func startServer(t *testing.T, r *Router, number int, records ...map[string]fakeRecord) *fakeServer {
	t.Helper()
	conn := dial(t, r)
	s := &fakeServer{conn: conn, number: placement.Server(number), records: map[string]fakeRecord{}, ended: make(chan struct{})}
	if len(records) > 0 {
		s.records = records[0]
	}
	hello := wire.Frame{Type: wire.Hello}
	// Pose as a later release, which supports more protocol versions than this router.
	hello.Session = &wire.Session{Protocol: wire.OldestProtocol, Later: 9, Lanes: 1, Number: s.number, Store: kv.ID{1, byte(number)}}
	s.send(&hello)
	go s.run()
	t.Cleanup(s.stop)
	return s
}

func (s *fakeServer) stop() {
	s.conn.Close()
	<-s.ended
}

func (s *fakeServer) send(f *wire.Frame) {
	s.seq++
	f.Seq = s.seq
	s.conn.Write(wire.Append(nil, f)) // the next read reports any error
}

func (s *fakeServer) run() {
	defer close(s.ended)
	in := link.NewReader(s.conn)
	in.Admit()
	for {
		frames, err := in.Next()
		if err != nil {
			return
		}
		for _, b := range frames {
			var f wire.Frame
			if wire.Decode(b, &f) != nil {
				return
			}
			s.respond(&f)
		}
	}
}

func (s *fakeServer) respond(f *wire.Frame) {
	a := wire.Frame{RequestID: f.RequestID, DB: f.DB, Version: f.Version, Partition: f.Partition}
	switch f.Type {
	case wire.Welcome:
		a.Type, a.Session = wire.Ready, f.Session
	case wire.Heartbeat:
		a.Type, a.Count = wire.HeartbeatReply, s.expired.Swap(0)
	case wire.Apply:
		s.records[string(f.Key)] = fakeRecord{f.Head, append([]byte(nil), f.Value...)}
		a.Type, a.Code, a.Head, a.Sequence = wire.ApplyReply, wire.Applied, f.Head, 1
	case wire.Read:
		rec, ok := s.records[string(f.Key)]
		a.Type, a.Code, a.Head = wire.ReadReply, wire.StatusNone, rec.head
		if ok {
			a.Code = wire.StatusOK
		}
		if f.Code == wire.ReadFull {
			a.Value = rec.value
		}
	case wire.List:
		a.Type, a.Code = wire.ListReply, wire.StatusNone
	case wire.Flush, wire.Probe:
		a.Type = f.Type + 1
	default:
		return
	}
	s.send(&a)
}

// syncClient is a client connection that waits for one reply at a time.
type syncClient struct {
	r       *Router
	id      step.ConnID
	mu      sync.Mutex
	got     bool
	reply   step.Reply
	body    []byte
	flushed chan struct{}
}

func newSyncClient(r *Router) *syncClient {
	w := &syncClient{r: r, flushed: make(chan struct{}, 1)}
	w.id = r.clients.Attach(w)
	return w
}

func (w *syncClient) Reply(r *step.Reply, body []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.got, w.reply, w.body = true, *r, append(w.body[:0], body...)
}

func (w *syncClient) Flush(*netpoll.WriteBatch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.got {
		w.got = false
		w.flushed <- struct{}{}
	}
}

func (w *syncClient) do(t testing.TB, in step.Input) (step.Reply, string) {
	t.Helper()
	in.Kind, in.Conn, in.Hash = step.InRequest, w.id, kv.HashKey(in.DB, in.Key)
	in.Partition = in.Hash.Partition()
	w.r.step([]step.Input{in})
	select {
	case <-w.flushed:
		return w.reply, string(w.body)
	case <-time.After(testTimeout):
		t.Fatal("no reply")
		panic("unreachable")
	}
}

func startReal(t *testing.T, cfg Config) *Router {
	t.Helper()
	r := New(cfg)
	require.NoError(t, r.Start(context.Background()))
	t.Cleanup(r.TurnOff)
	return r
}

// awaitServers waits until every server is in the given state.
func awaitServers(t *testing.T, r *Router, want status.State) {
	t.Helper()
	require.Eventually(t, fmt.Sprint("all servers to be ", want), func() bool {
		list, err := r.Servers(t.Context())
		require.NoError(t, err)
		return !slices.ContainsFunc(list, func(s status.ServerStatus) bool { return s.State != want })
	})
}

func TestRealCoreWritesAndReads(t *testing.T) {
	fs := vfs.NewMem()
	r := startReal(t, testConfig(fs))
	if r.Ready() == nil {
		t.Error("ready before any server was there")
	}
	var servers []*fakeServer
	for n := range 3 {
		servers = append(servers, startServer(t, r, n))
	}
	awaitServers(t, r, status.InSync)
	require.NoError(t, r.Ready())
	w := newSyncClient(r)
	if reply, _ := w.do(t, step.Input{Cmd: command.Set, Key: []byte("k"), Args: command.Args{Value: []byte("v")}}); reply.Code != command.OK {
		t.Fatalf("set: %+v", reply)
	}
	if reply, body := w.do(t, step.Input{Cmd: command.Get, Key: []byte("k")}); reply.Code != command.Bulk || body != "v" {
		t.Fatalf("get: %+v %q", reply, body)
	}

	servers[1].stop()
	require.Eventually(t, "server 1 to be down", func() bool { list, err := r.Servers(t.Context()); return err == nil && list[1].State == status.Away })
	require.NoError(t, r.Ready()) // one copy of every key is enough
	servers[0].stop()
	servers[2].stop()
	awaitServers(t, r, status.Away)
	require.ErrorContains(t, r.Ready(), "reads of 100 % of the keys fail", "servers 0, 1, 2")
	require.NoError(t, r.Healthy()) // although the router buffers writes
	if reply, _ := w.do(t, step.Input{Cmd: command.Set, Key: []byte("b"), Args: command.Args{Value: []byte("buffered")}}); reply.Code != command.OK {
		t.Fatalf("set while all servers are down: %+v", reply)
	}
	r.TurnOff()

	r = startReal(t, testConfig(fs))
	w = newSyncClient(r)
	if reply, body := w.do(t, step.Input{Cmd: command.Get, Key: []byte("b")}); reply.Code != command.Bulk || body != "buffered" {
		t.Fatalf("get from the journal after a restart: %+v %q", reply, body)
	}
}
