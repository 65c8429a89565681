package coord

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/allocs"
)

// laneBytes allows for the requests in flight, whose number does not depend on the transaction.
const txnParts, laneBytes = 5000, 3 << 19

// txnShape is a transaction of txnParts parts, in which # stands for the part's number and $ for a value.
type txnShape struct {
	prefix, part string
	valueBytes   int
	keysExist    bool
	maxPart      int64 // bytes that a part may count
}

func (s txnShape) format(part string, i int) string {
	return strings.NewReplacer("#", fmt.Sprint(i), "$", strings.Repeat("v", s.valueBytes)).Replace(part)
}

func (s txnShape) buildInput(q *queueRig) step.Input {
	parts := make([]string, txnParts)
	for i := range parts {
		parts[i] = s.format(s.part, i)
	}
	if s.prefix != "" {
		return q.input("a " + s.prefix + " " + strings.Join(parts, " "))
	}
	in := q.input("a " + strings.Join(parts, " & "))
	in.Shared = true
	return in
}

// measureCommit returns the most that a transaction has counted and used, up to the journal's copy of its commit.
func measureCommit(t *testing.T, s txnShape) (counted, used int64) {
	q := newQueueRig(t)
	q.core.base.Config.TxnBytes, q.core.base.Config.TotalBytes = 1<<29, 1
	q.core.base.Config.MaxTxnLoan, q.e.SpareBytes = 1<<29, 1<<29 // which leaves no spare memory for names
	q.core.base.Config.HotBytes = 0
	for i := 0; s.keysExist && i < txnParts; i += 100 {
		var writes []step.Input
		for j := range 100 {
			writes = append(writes, q.input(s.format("a set key:# $", i+j)))
		}
		q.deliver(writes...)
		q.settle()
	}
	q.replies = nil
	before, hasCommitted := allocs.Live(), false
	measure := func() {
		var batch int64
		for i := range q.e.Journal {
			op := &q.e.Journal[i]
			batch += int64(op.Key.To-op.Key.From) + int64(len(op.FindValue(q.e.JournalBytes)))
		}
		if !hasCommitted {
			counted, used = max(counted, q.core.work.TxnBytes), max(used, allocs.Live()-before+batch)
		}
		hasCommitted = hasCommitted || batch > 1000
	}
	isAnswered := false
	q.onReply = func(r step.Reply) { isAnswered = r.Code != step.ReplyFault && r.Code != command.Error }
	q.deliver(s.buildInput(q))
	q.onStep = measure // the input is garbage now
	for waited := 0; !isAnswered && waited < 10_000; waited += 10 {
		q.settle()
		q.wait(10)
	}
	if !isAnswered {
		t.Fatal("the transaction has not succeeded")
	}
	return counted, used
}

// The budget must count what a transaction uses, and that must be little.
func TestTransactionsCountTheirMemory(t *testing.T) {
	for _, s := range []txnShape{
		{prefix: "del", part: "key:#", valueBytes: 10, keysExist: true, maxPart: 1400},
		{prefix: "mget", part: "key:#", valueBytes: 10, keysExist: true, maxPart: 1400},
		{prefix: "mset", part: "key:# $", valueBytes: 10, maxPart: 1500},
		{prefix: "mset", part: strings.Repeat("k", 1000) + "# $", valueBytes: 10, maxPart: 9000},
		{part: "set key:# $", valueBytes: 10, maxPart: 1700},
		{part: "set key:# $", valueBytes: 1000, maxPart: 5000},
		{part: "set key:# $", valueBytes: 5000, maxPart: 17_000},
		{part: "append key:# $", valueBytes: 1000, keysExist: true, maxPart: 8500},
		{part: "hset key:# f $", valueBytes: 1000, maxPart: 5500},
		{part: "expire key:# 100", valueBytes: 1000, keysExist: true, maxPart: 5000},
		{part: "incr counter", maxPart: 320},
	} {
		counted, used := measureCommit(t, s)
		report := t.Logf
		if used > counted+laneBytes || counted > txnParts*s.maxPart {
			report = t.Errorf
		}
		report("%s %.20s with %d bytes: each part counts %d bytes, and uses %d", s.prefix, s.part, s.valueBytes, counted/txnParts, used/txnParts)
	}
}

