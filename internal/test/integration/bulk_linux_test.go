package integration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// bulkWriter writes transactions of 4 MB, each to keys of its own, and remembers which were acknowledged.
type bulkWriter struct {
	s            *scenario
	mu           sync.Mutex
	acknowledged []bool
}

func makeBulk(n int) (keys []string, value string) {
	return numberedKeys(fmt.Sprintf("bulk%d:", n), 140), strings.Repeat(fmt.Sprintf("%5d", n), 6000)
}

// write sends one transaction, and returns its error.
func (w *bulkWriter) write(ctx context.Context) error {
	w.mu.Lock()
	n := len(w.acknowledged)
	w.acknowledged = append(w.acknowledged, false)
	w.mu.Unlock()
	_, err := w.s.client.TxPipelined(ctx, w.s.setAll(makeBulk(n)))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acknowledged[n] = err == nil
	return err
}

// killAmidWrites kills routers at the first reply to three concurrent transactions, and restarts them.
func (w *bulkWriter) killAmidWrites(victims ...*testbed.Program) {
	const clients = 3
	ended := make(chan error, clients)
	for range clients {
		go func() { ended <- w.write(w.s.ctx) }()
	}
	<-ended
	for _, p := range victims {
		p.Kill()
	}
	for _, p := range victims {
		require.NoError(w.s.T, p.Start())
	}
	for range clients - 1 {
		<-ended
	}
	w.s.leader()
	w.s.retry("a bulk transaction succeeds", w.write)
}

// Routers keep the values of a bulk transaction only in memory and in the raft log. Those that are acknowledged survive
// the kills of routers, also as hints for a server that is down, and no transaction is left in part.
func TestBulkTransactionsSurviveKills(t *testing.T) {
	s := startSizedStore(t, 3, 256)
	w := &bulkWriter{s: s}
	repeat(t, 1, func() {
		w.killAmidWrites(s.leader())
		s.Servers[0].Kill()
		w.killAmidWrites(s.Routers[(slices.Index(s.Routers, s.leader())+1)%len(s.Routers)])
		w.killAmidWrites(s.Routers...)
		s.start(0)
		s.awaitInSync()
	})
	s.Servers[1].Kill() // so that server 0 serves what it got from hints
	for n, isAcknowledged := range w.acknowledged {
		keys, value := makeBulk(n)
		found, err := s.client.Exists(s.ctx, keys...).Result()
		require.NoError(t, err)
		if isAcknowledged || found > 0 {
			s.expectAll(keys, value)
		}
	}
}
