package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/require"
)

// configureForJobs selects the production sizes of collections, and a journal that counts as two disks.
func configureForJobs(c *step.Config) {
	c.Trees, c.ReplicatedJournal, c.HotBytes = tree.DefaultConfig(), true, 1<<20
	c.MaxValue, c.LaneBytes, c.LargeBytes, c.TxnBytes = 1<<20, 16<<20, 32<<20, 128<<20
}

func newJobsWorld() *pagedWorld { return newListsWorld(0, configureForJobs) }

func jobCommand(size int) string { return "lpush list " + strings.Repeat("j", size) }

func jobTransaction(size int) step.Input {
	statements := []step.Statement{parseStatement("incr jobs"), parseStatement(jobCommand(size))}
	return step.Input{Kind: step.InRequest, Op: step.OpExec, Conn: 1, Tag: 1, Statements: statements}
}

// Twenty clients push at a time. Each job is written about once to each replica, and not to the journal.
func TestLargePushesShareSyncs(t *testing.T) {
	const clients, waves, countdown = 20, 4, 1 << 30
	for _, size := range []int{10_000, 100_000} {
		for _, push := range []step.Input{commandInput(jobCommand(size)), jobTransaction(size)} {
			x := newJobsWorld()
			var stored, journaled int
			x.OnWrite = func(w *replica.Write) { stored += len(w.Value) }
			x.OnStep = func(e *step.Effects) {
				journaled += len(e.JournalBytes)
				for _, op := range e.Journal {
					journaled += len(op.Shared)
				}
			}
			x.Servers[0].Disk.PowerAt = countdown
			for range waves {
				for push.Conn = 1; push.Conn <= clients; push.Conn++ {
					x.Router.Step(push)
				}
				x.Settle()
			}
			n := int(x.do("llen list").N)
			syncs := countdown - x.Servers[0].Disk.PowerAt
			t.Logf("%d jobs of %d bytes: %d syncs, %d bytes stored, %d journaled", n, size, syncs, stored, journaled)
			if n != clients*waves || syncs > n/3 || stored > n*size*5/2 || journaled > n*size/5 {
				t.Error("jobs are missing, or cost too much")
			}
			x.Close()
		}
	}
}

// A group does not wait long for pages. After a crash, the long record serves every kind of command.
func TestBurstCommitsWithoutItsPages(t *testing.T) {
	const size = 2 * wire.LargeValue
	for _, line := range []string{"rpop list 2", "del list other", "rename list other", "set list v", "pexpire list 1"} {
		x := newJobsWorld()
		x.request(jobTransaction(size))
		x.Pass(100)
		for _, s := range x.Servers {
			s.HoldSync = true
		}
		x.reply = nil
		x.Router.Step(jobTransaction(size))
		if x.Pass(300); x.reply == nil || x.reply.Code != command.Array {
			t.Fatalf("the reply to the push is %+v", x.reply)
		}
		x.Router.Kill()
		for _, s := range x.Servers {
			s.Release()
		}
		require.NoError(t, x.Router.Start())
		if x.Pass(2000); len(x.listRecord()) < size || x.do("llen list").N != 2 {
			t.Fatalf("the record has %d bytes and %d jobs", len(x.listRecord()), x.do("llen list").N)
		}
		x.send(line)
		if r := x.awaitReply(); r.Code == command.Error || r.Code == step.ReplyFault {
			t.Errorf("%s: %+v", line, r)
		}
		x.do("del other")
		require.NoError(t, x.awaitNoPages())
		x.Close()
	}
}

// A round that has read a burst returns its memory before it ends. A read that waits for it must get it.
func TestReadGetsTheMemoryOfABurst(t *testing.T) {
	const size = 2 * wire.LargeValue
	s := newHarness(t, func(c *step.Config) {
		configureForJobs(c)
		c.HotBytes, c.LargeBytes = 0, size
	})
	value := strings.Repeat("v", size)
	s.want("OK", "mset a "+value+" b "+value)
	s.Pass(100)
	push := jobCommand(size)
	tags := []uint64{s.startCommand(push), s.startCommand("getbit b 1")}
	for range 2 {
		tags = append(tags, s.startCommand(push), s.submit(jobTransaction(size)), s.startCommand("getbit a 1"))
	}
	s.requireIdle()
	s.awaitSuccess(tags...)
}

// A reply in a burst's group holds the memory for which the key's next command waits, and the swap is queued behind
// that command. All clients get their replies although no time passes.
func TestBurstDoesNotWaitForItsOwnMemory(t *testing.T) {
	const size = 2 * wire.LargeValue
	s := newHarness(t, func(c *step.Config) {
		configureForJobs(c)
		c.LargeBytes = 4 * size
	})
	push := jobCommand(size)
	s.want("1", push)
	s.Pass(100)
	tags := []uint64{s.send(false, "incr jobs", push, push)}
	for _, line := range []string{push, "rpop list", "lindex list 0"} {
		tags = append(tags, s.startCommand(line))
	}
	s.Settle()
	for i, tag := range tags {
		if _, answered := s.answers[tag]; !answered {
			t.Errorf("request %d has no reply", i)
		}
	}
	s.awaitSuccess(tags...)
	s.requireIdle()
}

func TestSessionIsOneRecord(t *testing.T) {
	x := newJobsWorld()
	defer x.Close()
	for i := range 30 {
		x.do(fmt.Sprint("hset session field", i%10, " ", i, strings.Repeat("v", 1024)))
	}
	if n := x.Router.Vitals().Pages.Checkpoints; n > 0 || x.countRecords(kv.Pages) > 0 {
		t.Errorf("a hash of 10 KiB has had %d checkpoints", n)
	}
}