// No budget counts a transaction that has ended, so the next one may need all of its memory.
func TestEndedTransactionKeepsNoMemory(t *testing.T) {
	for _, s := range []txnShape{
		{prefix: "exists", part: strings.Repeat("k", 1000) + "#"},
		{part: "set key:# $", valueBytes: 1000},
	} {
		q := newQueueRig(t)
		cfg := &q.core.base.Config
		cfg.TxnBytes, cfg.HotBytes, cfg.ReplicatedJournal = 64<<20, 0, true // so a bulk transaction has a turn
		q.onReply = func(step.Reply) {}
		before := allocs.Live()
		q.deliver(s.buildInput(q))
		q.settle()
		q.wait(200)
		q.due, q.stored, q.disk, q.e = nil, nil, nil, step.Effects{}
		if kept := allocs.Live() - before; q.core.work.TxnBytes > 0 || kept > 2*laneBytes {
			t.Errorf("%s %.20s: %d bytes are counted, and %d are in use", s.prefix, s.part, q.core.work.TxnBytes, kept)
		}
	}
}

// The next transaction can arrive before the next tick, which is a heartbeat away in an idle router.
func TestTransactionReleasesItsOperationsWithItsReply(t *testing.T) {
	for _, budget := range []int64{6 << 20, 64 << 20} { // it is refused while it runs, or it commits
		q := newQueueRig(t)
		q.core.base.Config.TxnBytes = budget
		kept := -1
		q.onReply = func(step.Reply) {
			kept = 0
			q.core.work.Ops.Each(func(*rounds.Op) { kept++ })
		}
		q.deliver(txnShape{prefix: "mset", part: "key:# $", valueBytes: 10}.buildInput(q))
		q.settle()
		q.wait(200)
		if kept < 0 || kept > txnParts/10 {
			t.Errorf("with a budget of %d bytes, the pool has %d operations at the reply", budget, kept)
		}
	}
}

// A budget must admit the same keys as in release 0.6.1. A total of 1 leaves no spare memory, like a full container.
func TestBudgetAdmitsLongKeys(t *testing.T) {
	for _, c := range []struct {
		length int
		total  int64
	}{{10, 1}, {200, 1}, {400, 1}, {1000, 1}, {2000, 1 << 30}} {
		q, length := newQueueRig(t), c.length
		cfg := &q.core.base.Config
		cfg.TotalBytes, cfg.TxnBytes = c.total, int64(txnParts*(1800+4*length))
		var reply step.Reply
		q.onReply = func(r step.Reply) { reply = r }
		q.deliver(txnShape{prefix: "mset", part: strings.Repeat("k", length) + "# v"}.buildInput(q))
		for range 100 {
			q.settle()
			q.wait(10)
		}
		if reply.Code != command.OK || reply.Conn == 0 {
			t.Errorf("keys of %d bytes get %+v", length, reply)
		}
	}
}

func TestBlockingCommandReadsFewKeysAtOnce(t *testing.T) {
	q := newQueueRig(t)
	q.core.base.Config.TxnBytes = 1 << 20
	var keys strings.Builder
	for i := range txnParts {
		fmt.Fprint(&keys, " queue:", i)
	}
	most := 0
	q.onStep = func() { most = max(most, q.core.work.Ops.Live) }
	q.deliver(q.input("a blpop" + keys.String() + " 0"))
	q.settle()
	if blocked := q.core.work.Waiters.Blocked; blocked != 1 || most == 0 || most > txnParts/2 {
		t.Errorf("%d clients are blocked, after up to %d reads at once", blocked, most)
	}
}

// Each comparison of a cached key with its replicas is a request, which no budget counts.
func TestLargeReadLeavesFewComparisons(t *testing.T) {
	q, mget := newQueueRig(t), txnShape{prefix: "mget", part: "key:#"}
	q.core.base.Config.MaxTxnWindow, q.core.base.Config.HotBytes = 100, 8<<20
	q.onReply = func(step.Reply) {}
	most := 0
	q.onStep = func() { most = max(most, q.core.work.Requests.Load()) }
	for _, s := range []txnShape{{prefix: "mset", part: "key:# v"}, mget, mget, mget} {
		q.deliver(s.buildInput(q))
		q.settle()
		q.wait(1500)
	}
	if most < 100 || most > txnParts/5 {
		t.Errorf("up to %d requests were in progress", most)
	}
}
