package server

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// pipeSession starts a session over an in-memory pipe, with the test as the router. It must run in a
// synctest bubble.
func pipeSession(t *testing.T, store replica.Store) (*Server, *peer, func()) {
	near, far := net.Pipe()
	s := New(Config{Server: config.Server{Number: 1}})
	s.store, s.replica = store, replica.New(replica.Config{Number: 1}, store)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		_, _ = s.serve(ctx, near, func() {})
		close(ended)
	}()
	p := &peer{t: t, conn: far, in: link.NewReader(far)}
	p.in.Admit()
	p.next()
	p.send(wire.Frame{Type: wire.Welcome, Session: welcome()})
	p.next()
	return s, p, func() { far.Close(); <-ended; cancel() }
}

// A router that sends requests but reads no responses is throttled by backpressure.
//
//test:large
func TestBackpressureFromSlowRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p, end := pipeSession(t, memstore.New())
		defer end()
		const size, reads = 8 << 20, 3 * maxLargeBytes / 2 >> 23
		p.send(set(1, ownedKeys[0], strings.Repeat("x", size)))
		p.expectResponse(wire.ApplyReply, 1)
		requests := make([]wire.Frame, reads)
		for i := range requests {
			requests[i] = get(uint64(i)+2, ownedKeys[0])
		}
		before := s.metrics.handled.Load()
		go p.send(requests...)
		synctest.Wait()
		if made := s.metrics.handled.Load() - before; made < 1 || made > maxLargeBytes/size+1 {
			t.Errorf("%d responses of 8 MiB were produced", made)
		}
		for i := range requests {
			p.expectResponse(wire.ReadReply, uint64(i)+2)
		}
	})
}

// Backpressure also applies while responses wait for a hung disk. The request IDs are not consecutive, so
// each write gets its own response.
func TestBackpressureFromHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		s, p, end := pipeSession(t, d)
		defer end()
		d.blockSyncs()
		requestID := func(n int) uint64 { return uint64(2*n + 1) }
		const batch, batches = 1000, maxResponses/1000 + 5
		before := s.metrics.handled.Load()
		go func() {
			for i := range batches {
				frames := make([]wire.Frame, batch)
				for j := range frames {
					frames[j] = set(requestID(i*batch+j), ownedKeys[0], "x")
				}
				p.send(frames...)
			}
		}()
		synctest.Wait()
		if made := s.metrics.handled.Load() - before; made < maxResponses || made > maxResponses+2*batch {
			t.Errorf("%d responses wait, the limit is %d", made, maxResponses)
		}
		d.unblockSyncs()
		for i := range batches * batch {
			p.expectResponse(wire.ApplyReply, requestID(i))
		}
	})
}
