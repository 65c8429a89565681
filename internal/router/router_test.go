package router

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

func TestStartRestoresAndStopsDurably(t *testing.T) {
	fs := vfs.NewMem()
	first := newFakeCore()
	r := startFake(t, testConfig(fs), first)
	id := first.cfg
	if id.Cluster.IsZero() || id.Journal.IsZero() || id.Router != 1 || id.Epoch != 1 {
		t.Errorf("core's identity is %+v", id)
	}
	if len(first.restored) != 0 {
		t.Errorf("an empty journal restored %v", first.restored)
	}
	r.TurnOff()

	second := newFakeCore()
	startFake(t, testConfig(fs), second)
	if second.cfg.Cluster != id.Cluster || second.cfg.Journal != id.Journal || second.cfg.Epoch != 2 {
		t.Errorf("core's identity is %+v, was %+v", second.cfg, id)
	}
	if second.restored["start"] != "1" || second.restored["stop"] != "1" {
		t.Errorf("restored %v: the row written by Stop is missing", second.restored)
	}
}

func TestWrongGeometryDoesNotStart(t *testing.T) {
	fs := vfs.NewMem()
	startFake(t, testConfig(fs), newFakeCore()).TurnOff()
	cfg := testConfig(fs)
	cfg.Core.Geometry = placement.New(3, 1, 4)
	r := New(cfg)
	require.ErrorContains(t, r.Start(context.Background()), "databases, and the settings say 4")
	r.TurnOff()
}

// The geometry settings apply only to a new store; dsctl resize changes an existing one.
func TestStoredGeometryOverridesSettings(t *testing.T) {
	fs, first, second := vfs.NewMem(), newFakeCore(), newFakeCore()
	startFake(t, testConfig(fs), first).TurnOff()
	cfg := testConfig(fs)
	cfg.Core.Geometry.Servers++
	if startFake(t, cfg, second); second.cfg.Geometry != first.cfg.Geometry {
		t.Errorf("the core has %v, the volume %v", second.cfg.Geometry, first.cfg.Geometry)
	}
}

func TestPortTakenLeavesNothingRunning(t *testing.T) {
	r := startFake(t, testConfig(vfs.NewMem()), newFakeCore())
	cfg := testConfig(vfs.NewMem())
	cfg.Servers = r.ServersAddr()
	other := New(cfg)
	other.newCore = func(step.Config) core { return newFakeCore() }
	require.ErrorContains(t, other.Start(context.Background()), "--servers")
}

func TestPortTakenUsesNoEpoch(t *testing.T) {
	fs, taken := vfs.NewMem(), require.Listen(t).Addr().String()
	for flag, take := range map[string]func(*Config){
		"--servers":  func(c *Config) { c.Servers = taken },
		"--clients":  func(c *Config) { c.Clients = taken },
		"--tls-port": func(c *Config) { c.TLSPort = taken },
		"--sentinel": func(c *Config) { c.Sentinel = taken },
	} {
		cfg := testConfig(fs)
		take(&cfg)
		require.ErrorContains(t, New(cfg).Start(t.Context()), flag)
	}
	first := newFakeCore()
	startFake(t, testConfig(fs), first)
	require.Equal(t, first.cfg.Epoch, 1)
}

func TestLastEpoch(t *testing.T) {
	require.Equal(t, kv.Version{Seq: kv.First(kv.LastEpoch + 1)}.Epoch(), kv.LastEpoch+1) // the end of its versions
	require.Equal(t, kv.Version{Seq: kv.First(kv.LastEpoch + 2)}.Epoch(), 0)
	for epoch, want := range map[uint64]error{kv.LastEpoch: nil, kv.LastEpoch + 1: errNoEpoch} {
		var r Router
		r.cfg.Leadership = &Leadership{Epoch: epoch}
		_, err := r.nextEpoch(nil)
		require.Equal(t, err, want)
	}
}

func TestWaitEndsWithItsContext(t *testing.T) {
	r := startFake(t, testConfig(vfs.NewMem()), newFakeCore())
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	require.NoError(t, r.Wait(ctx))
}

// recorder is a client connection that records its replies.
type recorder struct {
	mu      sync.Mutex
	replies []string
	flushes int
}

func (c *recorder) Reply(r *step.Reply, body []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replies = append(c.replies, string(body))
}

