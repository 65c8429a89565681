package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

const bulkBytes = 1000

func lowerBulkSize(c *step.Config) { c.ReplicatedJournal, c.MinBulkBytes = true, bulkBytes }

// newBulkHarness returns a store in which only the servers know that the key a is 1.
func newBulkHarness(t *testing.T) *harness {
	s := newHarness(t, lowerBulkSize)
	s.want("OK", "set a 1")
	s.restart()
	s.Pass(1000)
	return s
}

func (s *harness) holdResponses(hold bool) {
	for _, srv := range s.Servers {
		srv.HoldOut = hold
	}
}

// sendBulk sends a bulk transaction of a new client, which increments one key and sets another.
func (s *harness) sendBulk(counter, large string) uint64 {
	s.conn++
	return s.send(false, "incr "+counter, "set "+large+" "+strings.Repeat("x", bulkBytes))
}

// commitOnce syncs the steps that wait for the held journal.
func (s *harness) commitOnce() {
	s.Router.commit(len(s.Router.steps))
	s.Pass(2 * step.TickInterval)
}

// TestBulkTransactionsTakeTurns checks that small requests wait for at most one bulk commit, even if they use a key of
// the next bulk transaction.
func TestBulkTransactionsTakeTurns(t *testing.T) {
	const bulkClients = 3
	s := newHarness(t, lowerBulkSize)
	s.Router.HoldSync = true
	s.OnStep = func(e *step.Effects) {
		for _, wait := range e.MemoryWaits {
			if millis := wait.Nanos / 1e6; millis > step.TickInterval {
				t.Errorf("a turn counts as a wait of %d ms for memory", millis)
			}
		}
	}
	var bulk []uint64
	for n := range bulkClients {
		bulk = append(bulk, s.sendBulk(fmt.Sprint("small", n), fmt.Sprint("large", n)))
		s.Pass(step.TickInterval)
	}
	s.conn++
	small := s.send(false, "mset small1 2 other 2")
	s.Pass(2 * step.TickInterval)
	var order []uint64
	for range 3 * bulkClients {
		s.commitOnce()
		before := len(order)
		for _, tag := range append(bulk, small) {
			if s.answers[tag] != "" && !slices.Contains(order, tag) {
				order = append(order, tag)
			}
		}
		if len(order) > before+1 {
			t.Errorf("the transactions %v share a sync", order[before:])
		}
	}
	if want := []uint64{bulk[0], small, bulk[1], bulk[2]}; !slices.Equal(order, want) {
		t.Errorf("the transactions reply in the order %v, want %v", order, want)
	}
	s.Router.HoldSync = false
	s.requireIdle()
}

// Turns apply to one container too, but not to a single router whose servers have their own disks.
func TestLayoutsWithBulkTurns(t *testing.T) {
	for serversOnJournalDisk, wantSteps := range map[uint64]int{0b111: 3, 0: 2} {
		s := newHarness(t, func(c *step.Config) { c.ServersOnJournalDisk, c.MinBulkBytes = serversOnJournalDisk, bulkBytes })
		s.Router.HoldSync = true
		s.sendBulk("a", "large")
		s.Pass(step.TickInterval)
		second := s.sendBulk("b", "larger")
		s.Pass(step.TickInterval)
		steps := 0
		for ; s.answers[second] == "" && steps < 10; steps++ {
			s.commitOnce()
		}
		require.Equal(t, steps, wantSteps)
		s.Router.HoldSync = false
		s.requireIdle()
	}
}

// A bulk transaction's turn lasts until the servers have its records, but a hung one ends it within its deadline.
func TestBulkTurnWaitsForServers(t *testing.T) {
	s := newHarness(t, lowerBulkSize)
	hung := s.Servers[0]
	hung.HoldSync = true
	first := s.sendBulk("a", s.keyOn(hung.number, "large"))
	s.Pass(step.TickInterval)
	second := s.sendBulk("b", "large")
	s.Pass(s.Config.DeadlineMillis / 4)
	if s.answers[first] == "" || s.answers[second] != "" {
		t.Fatalf("the transactions have the replies %q and %q, want only the first", s.answers[first], s.answers[second])
	}
	s.Pass(s.Config.DeadlineMillis / 2)
	require.Equal(t, s.answers[second], s.answers[first])
	hung.HoldSync = false
	s.requireIdle()
}

// The journal is without the hints of one bulk transaction before it gets those of the next.
func TestBulkHintsEndBetweenTurns(t *testing.T) {
	s := newHarness(t, lowerBulkSize)
	s.Router.HoldSync = true
	first, second := s.sendBulk("a", "large"), s.sendBulk("b", "larger")
	s.Pass(step.TickInterval)
	s.commitOnce()
	s.commitOnce()
	if hints := s.Router.Debts(); s.answers[first] == "" || s.answers[second] != "" || len(hints) > 0 {
		t.Errorf("after two syncs, the replies are %q and %q, and the hints %q", s.answers[first], s.answers[second], hints)
	}
	s.Router.HoldSync = false
	s.requireIdle()
}

