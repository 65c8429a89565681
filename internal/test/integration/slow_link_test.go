package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// shortCleanTime keeps a slow server's recovery well within waitTimeout. The clean time doubles whenever
// the server reconnects and is slow again, up to 16 times its value. That is 80 s by default, and one late
// response restarts it.
const shortCleanTime = "1200ms"

func TestSlowLinks(t *testing.T) {
	for what, rules := range map[string]faultproxy.Rules{
		"latency near the deadline":  {Latency: 150 * time.Millisecond}, // in each direction
		"latency above the deadline": {Latency: 250 * time.Millisecond},
		"4 KB a second":              {Rate: 4 << 10},
		"one byte a write":           {Piece: 1},
	} {
		t.Run(what, func(t *testing.T) {
			runScenario(t, func(s *scenario) {
				before := s.latencyAvoiding(0)
				s.Links[0].Both(rules)
				s.awaitProgress()
				s.checkLatency(s.latencyAvoiding(0), before)
				s.Links[1].Both(rules)
				s.awaitProgress()
				s.Links[0].Heal()
				s.Links[1].Heal()
				s.awaitInSync()
			}, "--slow-clean", shortCleanTime)
		})
	}
}

// maxAddedLatency is how far the median latency of keys on healthy servers may exceed twice its earlier
// value. It is half of the timeout that a slow replica costs.
const maxAddedLatency = 200 * time.Millisecond

func (s *scenario) checkLatency(median, before time.Duration) {
	s.Helper()
	if median > 2*before+maxAddedLatency {
		s.Errorf("half of the operations on keys of healthy servers took %v or more, %v before", median, before)
	}
}

// latencyAvoiding returns the median latency of keys that have no replica on the server.
func (s *scenario) latencyAvoiding(server int) (median time.Duration) {
	s.Helper()
	var took []time.Duration
	g := placement.New(testbed.Servers, testbed.Replicas-1, placement.MaxDatabases)
	for i := 0; len(took) < 200; i++ {
		key := fmt.Sprintf("quick-%d", i)
		if g.Copy(kv.HashKey(0, []byte(key)).Partition(), placement.Server(server)) >= 0 {
			continue
		}
		began := time.Now()
		must(s.T, s.client.Set(s.ctx, key, "x", 0).Err())
		_, err := s.read(s.client, key)
		must(s.T, err)
		took = append(took, time.Since(began)/2)
	}
	slices.Sort(took)
	median = took[len(took)/2]
	highest := took[len(took)*99/100]
	s.Logf("keys of other servers: median %v, p99 %v", median.Round(time.Microsecond), highest.Round(time.Microsecond))
	return median
}
