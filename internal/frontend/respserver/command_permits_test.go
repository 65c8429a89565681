package respserver

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Tickets act at random. No more than the limit hold a permit, none waits beside a free one, and each is woken for it.
func TestPermitQueueModel(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var q permitQueue
		limit := 1 + random.IntN(4)
		q.limit.Store(int64(limit))
		var tickets [10]permitTicket
		var holders, waiters []int
		for i := range tickets {
			tickets[i].wake = func() {
				require.Equal(t, slices.Contains(waiters, i), true)
				waiters, holders = removeNumber(waiters, i), append(holders, i)
			}
		}
		for range 2000 {
			i := random.IntN(len(tickets))
			holds, waits := slices.Contains(holders, i), slices.Contains(waiters, i)
			switch action := random.IntN(3); {
			case action == 0:
				holders, waiters = removeNumber(holders, i), removeNumber(waiters, i)
				q.release(&tickets[i])
			case action == 1 && !waits:
				granted := q.tryAcquire(&tickets[i])
				require.Equal(t, granted && len(waiters) > 0, false)
				if granted && !holds {
					holders = append(holders, i)
				}
			case q.acquire(&tickets[i]):
				if !holds {
					holders = append(holders, i)
				}
			case !waits:
				waiters = append(waiters, i)
			}
			require.Equal(t, int64(len(holders)), q.mu.held)
			require.Equal(t, len(holders) <= limit, true)
			require.Equal(t, len(waiters) == 0 || len(holders) == limit, true)
		}
	}
}

func removeNumber(list []int, n int) []int {
	return slices.DeleteFunc(list, func(other int) bool { return other == n })
}

// startCrowdedPort returns a port that has minPermits, and a client for each of them and for some more.
func startCrowdedPort(t *testing.T) (s *Server, engine *mapEngine, crowd []*testClient) {
	s, engine = startPort(t, func(c *Config) { c.Settings.Core.TotalBytes = minPermits * allowanceShare * permitBytes })
	for range minPermits + 20 {
		crowd = append(crowd, dial(t, s))
	}
	require.Eventually(t, "all connections", func() bool { return s.ConnCount() == len(crowd) })
	return s, engine, crowd
}

func countPermits(s *Server) (held, waiting int) {
	s.permits.mu.Lock()
	defer s.permits.mu.Unlock()
	return int(s.permits.mu.held), len(s.permits.mu.waiting)
}

func TestPermitsLimitTheConnectionsInTheCore(t *testing.T) {
	for request, replies := range map[string][]string{
		"SET k v\r\n":                  {"+OK"},
		"MULTI\r\nSET k v\r\nEXEC\r\n": {"+OK", "+QUEUED", "*1", "+OK"},
		"EVAL \"return 7\" 1 k\r\n":    {":7"},
	} {
		s, engine, crowd := startCrowdedPort(t)
		engine.holdReplies()
		for _, k := range crowd {
			k.send(request)
		}
		require.Eventually(t, "a full queue", func() bool {
			held, waiting := countPermits(s)
			return held == minPermits && waiting == len(crowd)-minPermits && len(engine.arrived) >= minPermits
		})
		dial(t, s).expect("PING", "+PONG")
		require.Equal(t, len(engine.arrived), minPermits)

		engine.release()
		for _, k := range crowd {
			k.send(strings.Repeat(request, 20))
		}
		for _, k := range crowd {
			k.want(slices.Repeat(replies, 21)...)
		}
		requireNoPermits(t, s)
	}
}

func requireNoPermits(t *testing.T, s *Server) {
	require.Eventually(t, "unused permits", func() bool {
		held, waiting := countPermits(s)
		return held+waiting == 0
	})
}

func TestOnlyRunningCommandsOnKeysHoldPermits(t *testing.T) {
	for name, request := range map[string]string{
		"blocked": "BLPOP q 0\r\n", "paused": "SET k v\r\n", "uploading": "SET k", "without keys": "DBSIZE\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			s, engine, crowd := startCrowdedPort(t)
			other := dial(t, s)
			if name == "paused" {
				other.expect("CLIENT PAUSE 100000 WRITE", "+OK")
			}
			engine.holdReplies()
			for _, k := range crowd {
				k.send("PING\r\n" + request)
				k.want("+PONG")
			}
			requireNoPermits(t, s)
			if name == "blocked" { // the map can't cancel a wait
				require.Eventually(t, "all pops", func() bool { return len(engine.arrived) == len(crowd) })
				engine.release()
			}
		})
	}
}

// fillPermitQueue returns a port with more commands than permits, whose engine does not reply.
func fillPermitQueue(t *testing.T) (s *Server, engine *mapEngine, crowd []*testClient) {
	s, engine, crowd = startCrowdedPort(t)
	engine.holdReplies()
	for _, k := range crowd {
		k.send("SET k v\r\n")
	}
	require.Eventually(t, "a full queue", func() bool {
		_, waiting := countPermits(s)
		return waiting == len(crowd)-minPermits
	})
	return s, engine, crowd
}

func TestCommandsOfClosedClientsReachTheCore(t *testing.T) {
	s, engine, crowd := fillPermitQueue(t)
	for _, k := range crowd {
		k.conn.Close()
	}
	require.Eventually(t, "all commands", func() bool { return len(engine.arrived) == len(crowd) })
	engine.release()
	requireNoPermits(t, s)
}

func TestKilledClientsReturnTheirPermits(t *testing.T) {
	s, _, _ := fillPermitQueue(t)
	for _, c := range s.connections() {
		c.close(reasonIdle)
	}
	requireNoPermits(t, s)
}
