package respserver

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// testAccount counts its wake-ups.
type testAccount struct {
	requestAccount
	woken int
}

func openAccount(b *requestBudget, bytes int64) *testAccount {
	a := new(testAccount)
	a.wake = func() { a.woken++ }
	b.charge(&a.requestAccount, requestUsage{bytes: bytes})
	return a
}

func (b *requestBudget) underPressure() bool {
	_, isUrgent := b.findObstacle()
	return isUrgent
}

func TestRequestBackpressureStopsLargeSenders(t *testing.T) {
	var b requestBudget
	b.init(100_000)
	big, other := openAccount(&b, 90_000), openAccount(&b, 80_000)
	require.Equal(t, b.mayRead(&big.requestAccount, nextInput{}), true)
	require.Equal(t, b.mayRead(&other.requestAccount, nextInput{}), false)
	b.charge(&big.requestAccount, requestUsage{})
	require.Equal(t, other.woken, 1)
	require.Equal(t, b.mayRead(&other.requestAccount, nextInput{}), true)
	require.Equal(t, b.used(), 80_000)
}

// The overdraft completes one command, and then passes to another connection, however much of the next has arrived.
func TestOverdraftEndsWithItsCommand(t *testing.T) {
	const value, rest = 100_000, 60_000
	var b requestBudget
	b.init(value)
	first, second := openAccount(&b, value), openAccount(&b, rest)
	require.Equal(t, b.mayRead(&first.requestAccount, nextInput{}), true)
	b.charge(&first.requestAccount, requestUsage{bytes: value + rest, commands: 1, busy: true})
	require.Equal(t, b.mayRead(&first.requestAccount, nextInput{awaitsRouter: true}), false)
	require.Equal(t, b.mayRead(&second.requestAccount, nextInput{}), false)
	b.charge(&first.requestAccount, requestUsage{bytes: rest, commands: 1})
	require.Equal(t, second.woken, 1)
	require.Equal(t, b.mayRead(&second.requestAccount, nextInput{}), true)
}

// A pipeline that fits into the budget need never drain, so it must not keep the overdraft from a large value.
func TestSteadyPipelinePassesTheOverdraft(t *testing.T) {
	const limit, pipeline = 8 << 20, 100_000
	var b requestBudget
	b.init(limit)
	steady, large, other := openAccount(&b, pipeline), openAccount(&b, limit/2), openAccount(&b, limit)
	require.Equal(t, b.mayRead(&steady.requestAccount, nextInput{}), true)
	b.charge(&steady.requestAccount, requestUsage{bytes: pipeline, commands: 1, busy: true})
	b.charge(&other.requestAccount, requestUsage{})
	require.Equal(t, b.mayRead(&large.requestAccount, nextInput{}), false)
	require.Equal(t, b.mayRead(&steady.requestAccount, nextInput{awaitsRouter: true}), true)
	require.Equal(t, b.mayRead(&large.requestAccount, nextInput{}), true)
}

// A connection that asks at the right moment must not pass those that have waited for the overdraft.
func TestOverdraftIsPassedInOrder(t *testing.T) {
	const holds = 1 << 20
	var b requestBudget
	b.init(holds)
	var all []*testAccount
	for i := range 4 {
		all = append(all, openAccount(&b, holds))
		require.Equal(t, b.mayRead(&all[i].requestAccount, nextInput{}), i == 0)
	}
	b.charge(&all[1].requestAccount, requestUsage{}) // it disconnects
	all = slices.Delete(all, 1, 2)
	for turn := range 2 * len(all) {
		holder, next := all[turn%len(all)], all[(turn+1)%len(all)]
		next.woken = 0
		b.charge(&holder.requestAccount, requestUsage{})
		require.Equal(t, next.woken, 1)
		b.charge(&holder.requestAccount, requestUsage{bytes: holds})
		require.Equal(t, b.mayRead(&holder.requestAccount, nextInput{}), false)
		for _, a := range all {
			require.Equal(t, b.mayRead(&a.requestAccount, nextInput{}), a == next)
		}
	}
}

// Grants take half of the limit, and long commands leave a part of that to short ones.
func TestGrantsLeaveRoomForShortCommands(t *testing.T) {
	const limit, holds = 64 << 20, 20_000
	var b requestBudget
	b.init(limit)
	require.Equal(t, b.mayRead(&openAccount(&b, limit).requestAccount, nextInput{}), true) // with the overdraft
	countGrants := func(length int64) (n int) {
		for b.mayRead(&openAccount(&b, holds).requestAccount, nextInput{arrived: length - holds}) {
			n++
		}
		return n
	}
	require.Equal(t, countGrants(4<<20), 7)
	require.Equal(t, countGrants(1<<20), 3)
	require.Equal(t, countGrants(1<<18), 3)
}

// A blocked client may wait for a push that needs the overdraft.
func TestBlockedClientPassesTheOverdraft(t *testing.T) {
	s, e := startPort(t, func(c *Config) { c.Settings.RequestBytes = exemptBytes })
	worker, producer := dial(t, s), dial(t, s)
	e.holdReplies()
	key, value := strings.Repeat("k", 2*exemptBytes), strings.Repeat("v", 1<<18)
	worker.send(fmt.Sprintf("*4\r\n$5\r\nBLPOP\r\n$%d\r\n%s", len(key), key))
	require.Eventually(t, "the read", func() bool { return s.requests.used() > 0 })
	worker.send(fmt.Sprintf("\r\n$%d\r\n%s", len(key), key)) // which the spool refuses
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
