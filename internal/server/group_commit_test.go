package server

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Group commit: during a sync, requests are still handled, reads of durable data get responses, and all
// waiting writes share the next sync.
func TestGroupCommit(t *testing.T) {
	r, _, d := startOnDisk(t)
	p := r.session()
	p.send(set(1, ownedKeys[0], "old"))
	p.expectResponse(wire.ApplyReply, 1)
	gate := d.blockSyncs()
	p.send(set(2, ownedKeys[1], "two"))
	<-d.began
	before := d.syncCount()
	for requestID := uint64(3); requestID < 23; requestID++ {
		p.send(set(requestID, ownedKeys[1], "more"), get(100+requestID, ownedKeys[0]))
		if f := p.expectResponse(wire.ReadReply, 100+requestID); string(f.Value) != "old" {
			t.Fatalf("read %q", f.Value)
		}
	}
	gate <- struct{}{}
	p.expectResponse(wire.ApplyReply, 2)
	<-d.began
	d.unblockSyncs()
	for requestID := uint64(3); requestID < 23; requestID++ {
		p.expectResponse(wire.ApplyReply, requestID)
	}
	if n := d.syncCount() - before; n != 1 {
		t.Errorf("%d syncs for the writes queued during one sync, want 1", n)
	}
}

func TestNothingToSyncNoSync(t *testing.T) {
	r, _, d := startOnDisk(t)
	p := r.session()
	p.send(set(1, ownedKeys[0], "old"))
	p.expectResponse(wire.ApplyReply, 1)
	before := d.syncCount()
	for requestID := uint64(2); requestID < 20; requestID++ {
		p.send(get(requestID, ownedKeys[0]), wire.Frame{Type: wire.Heartbeat, RequestID: requestID})
		p.next()
		p.next()
	}
	if n := d.syncCount() - before; n != 0 {
		t.Errorf("%d syncs without a write", n)
	}
}

// blockedInSync returns a server whose disk blocks in the sync of a write until unblockSyncs is called.
func blockedInSync(t *testing.T) (*Server, *disk, *peer) {
	r, s, d := startOnDisk(t)
	return s, d, r.blockInSync(d)
}

// blockInSync returns a session whose first write waits for its sync.
func (r *router) blockInSync(d *disk) *peer {
	p := r.session()
	d.blockSyncs()
	p.send(set(1, ownedKeys[0], "value"))
	<-d.began
	return p
}

// A graceful shutdown sends Goodbye, responds until the router hangs up, and leaves all writes durable.
func TestGracefulShutdown(t *testing.T) {
	r, d := newRouter(t), newDisk()
	r.stopLimits = stopLimits{total: 3 * testTimeout, hangup: testTimeout, drain: testTimeout}
	s := r.start(d)
	p := r.blockInSync(d)
	p.send(set(2, ownedKeys[1], "value"), wire.Frame{Type: wire.Heartbeat, RequestID: 3})
	p.expectResponse(wire.HeartbeatReply, 3)
	off := make(chan struct{})
	go func() {
		s.TurnOff()
		close(off)
	}()
	if f := p.next(); f.Type != wire.Goodbye {
		t.Errorf("a frame of type %d instead of goodbye", f.Type)
	}
	p.send(get(4, ownedKeys[2]))
	p.expectResponse(wire.ReadReply, 4)
	d.unblockSyncs()
	p.expectResponse(wire.ApplyReply, 1)
	p.expectResponse(wire.ApplyReply, 2)
	p.conn.Close()
	<-off
	after := d.Crash()
	if h, _ := after.Head(0, ownedKeys[1]); !h.Exists() {
		t.Error("the second write is not durable")
	}
	if s.volumeOpen() || s.hasSession() || s.Healthy() == nil {
		t.Error("the server still reports that it is running")
	}
}

// An abandoned server sends nothing more, even if its sync completes afterwards.
func TestAbandonedServerSendsNothing(t *testing.T) {
	s, d, p := blockedInSync(t)
	s.Abandon()
	d.unblockSyncs()
	s.TurnOff()
	if f, err := p.read(); err == nil {
		t.Errorf("it sent a frame of type %d", f.Type)
	}
}

func TestTurnOffWithoutRouter(t *testing.T) {
	r := newRouter(t)
	r.listen.Close()
	s := r.start(memstore.New())
	require.Eventually(t, "the first attempt", func() bool { return strings.Contains(s.Ready().Error(), "cannot connect") })
	s.TurnOff()
	s.TurnOff()
}

// A real volume keeps its data across a graceful shutdown and a restart.
func TestVolumeOnDisk(t *testing.T) {
	r := newRouter(t)
	data := t.TempDir()
	cfg := Config{Server: config.Server{Router: r.listen.Addr().String(), Number: 1, Data: data}}
	for round := range uint64(2) {
		s := New(cfg)
		require.NoError(t, s.Start(t.Context()))
		p := r.session()
		if round == 1 {
			p.send(get(1, ownedKeys[0]))
			if f := p.expectResponse(wire.ReadReply, 1); string(f.Value) != "value" {
				t.Errorf("read %q, status %d", f.Value, f.Code)
			}
		}
		p.send(set(2+round, ownedKeys[0], "value"))
		p.expectResponse(wire.ApplyReply, 2+round)
		if round == 0 {
			if _, err := valuelog.Open(data, valuelog.Options{}); err == nil {
				t.Error("the volume is not locked")
			}
		}
		p.conn.Close()
		s.TurnOff()
	}
}
