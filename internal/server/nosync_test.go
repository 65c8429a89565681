package server

import (
	"net"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/require"
)

const never = 3_600_000 // ms

// NoSync requests get responses flagged NoSync while the disk hangs. Other requests wait for the sync.
func TestNoSyncResponsesDoNotWait(t *testing.T) {
	r, _, d := startOnDisk(t)
	p := r.sessionWith(wire.DurabilityNone, 0)
	gate := d.blockSyncs()
	p.send(set(1, ownedKeys[0], "strict"))
	<-d.began
	p.send(noSync(set(2, ownedKeys[1], "value")), noSync(get(3, ownedKeys[1])), noSync(get(4, ownedKeys[0])))
	if f := p.expectResponse(wire.ApplyReply, 2); !f.NoSync || f.Code != wire.Applied || f.Sequence != uint64(d.LSN()) {
		t.Errorf("response %+v", f)
	}
	for i, want := range []string{"value", "strict"} {
		if f := p.expectResponse(wire.ReadReply, 3+uint64(i)); !f.NoSync || string(f.Value) != want {
			t.Errorf("response %+v", f)
		}
	}
	gate <- struct{}{}
	if f := p.expectResponse(wire.ApplyReply, 1); f.NoSync {
		t.Errorf("response %+v", f)
	}
	d.unblockSyncs()
}

// Without a sync interval, NoSync writes are synced only at graceful shutdown.
func TestNoneSyncsWhenItStops(t *testing.T) {
	r, s, d := startOnDisk(t)
	p := r.sessionWith(wire.DurabilityNone, 1)
	before := d.syncCount()
	for requestID := uint64(1); requestID < 50; requestID++ {
		p.send(noSync(set(requestID, ownedKeys[0], "value")))
		p.expectResponse(wire.ApplyReply, requestID)
	}
	require.Equal(t, d.syncCount()-before, 0)
	s.TurnOff()
	p.readUntilClosed()
	if h, _ := d.Crash().Head(0, ownedKeys[0]); h.Version.Seq != 49 {
		t.Errorf("version %v survived the crash", h.Version)
	}
}

// With a sync interval, the store is synced even though no response waits for it.
func TestIntervalSyncsByItself(t *testing.T) {
	r, _, d := startOnDisk(t)
	p := r.sessionWith(wire.DurabilityInterval, 1)
	gate := d.blockSyncs()
	p.send(noSync(set(1, ownedKeys[0], "value")))
	p.expectResponse(wire.ApplyReply, 1)
	<-d.began // this sync may have started before the write
	gate <- struct{}{}
	<-d.began
	gate <- struct{}{}
	<-d.began
	d.unblockSyncs()
	branch := d.Clone()
	if h, _ := branch.Crash().Head(0, ownedKeys[0]); !h.Exists() {
		t.Error("the write is not durable after two syncs")
	}
}

// With a sync interval, the end of a connection syncs the remaining writes.
func TestIntervalSyncsAtTheEndOfALink(t *testing.T) {
	r, _, d := startOnDisk(t)
	p := r.sessionWith(wire.DurabilityInterval, never)
	p.send(noSync(set(1, ownedKeys[0], "value")))
	p.expectResponse(wire.ApplyReply, 1)
	p.conn.Close()
	r.accept()
	if h, _ := d.Clone().Crash().Head(0, ownedKeys[0]); !h.Exists() {
		t.Error("the write is not durable before the next hello")
	}
}

// A committer that is short of CPU time finds the interval and the end of the connection at once.
func TestIntervalSyncsAtTheEndOfAShortLink(t *testing.T) {
	d, s := newDisk(), New(Config{})
	s.store, s.replica = d, replica.New(replica.Config{Number: 1}, d)
	for i := range 50 { // select chooses at random
		conn, _ := net.Pipe()
		c := s.newConnection(conn)
		c.syncInterval <- time.Hour
		close(c.wake)
		require.NoError(t, c.runCommitter())
		require.Equal(t, d.syncCount(), i+1)
	}
}