func (c *recorder) Flush(*netpoll.WriteBatch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flushes++
}

// echo replies to a request with its value.
func echo(in *step.Input, e *step.Effects) {
	if in.Kind != step.InRequest {
		return
	}
	from := uint32(len(e.Bytes))
	e.Bytes = append(e.Bytes, in.Value...)
	reply := step.Reply{Code: command.Bulk, Conn: in.Conn, Tag: in.Tag, Bytes: step.Range{From: from, To: uint32(len(e.Bytes))}}
	if len(in.Value) == 0 && in.Op == step.OpCommand && in.Cmd == nil {
		reply.Code, reply.Fault = step.ReplyFault, fault.Busy
		e.Events = append(e.Events, step.Event{Kind: step.EventHinted, Server: 1, N: 1}, step.Event{Kind: step.EventServerDown})
	}
	e.Replies = append(e.Replies, reply)
}

func TestRepliesFindTheirConnection(t *testing.T) {
	c := newFakeCore()
	c.react = echo
	r := startFake(t, testConfig(vfs.NewMem()), c)
	var a, b, gone recorder
	idA, idB, idGone := r.clients.Attach(&a), r.clients.Attach(&b), r.clients.Attach(&gone)
	if idA == idB || idB == idGone {
		t.Fatal("an id was used twice")
	}
	r.clients.Detach(idGone)
	request := func(conn step.ConnID, value string) step.Input {
		return step.Input{Kind: step.InRequest, Conn: conn, Args: command.Args{Value: []byte(value)}}
	}
	r.step([]step.Input{request(idA, "1"), request(idB, "2"), request(idGone, "3"), request(idA, "4")})
	if got := strings.Join(a.replies, " "); got != "1 4" || a.flushes != 1 {
		t.Errorf("a: replies %q, %d flushes", got, a.flushes)
	}
	if got := strings.Join(b.replies, " "); got != "2" || b.flushes != 1 {
		t.Errorf("b: replies %q, %d flushes", got, b.flushes)
	}
	if len(gone.replies) != 0 {
		t.Errorf("a connection that went away got %q", gone.replies)
	}
}

func TestEventsAreCounted(t *testing.T) {
	c := newFakeCore()
	c.react = echo
	cfg := testConfig(vfs.NewMem())
	registry := prometheus.NewRegistry()
	cfg.Metrics = registry
	r := startFake(t, cfg, c)
	var conn recorder
	id := r.clients.Attach(&conn)
	r.step([]step.Input{{Kind: step.InRequest, Conn: id}, {Kind: step.InRequest, Conn: id, Tag: 1}}) // two parts of a command
	got := counters(t, registry)
	for name, want := range map[string]float64{
		"ds_owed_total": 2, "ds_server_away_total": 2, "ds_buffered_total": 0,
		"ds_faults_total BUSY": 1, "ds_faults_total NOSERVER": 0,
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s is %v (there: %v), want %v", name, v, ok, want)
		}
	}
}

// counters returns the value of each counter, by name and label.
func counters(t *testing.T, from prometheus.Gatherer) map[string]float64 {
	t.Helper()
	families, err := from.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			for _, label := range m.GetLabel() {
				name += " " + label.GetValue()
			}
			values[name] = m.GetCounter().GetValue()
		}
	}
	return values
}

func TestEveryEventHasASpec(t *testing.T) {
	for kind := step.EventServerReady; int(kind) < len(eventSpecs); kind++ {
		if eventSpecs[kind].metric == "" || eventSpecs[kind].message == "" {
			t.Errorf("event kind %d has no spec", kind)
		}
	}
}

// A request that outlives its connection may watch a key or open a snapshot, which nothing else would
// release.
func TestCloseIsRepeatedAfterALateReply(t *testing.T) {
	c := newFakeCore()
	c.react = func(in *step.Input, e *step.Effects) {
		if in.Kind == step.InRequest {
			e.Replies = append(e.Replies, step.Reply{Code: command.OK, Conn: in.Conn})
		}
	}
	r := startFake(t, testConfig(vfs.NewMem()), c)
	gone := r.clients.Attach(&recorder{})
	r.clients.Detach(gone)
	c.next(t, step.InClientClosed)
	r.step([]step.Input{{Kind: step.InRequest, Conn: gone}})
	if in := c.next(t, step.InClientClosed); in.Conn != gone {
		t.Errorf("the core was told that connection %d has closed, want %d", in.Conn, gone)
	}
}