// A request that has waited for the reads of a bulk transaction does not wait for its commit too.
func TestBulkTransactionLetsOthersPassOnce(t *testing.T) {
	s := newBulkHarness(t)
	s.Router.HoldSync = true
	s.holdResponses(true)
	bulk := s.sendBulk("a", "large")
	s.conn++
	read := s.startCommand("get a")
	s.Settle()
	require.Equal(t, s.answers[read], "")
	s.holdResponses(false)
	s.Pass(2 * step.TickInterval)
	if !strings.Contains(s.answers[read], "1") || s.answers[bulk] != "" {
		t.Errorf("before the commit, the read has the reply %q, and the transaction %q", s.answers[read], s.answers[bulk])
	}
	s.Router.HoldSync = false
	s.requireIdle()
}

// A write that queues during the reads of a bulk transaction does not make its WATCH fail.
func TestWatchedBulkTransactionLetsNoWritePass(t *testing.T) {
	s := newBulkHarness(t)
	s.want("OK", "watch large")
	s.holdResponses(true)
	bulk := s.send(true, "incr a", "set large "+strings.Repeat("x", bulkBytes))
	s.conn++
	s.startCommand("set large small")
	s.Settle()
	s.holdResponses(false)
	s.requireIdle()
	require.Equal(t, s.answers[bulk], "[2 OK]")
}

// A bulk transaction that has given up its keys keeps its turn, although a later one has locked them meanwhile.
func TestRecalledBulkTransactionIsNotPassed(t *testing.T) {
	s := newBulkHarness(t)
	s.Router.HoldSync = true
	s.sendBulk("b", "large")
	s.Pass(step.TickInterval)
	recalled := s.sendBulk("b", "large")
	s.Pass(step.TickInterval)
	s.commitOnce()
	s.holdResponses(true)
	later := s.sendBulk("a", "large")
	s.Pass(step.TickInterval)
	s.commitOnce()
	s.holdResponses(false)
	s.Pass(step.TickInterval)
	s.commitOnce()
	if s.answers[recalled] == "" || s.answers[later] != "" {
		t.Errorf("the replies are %q and %q, want only the first", s.answers[recalled], s.answers[later])
	}
	s.Router.HoldSync = false
	s.requireIdle()
}

// The journal gets the values of a bulk transaction without a copy, whether it has read or set them. Later commands
// reuse the operations before the commit, and must leave those values alone.
func TestBulkTransactionSharesItsValues(t *testing.T) {
	const keys, valueBytes = 4, 10_000
	s := newHarness(t, lowerBulkSize)
	value := strings.Repeat("v", valueBytes)
	for _, line := range formatEach(keys, "set k%d "+value) {
		s.want("OK", line)
	}
	s.Pass(1000)
	shared := 0
	s.OnStep = func(e *step.Effects) {
		for _, op := range e.Journal {
			shared += len(op.Shared)
		}
		if len(e.JournalBytes) >= valueBytes {
			t.Errorf("a step copies %d bytes to the journal", len(e.JournalBytes))
		}
	}
	s.Router.HoldSync = true
	s.send(false, append(formatEach(keys, "expire k%d 3600"), "set new "+value)...)
	s.Pass(step.TickInterval)
	s.OnStep = nil
	require.Equal(t, shared, (keys+1)*valueBytes)
	for _, line := range formatEach(2*keys, "getset k%d "+strings.Repeat("w", valueBytes/2)) {
		s.startCommand(line)
		s.Settle()
	}
	s.Router.HoldSync = false
	s.requireIdle()
	s.want(fmt.Sprint(valueBytes), "strlen new")
}

// In one container, the journal alone commits a bulk transaction and the small ones behind it, unless its records take
// much of the memory.
func TestBulkCommitDoesNotWaitForLocalServers(t *testing.T) {
	for largeBytes, wantsReplies := range map[int64]bool{4 * bulkBytes: true, bulkBytes: false} {
		s := newHarness(t, func(c *step.Config) {
			c.ServersOnJournalDisk, c.MinBulkBytes, c.LargeBytes = 0b111, bulkBytes, largeBytes
		})
		for _, srv := range s.Servers {
			srv.HoldSync = true
		}
		bulk := s.send(false, "set a 1", "set large "+strings.Repeat("x", bulkBytes))
		s.conn++
		small := s.send(false, "mset b 1 c 1")
		s.Pass(2 * step.TickInterval)
		require.Equal(t, s.answers[bulk] != "", wantsReplies)
		require.Equal(t, s.answers[small] != "", wantsReplies)
		for _, srv := range s.Servers {
			srv.HoldSync = false
		}
		s.requireIdle()
	}
}

// The database lock holds up the recalled transaction, and waits for the later one, which has kept its keys.
func TestBulkTransactionPassesOneThatWaitsForTheDatabase(t *testing.T) {
	s := newBulkHarness(t)
	s.Router.HoldSync = true
	s.sendBulk("b", "large")
	s.Pass(step.TickInterval)
	recalled := s.sendBulk("a", "larger")
	s.Pass(step.TickInterval)
	later := s.sendBulk("c", "largest")
	s.Pass(step.TickInterval)
	s.conn++
	s.startCommand("get a")
	s.Pass(2 * step.TickInterval)
	s.conn++
	count := s.start("eval : return redis.call('dbsize')")
	s.Pass(step.TickInterval)
	s.Router.HoldSync = false
	s.Pass(s.Config.DeadlineMillis / 2)
	if s.answers[recalled] == "" || s.answers[later] == "" || s.answers[count] == "" {
		t.Errorf("the replies are %q, %q and %q", s.answers[recalled], s.answers[later], s.answers[count])
	}
	s.requireIdle()
}
