package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/router/raftnode"
)

// fenceInterval is the delay between fencing requests to a former peer. Routers that have just started need
// longer than that to elect a leader, which then waits for --away-after before it buffers a write.
const fenceInterval = 250 * time.Millisecond

// fenceFormerPeers implements the fencing of the other two routers after a start with --alone. It runs
// until the router stops. The two still form a majority if they come back, and would acknowledge writes
// that never reach a server. Servers that have a session here do not dial them, so this router has to.
func (r *Router) fenceFormerPeers() {
	peers, err := r.currentJournal().Peers()
	if err != nil || peers.Left == nil {
		r.log.Warn("the addresses of the other routers are unknown, so they can't be fenced: empty their data directories before they start again", zap.Error(err))
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	// Without a server this router may be the stale one, and must not stop a group that still serves.
	for !r.hasServer(ctx) {
		if !r.sleep(fenceInterval) {
			return
		}
	}
	for n := range peers.Addresses {
		if n != peers.Left.ID.Number() {
			calls.Go(func() { r.fencePeer(ctx, &peers, n) })
		}
	}
	<-r.stopping
}

// hasServer reports whether a server has accepted this router as its own.
func (r *Router) hasServer(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	servers, err := r.Servers(ctx)
	return err == nil && slices.ContainsFunc(servers, func(s status.ServerStatus) bool { return s.State != status.Away })
}

func (r *Router) fencePeer(ctx context.Context, peers *journal.Peers, n int) {
	for logged := false; ; {
		sent, _ := raftnode.Fence(ctx, peers, n, r.secret) // an error is the usual case: the router is gone
		if sent && !logged {
			r.log.Warn("a router of the former group is running with stale data, and was fenced: stop it, and empty its data directory",
				zap.Int("router", n), zap.String("at", peers.Addresses[n]))
		}
		logged = sent
		select {
		case <-time.After(fenceInterval):
		case <-ctx.Done():
			return
		}
	}
}
