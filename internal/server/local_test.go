package server

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// localSession starts a server whose router is the test, in the same process, and stores ownedKeys[1]. It
// must run in a synctest bubble, which fails if a send blocks. The first attempt to connect fails.
func localSession(t *testing.T, store replica.Store) (*Server, *peer) {
	near, far := link.NewLocal()
	var attempts atomic.Int32
	s := New(Config{Server: config.Server{Number: 1}, Connect: func() (*link.Local, error) {
		if attempts.Add(1) != 2 {
			return nil, errors.New("no router")
		}
		return near, nil
	}})
	s.startWithStore(context.Background(), store)
	t.Cleanup(func() { far.Close(); s.TurnOff() })
	p := &peer{t: t, conn: far, in: link.NewReader(far)}
	p.in.Admit()
	p.next()
	p.send(wire.Frame{Type: wire.Welcome, Session: welcome()})
	p.next()
	p.send(set(1, ownedKeys[1], strings.Repeat("v", wire.LargeValue)))
	p.expectResponse(wire.ApplyReply, 1)
	synctest.Wait()
	return s, p
}

func getSmall(requestID uint64, key []byte) wire.Frame {
	f := get(requestID, key)
	f.Code = wire.ReadSmall
	return f
}

func TestShortReadRunsInline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := localSession(t, memstore.New())
		for requestID := uint64(2); requestID < 100; requestID++ {
			p.send(getSmall(requestID, ownedKeys[1]))
			require.Equal(t, s.metrics.handled.Load(), requestID)
			p.expectResponse(wire.ReadReply, requestID)
		}
	})
}

// stallingStore is a store whose Apply and Capacity, while it is armed, wait as they do for a compaction.
type stallingStore struct {
	*memstore.Store
	armed  atomic.Bool
	resume chan struct{}
}

func (s *stallingStore) stall() {
	if s.armed.Load() {
		<-s.resume
	}
}

func (s *stallingStore) Apply(batch []replica.Write, outcomes []replica.Outcome) (replica.LSN, error) {
	s.stall()
	return s.Store.Apply(batch, outcomes)
}

func (s *stallingStore) Capacity() replica.Capacity {
	s.stall()
	return s.Store.Capacity()
}

func TestStalledRequestBlocksNoSender(t *testing.T) {
	for _, request := range []wire.Frame{set(3, ownedKeys[0], "v"), {Type: wire.Heartbeat, RequestID: 3}} {
		synctest.Test(t, func(t *testing.T) {
			store := &stallingStore{Store: memstore.New(), resume: make(chan struct{})}
			_, p := localSession(t, store)
			store.armed.Store(true)
			p.send(getSmall(2, ownedKeys[1]), noSync(request))
			synctest.Wait()
			p.send(getSmall(4, ownedKeys[1]))
			close(store.resume)
			p.expectResponse(wire.ReadReply, 2)
			p.expectResponse(request.Type+1, 3)
			p.expectResponse(wire.ReadReply, 4)
		})
	}
}

// Maintenance holds the store's lock while it waits for the disk.
func TestLockedStoreBlocksNoSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := localSession(t, memstore.New())
		s.storeMu.Lock()
		p.send(getSmall(2, ownedKeys[1]))
		s.storeMu.Unlock()
		p.expectResponse(wire.ReadReply, 2)
	})
}

func TestHungDiskBlocksNoSender(t *testing.T) {
	t.Run("read", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			h := newHangingStore()
			_, p := localSession(t, h)
			p.send(getSmall(2, ownedKeys[0]))
			p.send(getSmall(3, ownedKeys[1]))
			p.expectResponse(wire.ReadReply, 3)
			close(h.open)
			p.expectResponse(wire.ReadReply, 2)
		})
	})
	t.Run("sync", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := newDisk()
			_, p := localSession(t, d)
			d.blockSyncs()
			p.send(set(2, ownedKeys[0], "v"))
			synctest.Wait()
			p.send(getSmall(3, ownedKeys[0]), getSmall(4, ownedKeys[1]))
			p.expectResponse(wire.ReadReply, 4)
			d.unblockSyncs()
			p.expectResponse(wire.ApplyReply, 2)
			p.expectResponse(wire.ReadReply, 3)
		})
	})
}

// Inline reads respect the limit on unsent responses, but leave the waiting to the reader.
func TestBackpressureBlocksNoSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = maxResponseBytes / wire.LargeValue
		s, p := localSession(t, memstore.New())
		for i := range uint64(limit + 200) {
			p.send(getSmall(2+i, ownedKeys[1]))
		}
		synctest.Wait()
		if made := s.metrics.handled.Load(); made < limit || made > limit+100 {
			t.Errorf("%d responses wait, the limit is %d", made, limit)
		}
		for i := range uint64(limit + 200) {
			p.expectResponse(wire.ReadReply, 2+i)
		}
	})
}

// The router writes its clients' replies in the goroutine that gives it the responses.
func TestSlowSyncDoesNotWaitForTheRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		_, p := localSession(t, d)
		replied := make(chan struct{})
		p.in.SetInlineHandler(func([][]byte) (int, error) {
			<-replied
			return 0, nil
		})
		go func() { _, _ = p.in.Next() }()
		gate := d.blockSyncs()
		p.send(set(2, ownedKeys[0], "v"))
		<-d.began
		before := d.syncCount()
		p.send(set(3, ownedKeys[0], "w"))
		<-time.After(link.MinSyncForOverlap)
		gate <- struct{}{}
		synctest.Wait()
		syncs := d.syncCount() - before
		close(replied)
		<-d.began
		d.unblockSyncs()
		require.Equal(t, syncs, 1)
	})
}

func TestLocalServerStopsGracefully(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := localSession(t, memstore.New())
		go s.TurnOff()
		require.Equal(t, p.next().Type, wire.Goodbye)
		p.send(getSmall(2, ownedKeys[1]))
		p.send(set(3, ownedKeys[0], "v"))
		require.Equal(t, len(p.readUntilClosed()), 2)
	})
}
