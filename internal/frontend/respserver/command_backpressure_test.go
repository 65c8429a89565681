package respserver

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Pipelines of short commands stay within the command budget together, also while other budgets have taken the
// router's total, and each of them advances.
func TestPendingCommandsAreLimited(t *testing.T) {
	const clients, commands = 4, 1000
	s, e := startPort(t, func(c *Config) { c.Settings.RequestBytes = minCommandBudget })
	s.ShareMemory(0)
	e.holdReplies()
	var all []*testClient
	pending := 0
	for range clients {
		k := dial(t, s)
		k.send(strings.Repeat("SET k v\r\n", commands))
		all = append(all, k)
		<-e.arrived
		e.mu.Lock() // waits for the rest of the batch
		for len(e.arrived) > 0 {
			<-e.arrived
		}
		pending = len(e.held)
		e.mu.Unlock()
	}
	if pending >= commands {
		t.Errorf("%d commands are pending with a budget of 1 MiB", pending)
	}
	e.release()
	for _, k := range all {
		for range commands {
			k.want("+OK")
		}
	}
}

// The overdraft completes one command, and then passes to another connection.
func TestOverdraftEndsWithItsCommand(t *testing.T) {
	const value, rest = 4 << 20, 60_000
	var b requestBudget
	b.init(100_000)
	first, second := &Conn{}, &Conn{}
	b.charge(first, 0, value)
	b.charge(second, 0, rest)
	require.Equal(t, b.mayRead(first, value, false), true)
	require.Equal(t, b.mayRead(first, value, true), false)
	require.Equal(t, b.mayRead(second, rest, false), false)
	require.Equal(t, len(b.charge(first, value, rest)), 2)
	require.Equal(t, b.mayRead(second, rest, false), true)
}

// The engine flushes outside its lock, so a flush may follow the connection's teardown.
func TestLateFlushChargesNothing(t *testing.T) {
	s, e := startPort(t, func(*Config) {})
	e.holdReplies()
	dial(t, s).send("SET k " + strings.Repeat("v", 2*exemptBytes) + "\r\n")
	<-e.arrived
	e.mu.Lock()
	id := e.held[0].r.Conn
	e.mu.Unlock()
	c := s.findConn(id)
	c.close(reasonKilled)
	require.Eventually(t, "the teardown", func() bool { return s.ConnCount() == 0 })
	c.collect()
	require.Equal(t, s.ClientBytes(), 0)
}

// A connection that asks at the right moment must not pass those that have waited for the overdraft.
func TestOverdraftIsPassedInOrder(t *testing.T) {
	const holds = 1 << 20
	var b requestBudget
	b.init(holds)
	conns := []*Conn{{}, {}, {}, {}}
	for i, c := range conns {
		b.charge(c, 0, holds)
		require.Equal(t, b.mayRead(c, holds, false), i == 0)
	}
	b.charge(conns[1], holds, 0) // it disconnects
	conns = slices.Delete(conns, 1, 2)
	for turn := range 2 * len(conns) {
		holder, next := conns[turn%len(conns)], conns[(turn+1)%len(conns)]
		woken := b.charge(holder, holds, 0)
		require.Equal(t, slices.Contains(woken, next), true)
		b.charge(holder, 0, holds)
		require.Equal(t, b.mayRead(holder, holds, false), false)
		for _, c := range woken {
			require.Equal(t, b.mayRead(c, holds, false), c == next)
		}
	}
}

// A blocked client may wait for a push that needs the overdraft.
func TestBlockedClientPassesTheOverdraft(t *testing.T) {
	s, e := startPort(t, func(c *Config) { c.Settings.RequestBytes = exemptBytes })
	worker, producer := dial(t, s), dial(t, s)
	e.holdReplies()
	key, value := strings.Repeat("k", 2*exemptBytes), strings.Repeat("v", 1<<18)
	worker.send(fmt.Sprintf("*3\r\n$5\r\nBLPOP\r\n$%d\r\n%s", len(key), key))
	require.Eventually(t, "the overdraft", func() bool {
		s.requests.mu.Lock()
		defer s.requests.mu.Unlock()
		return s.requests.mu.overdraft != nil
	})
	worker.send("\r\n$1\r\n0\r\n" + strings.Repeat("PING\r\n", exemptBytes/4))
	<-e.arrived
	producer.send(set("k", len(value)) + value + "\r\n")
	<-e.arrived
	e.release()
}
