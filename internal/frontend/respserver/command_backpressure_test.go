package respserver

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Pipelines of short commands stay within the command budget together, also while other budgets have taken the
// router's total, and each of them advances.
func TestPendingCommandsAreLimited(t *testing.T) {
	const clients, commands = 4, 1000
	s, e := startPort(t, func(c *Config) { c.Settings.RequestBytes = minCommandBudget })
	s.ShareMemory(1<<30, 0)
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
