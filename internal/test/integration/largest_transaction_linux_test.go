package integration

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/payload"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// The largest transaction that three routers accept causes no failover. They have the default settings, so on a
// machine of 2 GiB or more, their budget is at its automatic maximum.
//
//test:full
func TestLargestTransactionCausesNoFailover(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector makes the commit take longer than the leader's watchdog allows")
	}
	for name, c := range map[string]struct{ valueBytes, tooMany int }{"keys": {10, 1 << 19}, "bytes": {100_000, 1 << 13}} {
		t.Run(name, func(t *testing.T) {
			s := defineStore(t, testbed.Config{Routers: 3})
			require.NoError(t, s.Start(s.ctx))
			s.awaitInSync()
			takeovers := s.countTakeovers()
			accepted, refused := 0, c.tooMany
			for refused-accepted > refused/32 {
				if n := (accepted + refused + 1) / 2; s.tryTransaction(n, c.valueBytes) {
					accepted = n
				} else if refused = n; n == 1 {
					t.Fatal("every transaction was refused")
				}
				// The followers and the servers work on after the reply.
				require.NoError(t, testbed.WaitConverged(s.ctx, s.client, time.Now(), waitTimeout))
				require.Equal(t, s.countTakeovers(), takeovers)
			}
			t.Logf("%d values of %d bytes are accepted, and %d are refused", accepted, c.valueBytes, refused)
			if refused == c.tooMany {
				t.Error("no transaction was refused: raise tooMany")
			}
		})
	}
}

// tryTransaction writes n values, and reports whether that was accepted. Only the budget may refuse it.
func (s *scenario) tryTransaction(n, valueBytes int) bool {
	s.Helper()
	keys, value := numberedKeys("k", n), payload.Make(strconv.Itoa(n), valueBytes)
	replies, err := s.client.TxPipelined(s.ctx, s.setAll(keys, value))
	if err == nil {
		s.expectAll([]string{keys[0], keys[n-1]}, value)
		return true
	}
	for _, reply := range replies {
		if reply.Err() != nil && strings.Contains(reply.Err().Error(), "--transaction-budget") {
			return false
		}
	}
	s.Fatalf("a transaction of %d values: %v", n, err)
	return false
}
