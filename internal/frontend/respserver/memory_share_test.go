package respserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/sys/heaproom"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

func startPortWithTotal(t *testing.T, total int64) *Server {
	s, _ := startPort(t, func(c *Config) { c.Settings.Core.TotalBytes = total })
	return s
}

func TestCachesFollowTotal(t *testing.T) {
	for _, total := range []int64{256 << 10, 1 << 20} {
		s := startPortWithTotal(t, total)
		s.withBroker(func(b *pubsub.Broker) {
			b.Track(1, pubsub.Tracker{})
			for i := range total / 100 {
				b.TrackKey(1, fmt.Appendf(nil, "%0100d", i))
			}
		})
		for i := range total / 1000 {
			code, _ := script.Compile(fmt.Appendf(nil, "return %-1000d", i))
			(*host)(s).WithScripts(func(c *script.Cache) { c.Add(code) })
		}
		expectUse := func(want int64) {
			t.Helper()
			for range evictionShare {
				s.fitTables()
			}
			if used := s.ClientBytes(); used > want || used < want*9/10 {
				t.Errorf("caches use %d bytes of %d, want about %d", used, total, want)
			}
		}
		expectUse(total/trackingShare + total/scriptShare)
		s.ShareMemory(total, -total)
		expectUse((total/trackingShare + total/scriptShare) / 4)
	}
}

func TestSubscriptionsFollowTotal(t *testing.T) {
	for _, total := range []int64{256 << 10, 1 << 20} {
		s := startPortWithTotal(t, total)
		s.ShareMemory(total, -total) // which must not matter
		s.fitTables()
		s.withBroker(func(b *pubsub.Broker) {
			for i := int64(0); i < total/100 && b.Subscribe(1, pubsub.Channel, fmt.Sprint(i)); i++ {
			}
		})
		s.fitTables()
		if used := s.ClientBytes(); used < total/2 || used > total {
			t.Errorf("subscriptions use %d bytes of %d", used, total)
		}
	}
}

// Clients share the room for their state. One that needs little is never refused.
func TestStateFollowsTotal(t *testing.T) {
	const total = 256 << 10
	s := startPortWithTotal(t, total)
	setName := "CLIENT SETNAME " + strings.Repeat("x", total/8)
	first, second := dial(t, s), dial(t, s)
	first.expect(setName, "+OK")
	first.expect("PING", "+PONG")
	second.send(setName + "\r\n")
	if reply := second.line(); !strings.Contains(reply, "memory limit") {
		t.Errorf("the second name gets %q", reply)
	}
	s.ShareMemory(1, 0)
	second.expect("CLIENT SETNAME short", "+OK")
	s.ShareMemory(total, 0)
	s.connections()[0].close(reasonKilled)
	require.Eventually(t, "the teardown", func() bool { return s.ConnCount() == 1 })
	require.Equal(t, s.ClientBytes(), connectionBytes)
	second.expect(setName, "+OK")
}

// A listing gets what the replies of other clients leave.
func TestListingsShareRoom(t *testing.T) {
	const total = 256 << 10
	s := startPortWithTotal(t, total)
	k, key := dial(t, s), strings.Repeat("x", total/16)
	k.expect("SET "+key+" v", "+OK")
	k.expect("KEYS *", "*1", fmt.Sprint("$", len(key)), key)
	s.replies.used.Add(s.replies.limit + total - total/unlistedShare)
	k.send("KEYS *\r\n")
	if reply := k.line(); !strings.Contains(reply, "memory limit") {
		t.Errorf("KEYS gets %q", reply)
	}
}

func TestSlowLogClipsNames(t *testing.T) {
	h := (*host)(startPortWithTotal(t, 0))
	h.AddSlowCommand(resp.SlowCommand{Name: strings.Repeat("x", 1<<20)})
	require.Equal(t, len(h.SlowLog()[0].Name), maxLoggedName)
}

// Commands with many keys wait as bytes while another large request has the overdraft.
func TestManyKeysWaitForTheRequestBudget(t *testing.T) {
	s, _ := startPort(t, func(c *Config) { c.Settings.RequestBytes = 4 << 20 })
	other := &openAccount(&s.requests, 4<<20).requestAccount
	require.Equal(t, s.requests.mayRead(other, nextInput{}), true)
	heavy, light := dial(t, s), dial(t, s)
	heavy.send("DEL" + strings.Repeat(" k", 5000) + "\r\nPING\r\n")
	require.Eventually(t, "the wait for the overdraft", func() bool {
		holder, _ := s.requests.findObstacle()
		return holder == other
	})
	light.expect("DEL"+strings.Repeat(" k", 1000), ":0")
	s.requests.charge(other, requestUsage{})
	heavy.want(":0", "+PONG")
	require.Eventually(t, "an unused budget", func() bool { return s.requests.used() == 0 })
}

