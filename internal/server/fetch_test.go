package server

import (
	"bytes"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
)

// hangingStore is a store whose disk read of one value blocks until open is closed.
type hangingStore struct {
	*memstore.Store
	began, open chan struct{}
}

func newHangingStore() *hangingStore {
	return &hangingStore{Store: memstore.New(), began: make(chan struct{}, 1000), open: make(chan struct{})}
}

func (h *hangingStore) TryRead(db kv.DB, key, dst []byte, from *replica.Fetch) (kv.Head, []byte, replica.LSN, wire.Status) {
	if _, found, _ := from.Get(1); !found && bytes.Equal(key, ownedKeys[0]) {
		from.Add(1, func() ([]byte, error) {
			h.began <- struct{}{}
			<-h.open
			return nil, nil
		})
		return kv.Head{}, dst, 0, replica.StatusDeferred
	}
	return h.Read(db, key, dst)
}

// blockedInFetch returns a session with more reads waiting on a hung disk than there are fetchers.
func blockedInFetch(t *testing.T) (*router, *Server, *hangingStore, *peer) {
	r, h := newRouter(t), newHangingStore()
	s := r.start(h)
	p := r.session()
	p.send(set(1, ownedKeys[0], "distant"))
	p.expectResponse(wire.ApplyReply, 1)
	p.send(set(2, ownedKeys[1], "near"))
	p.expectResponse(wire.ApplyReply, 2)
	for requestID := range uint64(3 * maxFetchers) {
		p.send(get(100+requestID, ownedKeys[0]))
	}
	for range maxFetchers {
		<-h.began
	}
	return r, s, h, p
}

// Requests that need no disk read proceed while the disk hangs.
func TestHungFetchBlocksNoOtherRequest(t *testing.T) {
	_, _, h, p := blockedInFetch(t)
	for requestID := uint64(3); requestID < 20; requestID += 3 {
		p.send(get(requestID, ownedKeys[1]), wire.Frame{Type: wire.Heartbeat, RequestID: requestID + 1}, set(requestID+2, ownedKeys[1], "near"))
		if f := p.expectResponse(wire.ReadReply, requestID); string(f.Value) != "near" {
			t.Fatalf("read %q", f.Value)
		}
		p.expectResponse(wire.HeartbeatReply, requestID+1)
		p.expectResponse(wire.ApplyReply, requestID+2)
	}
	close(h.open)
	seen := map[uint64]bool{}
	for range 3 * maxFetchers {
		f := p.next()
		if seen[f.RequestID] || f.Type != wire.ReadReply || string(f.Value) != "distant" {
			t.Fatalf("a frame of type %d with request ID %d and %q", f.Type, f.RequestID, f.Value)
		}
		seen[f.RequestID] = true
	}
}

// A hung disk read delays neither the next session nor shutdown.
func TestSessionsEndWhileTheDiskHangs(t *testing.T) {
	r, s, h, p := blockedInFetch(t)
	p.conn.Close()
	p = r.session()
	p.send(get(1, ownedKeys[1]))
	if f := p.expectResponse(wire.ReadReply, 1); string(f.Value) != "near" {
		t.Errorf("read %q", f.Value)
	}
	p.conn.Close()
	s.TurnOff()
	close(h.open)
}