// The last command of the pipeline waits in the front end, behind WAIT, and must not run.
func TestHangUpReachesTheCore(t *testing.T) {
	c := newFakeCore()
	var waiting uint64
	var nextTag atomic.Uint64
	c.react = func(in *step.Input, e *step.Effects) {
		switch {
		case in.Kind == step.InRequest && in.Cmd == command.Get:
			e.Replies = append(e.Replies, step.Reply{Code: command.Nil, Conn: in.Conn, Tag: in.Tag})
		case in.Kind == step.InRequest:
			waiting = in.Tag
		case in.Kind == step.InClientHungUp:
			nextTag.Store(in.Tag)
			dropped := step.Reply{Code: step.ReplyFault, Fault: fault.Abandoned, Conn: in.Conn, Tag: waiting}
			e.Replies = append(e.Replies, dropped)
		}
	}
	r := startFake(t, testConfig(vfs.NewMem()), c)
	conn := require.Dial(t, r.ClientsAddr())
	require.Success(t)(io.WriteString(conn, "GET a\r\n"))
	answered := c.next(t, step.InRequest)
	require.ReadText(t, conn, "$-1\r\n")
	require.Success(t)(io.WriteString(conn, "INCR b\r\nWAIT 0 0\r\nECHO late\r\n"))
	c.next(t, step.InRequest)
	require.NoError(t, conn.(*net.TCPConn).CloseWrite())
	require.Eventually(t, "the core learns of the hang-up", func() bool {
		r.clients.Wake() // the real core ticks
		return nextTag.Load() != 0
	})
	require.Equal(t, nextTag.Load(), answered.Tag+1)
	rest, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Equal(t, string(rest), "-"+fault.Abandoned.Text()+"\r\n")
}

func TestCloseIsRepeatedForEachConnectionOfAStep(t *testing.T) {
	c := newFakeCore()
	c.react = func(in *step.Input, e *step.Effects) {
		if in.Kind == step.InRequest {
			e.Replies = append(e.Replies, step.Reply{Code: command.OK, Conn: in.Conn})
		}
	}
	r := startFake(t, testConfig(vfs.NewMem()), c)
	request := func(conn step.ConnID) step.Input { return step.Input{Kind: step.InRequest, Conn: conn} }
	r.step([]step.Input{request(101), request(101), request(102), request(103)})
	for _, want := range []step.ConnID{101, 102, 103} {
		require.Equal(t, c.next(t, step.InClientClosed).Conn, want)
	}
}

func TestEachHangUpPrecedesTheBatch(t *testing.T) {
	ct := clientTable{byID: map[step.ConnID]*client{1: {nextTag: 10}, 3: {nextTag: 30}}}
	var got []string
	hungUp := []respserver.HangUp{{Conn: 1, WaitedMillis: 500}, {Conn: 2}, {Conn: 3}}
	for _, in := range ct.prependHangUpsLocked(hungUp, []step.Input{{Kind: step.InRequest, Conn: 4}}) {
		got = append(got, fmt.Sprint(in.Kind == step.InClientHungUp, in.Conn, in.Tag, in.N))
	}
	require.Equal(t, strings.Join(got, ", "), "true 1 10 500, true 3 30 0, false 4 0 0")
}

// Bytes that the core does not get back, or gets twice, stay in its budget for good.
func TestFreedBytesOfAnySizeReachTheCoreOnce(t *testing.T) {
	const budget = 64 << 20
	ct := clientTable{base: &base{large: largeValueEvents{wake: make(chan struct{}, 1)}}}
	for _, c := range []struct{ short, large int64 }{{100, 0}, {0, budget}, {100, budget}} {
		ct.large.setAwaited(false)
		ct.Freed(int(c.short))
		ct.Freed(int(c.large))
		ct.large.setAwaited(true)
		require.Equal(t, len(ct.large.wake), 1)
		<-ct.large.wake
		inputs := ct.large.drainTo(nil)
		require.Equal(t, len(inputs), 1)
		require.Equal(t, inputs[0].Args.N, c.short+c.large)
		require.Equal(t, len(ct.large.drainTo(nil)), 0)
	}
	ct.Freed(100) // while an operation waits
	require.Equal(t, len(ct.large.wake), 1)
}