func TestConnectionsFollowTotal(t *testing.T) {
	const fitting = 4
	events := make(chan Event, 10)
	s, _ := startPort(t, func(c *Config) {
		c.Settings.Core.TotalBytes = fitting * idleConnectionBytes
		collectEvents(events)(c)
	})
	s.ShareMemory(1, 0) // as for an index
	for range fitting {
		dial(t, s).expect("PING", "+PONG")
	}
	dial(t, s).want("-ERR max number of clients reached")
	wantClosed(t, events, reasonMemoryLimit)
	s.ShareMemory(2*fitting*idleConnectionBytes, 0)
	dial(t, s).expect("PING", "+PONG")
}

// A pool opens its connections before it uses them, so the heap does not show yet what they will hold.
func TestIdleConnectionsLeaveRoomForTheirWork(t *testing.T) {
	const limit = 64 << 30 // far above the heap of the tests
	setLimit := func(bytes int64) { heaproom.SetLimit(hostfs.MemoryLimit{Bytes: bytes, Source: hostfs.FromMachine}, 0) }
	setLimit(limit)
	defer setLimit(1 << 50)
	s := startPortWithTotal(t, 2*idleConnectionBytes) // only the first connection needs no free memory
	s.ShareMemory(limit/busyAllowances*allowanceShare, 0)
	dial(t, s).expect("PING", "+PONG")
	dial(t, s).want("-ERR max number of clients reached")
	s.ShareMemory(limit/busyAllowances*allowanceShare/2, 0)
	dial(t, s).expect("PING", "+PONG")
}

func TestConnectionsCountTheBuffersOfTLS(t *testing.T) {
	const fitting = 3
	s := startTLSPort(t, func(c *Config) { c.Settings.Core.TotalBytes = fitting * (idleConnectionBytes + netpoll.TLSBytes) })
	silent := require.Dial(t, s.TLSAddr().String()) // a handshake counts too
	clients := []*testClient{dialTLS(t, s), dialTLS(t, s)}
	for _, k := range clients {
		k.expect("PING", "+PONG")
	}
	dialTLS(t, s).want("-ERR max number of clients reached")
	silent.Close()
	for _, k := range clients {
		k.expect("QUIT", "+OK")
		k.conn.Close()
	}
	require.Eventually(t, "the release of that memory", func() bool { return s.memory.tls.Load() == 0 })
}

func TestConnectionsAndSubscriptionsShareTotal(t *testing.T) {
	const total, fitting = 40 * idleConnectionBytes, 30
	subscribe := func(s *Server) (bytes int) {
		s.fitTables()
		s.withBroker(func(b *pubsub.Broker) {
			for i := 0; b.Subscribe(1, pubsub.Channel, fmt.Sprint(i)); i++ {
			}
			bytes = b.SubscriptionMemory()
		})
		return bytes
	}
	connect := func(s *Server, n int) {
		for range n {
			dial(t, s).expect("PING", "+PONG")
		}
	}
	s, _ := startPort(t, func(c *Config) { c.Settings.Core.TotalBytes = total })
	connect(s, fitting)
	require.Equal(t, subscribe(s)/idleConnectionBytes, 9)
	require.Equal(t, s.CountBorrowedBytes(), 0)
	s.ShareMemory(2*total, 0)
	connect(s, 5)
	require.Equal(t, s.CountBorrowedBytes()/idleConnectionBytes, 4)

	s, _ = startPort(t, func(c *Config) { c.Settings.Core.TotalBytes = total })
	require.Equal(t, subscribe(s)/idleConnectionBytes, fitting-1)
	connect(s, 10)
	dial(t, s).want("-ERR max number of clients reached")
}

// Each kind of request stays incomplete, or waits for the overdraft. No client then holds more than a few allowances.
func TestExemptionsFollowTotal(t *testing.T) {
	const clients, length, allowance = 16, 100_000, 2 << 10
	for name, request := range map[string]string{
		"value":       fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s", 2*length, strings.Repeat("v", length)),
		"transaction": "MULTI\r\n" + strings.Repeat("SET k "+strings.Repeat("v", 1000)+"\r\n", length/1000),
		"keys":        "DEL" + strings.Repeat(" k", 500) + "\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := startPort(t, func(c *Config) {
				c.Settings.Core.TotalBytes, c.Settings.RequestBytes = clients*allowanceShare*allowance, 64<<10
			})
			other := &openAccount(&s.requests, 1<<20).requestAccount
			require.Equal(t, s.requests.mayRead(other, nextInput{}), true)
			var crowd []*testClient
			for range clients {
				crowd = append(crowd, dial(t, s))
			}
			require.Eventually(t, "all connections", func() bool { return s.ConnCount() == clients })
			for _, k := range crowd {
				k.send(request)
			}
			for _, c := range s.connections() {
				require.Eventually(t, "the backpressure", c.throttled.Load)
				c.mu.Lock()
				held := c.mu.session.HeldBytes()
				if in := c.mu.spooled; in != nil {
					held += in.bytes
				}
				c.mu.Unlock()
				if held > 6*allowance {
					t.Errorf("a client holds %d bytes", held)
				}
			}
		})
	}
}
