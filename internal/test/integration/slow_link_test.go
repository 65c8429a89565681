package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

//test:full
func TestSlowLinks(t *testing.T) {
	t.Parallel()
	for what, rules := range map[string]faultproxy.Rules{
		"latency near the deadline":  {Latency: 150 * time.Millisecond}, // in each direction
		"latency above the deadline": {Latency: 250 * time.Millisecond},
		"4 KB a second":              {Rate: 4 << 10},
		"one byte a write":           {Piece: 1},
	} {
		t.Run(what, func(t *testing.T) {
			runScenario(t, func(s *scenario) {
				before, _ := s.latencyAvoiding(0)
				s.Links[0].Both(rules)
				s.awaitProgress()
				if _, median := s.latencyAvoiding(0); median > 2*before+2*maxAddedLatency {
					s.Errorf("a write and a read of a key on healthy servers took %v, and %v before", median, before)
				}
				s.Links[1].Both(rules)
				s.awaitProgress()
				s.Links[0].Heal()
				s.Links[1].Heal()
				s.awaitInSync()
			})
		})
	}
}

// maxAddedLatency is how far the median latency of keys on healthy servers may exceed twice its earlier
// value. It is half of the timeout that a slow replica costs.
const maxAddedLatency = 200 * time.Millisecond

// latencyAvoiding measures a write and a read of keys that have no replica on the server.
func (s *scenario) latencyAvoiding(server int) (elapsed, counted time.Duration) {
	s.Helper()
	var keys []string
	g := placement.New(testbed.Servers, testbed.Replicas-1, placement.MaxDatabases)
	for i := 0; len(keys) < 100; i++ {
		if key := fmt.Sprint("quick-", i); g.Copy(kv.HashKey(0, []byte(key)).Partition(), placement.Server(server)) < 0 {
			keys = append(keys, key)
		}
	}
	return s.measureMedian("keys of other servers", len(keys), func(i int) {
		require.NoError(s.T, s.client.Set(s.ctx, keys[i], "x", 0).Err())
		_, err := s.read(s.client, keys[i])
		require.NoError(s.T, err)
	})
}

// measureMedian returns the median duration of n calls, with and without the share of waits for a CPU.
func (s *scenario) measureMedian(what string, n int, call func(i int)) (elapsed, counted time.Duration) {
	s.Helper()
	took, began, clock := make([]time.Duration, n), time.Now(), testbed.Now()
	for i := range took {
		at := time.Now()
		call(i)
		took[i] = time.Since(at)
	}
	share := min(1, float64(testbed.Now()-clock)/float64(time.Since(began)))
	slices.Sort(took)
	s.Logf("%s: p50 %v, p99 %v", what, took[n/2], took[n*99/100])
	return took[n/2], time.Duration(share * float64(took[n/2]))
}
