package sim

import (
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/follow"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/planted"
)

// standbyChecks are the ruleChecks for a store that follows another's archive, and for the change of their roles.
var standbyChecks = []ruleCheck{
	{"an interrupted batch is repeated", withStandby(crashInBatch), []planted.Bug{"PromotedInBatch"}},
	{"a read waits for the end of a batch", withStandby(readInBatch), []planted.Bug{"HeldForEver"}},
	{"a batch waits for an earlier read", withStandby(beginBatchInRead, noCache), []planted.Bug{"BatchPassesRead"}},
	{"a restore point survives a power loss", withStandby(loseStandbyPower, neverSync), []planted.Bug{"BatchUnsynced"}},
	{"a batch repeats swaps and flushes", withStandby(swapAndFlush), nil},
	{"a queue that has expired on a standby can be renewed", withStandby(renewExpiredQueue), nil},
	{"a standby keeps a value that the primary loses later", withStandby(loseArchivedValue), nil},
	{"a standby evicts nothing", withStandby(exceedStandbyLimit), []planted.Bug{"StandbyEvicts"}},
	{"a deposed applier changes nothing", withStandby(applyAfterClaim), nil},
	{"a reload removes the old keys and pages", withStandby(reloadStandby), []planted.Bug{"ReloadKeepsPages"}},
	{"a standby that loses records is reloaded", withStandby(wipeStandbyServers), []planted.Bug{"LossKeepsPoint"}},
	{"a snapshot outlives its restore point", withStandby(deleteUnderSnapshot), []planted.Bug{"BatchIgnoresSnapshot"}},
	{"a snapshot keeps no later pages", withStandby(churnUnderSnapshot), nil},
	{"the last cut waits for a running write", withStandby(demoteInWrite), []planted.Bug{"LastCutPassesWrite"}},
	{"an adoption keeps both roles", withStandby(adoptBothSites), nil},
	{"an adoption finds an epoch that only flushes have", withStandby(adoptEmptyStandby), nil},
	{"a handshake overlaps the start of an epoch", withStandby(raiseEpochInHandshake), nil},
	{"a promoted store has new page IDs", withStandby(writeAfterPromotion((*site).restart)), []planted.Bug{"RaisedEpochForgotten"}},
	{"also without its journal", withStandby(writeAfterPromotion((*site).loseJournal)), nil},
	{"a promoted store collects only garbage", withStandby(collectAfterPromotion), nil},
}

func noCache(c *step.Config) { c.HotBytes = 0 }

func (s *site) loseJournal() { must(s.adopt((*Router).Wipe)) }

// loseArchivedValue makes a scan find two unreadable records, of which the standby has one.
func loseArchivedValue(x *twoSites) {
	x.primary.run("set had 1 px 3600000")
	x.primary.run("set lacks 1")
	x.catchUp()
	x.primary.run("set lacks 2")
	requests := x.planBatch()
	for _, key := range []string{"had", "lacks"} {
		record := x.point.Image[Name{Key: key}].Record
		record.Damaged = true
		loss, _ := follow.ForRecord(x.point.Cut, &record)
		requests = slices.DeleteFunc(requests, func(in step.Input) bool { return string(in.Key) == key })
		requests = slices.Insert(requests, 1, loss.Input())
	}
	x.mustApply(requests...)
	x.expectReply("get had", "1")
	x.expectSame("pexpiretime had")
	x.expectReply("exists lacks", "0")
}

// beginTransfer applies the first half of a transaction that changes "2 0" to "1 1", and returns the rest.
func (x *twoSites) beginTransfer() []step.Input {
	const begunAndOneRecord = 2
	x.primary.run("mset a 2 b 0")
	x.catchUp()
	x.primary.run("mset a 1 b 1")
	batch := x.planBatch()
	x.mustApply(batch[:begunAndOneRecord]...)
	return batch[begunAndOneRecord:]
}

func crashInBatch(x *twoSites) {
	x.beginTransfer()
	x.standby.restart()
	x.expectReply("mget a b", "LOADING")
	x.expect(x.standby.setRole(status.Primary) != "", "half of a batch is promoted")
	x.primary.run("mset b 2 c 3")
	x.catchUp()
	x.expectReply("mget a b c", "1 2 3")
}

func readInBatch(x *twoSites) {
	const holdMillis = 2000
	rest := x.beginTransfer()
	read := x.standby.start(clientConn, statementInput("mget a b"))
	x.standby.Pass(holdMillis / 2)
	x.mustApply(rest...)
	got := describeReply(x.standby.finish(read))
	x.expect(got == "1 1", "a read during the batch gets %q", got)

	x.beginTransfer()
	read = x.standby.start(clientConn, statementInput("mget a b"))
	x.standby.Pass(holdMillis + step.TickInterval)
	x.expect(x.standby.replies[read] != nil, "a read waits for more than %d ms", holdMillis)
	x.expectFault(x.standby.finish(read), fault.Applying)
}

// beginBatchInRead deletes a list while a command reads its pages, one level after another.
func beginBatchInRead(x *twoSites) {
	x.primary.run(fillCommand("list", "e"))
	x.catchUp()
	want := x.primary.run("lrange list 0 -1")
	x.primary.run("del list")
	batch := x.planBatch()
	for _, s := range x.standby.Servers {
		s.HoldOut = true
	}
	read := x.standby.start(clientConn, statementInput("lrange list 0 -1"))
	begin := x.standby.start(applierConn, batch[0])
	x.standby.Settle()
	x.expect(x.standby.replies[begin] == nil, "a batch begins during a read")
	for _, s := range x.standby.Servers {
		s.Release()
	}
	x.standby.finish(begin)
	x.mustApply(batch[1:]...)
	got := describeReply(x.standby.finish(read))
	x.expect(got == want, "the read gets %q", got)
}

func loseStandbyPower(x *twoSites) {
	x.primary.run("set a 1")
	x.catchUp()
	for _, s := range x.standby.Servers {
		s.Kill()
	}
	x.standby.Router.Kill()
	must(x.standby.Router.Start())
	must(x.standby.heal())
	x.expectReply("get a", "1")
}

func swapAndFlush(x *twoSites) {
	x.primary.run("mset a 1 b 1")
	x.catchUp()
	x.primary.call(clientConn, step.Input{Op: step.OpFlush})
	x.primary.run("set b 2")
	x.primary.call(clientConn, step.Input{Op: step.OpSwap, Args: command.Args{N: 1}})
	x.primary.run("set c 3")
	batch := x.planBatch()
	x.mustApply(batch[:len(batch)-1]...)
	x.standby.restart()
	must(x.standby.await("the comparison that a swap needs", func() bool { return !x.standby.Router.Vitals().Suspects }))
	x.catchUp()
	x.expectReply("mget a b c", "nil nil 3")
	x.primary.call(clientConn, step.Input{Op: step.OpSwap, Args: command.Args{N: 1}})
	x.catchUp()
	x.expectReply("mget a b c", "nil 2 nil")
}

func renewExpiredQueue(x *twoSites) {
	x.primary.run(fillCommand("queue", "e"))
	x.primary.run("pexpire queue 2000")
	x.catchUp()
	x.primary.run("persist queue")
	before := x.standby.Router.Progress().Last
	x.standby.Pass(5000)
	x.expectReply("llen queue", "0")
	x.expect(x.standby.Router.Progress().Last == before, "the standby writes by itself")
	x.catchUp()
	x.expectSame("lrange queue 0 -1")
}

func exceedStandbyLimit(x *twoSites) {
	x.standby.Limit = step.Limit{Bytes: 1, Policy: wire.Random}
	x.primary.run("mset a 1 b 2")
	x.catchUp()
	x.standby.Pass(1000)
	x.expectReply("mget a b", "1 2")
}

func applyAfterClaim(x *twoSites) {
	rest := x.beginTransfer()
	x.standby.claim(otherApplierConn)
	for _, in := range rest {
		x.expect(x.standby.apply(applierConn, in) != "", "a deposed applier's operation %d succeeds", in.Op)
	}
	x.primary.run("mset a 0 b 2")
	x.catchUp()
	x.standby.claim(otherApplierConn)
	begin := step.SetRole(status.RoleRow{Role: status.Applying, PointAt: 1}, 0)
	x.expect(x.standby.apply(otherApplierConn, begin) == "", "the second applier can't begin a batch")
	x.expect(x.standby.apply(applierConn, rest[0]) != "", "a deposed applier writes in another's batch")
}

// reloadStandby deletes keys while the archive has a gap.
func reloadStandby(x *twoSites) {
	x.primary.run("mset a 1 b 1")
	x.primary.run(fillCommand("list", "e"))
	x.catchUp()
	x.ask(step.FeedStop)
	x.primary.run("del a list")
	x.Pass(3000)
	x.resume("b=1", 2)
	x.catchUp()
	x.expectReply("exists a b list", "1")
	x.expect(x.standby.countRecords(kv.Pages) == 0, "the pages of the earlier history stay")
}

func wipeStandbyServers(x *twoSites) {
	x.primary.run("set a 1")
	x.catchUp()
	for _, n := range x.standby.Holders(kv.HashKey(0, []byte("a")).Partition()) {
		x.standby.Servers[n].Kill()
		x.standby.Servers[n].Wipe()
	}
	must(x.standby.heal())
	x.expectReply("get a", "LOADING")
	x.catchUp()
	x.expectReply("get a", "1")
}

func deleteUnderSnapshot(x *twoSites) {
	x.primary.run(fillCommand("list", "e"))
	x.catchUp()
	want := x.primary.run("lrange list 0 -1")
	id := x.standby.call(clientConn, step.Input{Cmd: command.TakeSnapshot, Key: []byte("list")}).Snapshot
	x.primary.run("del list")
	x.catchUp()
	x.expectReply("llen list", "0")
	x.expectSnapshot(id, want)
	x.standby.call(clientConn, step.Input{Op: step.OpDropSnapshot, Token: id})
	x.standby.Pass(500)
	x.expect(x.standby.countRecords(kv.Pages) == 0, "the pages stay after the snapshot")
}

// churnUnderSnapshot replaces the elements of a queue several times, while a client does not read its snapshot.
func churnUnderSnapshot(x *twoSites) {
	x.primary.run(fillCommand("list", "e"))
	x.catchUp()
	want, pinned := x.primary.run("lrange list 0 -1"), x.standby.countRecords(kv.Pages)
	id := x.standby.call(clientConn, step.Input{Cmd: command.TakeSnapshot, Key: []byte("list")}).Snapshot
	for _, prefix := range []string{"f", "g", "h"} {
		x.primary.run(fillCommand("list", prefix))
		x.primary.run(fmt.Sprint("lpop list ", listLength))
		x.catchUp()
	}
	x.primary.run("del list")
	x.catchUp()
	kept := x.standby.countRecords(kv.Pages)
	x.expect(kept <= pinned, "a snapshot of %d pages keeps %d", pinned, kept)
	x.expectSnapshot(id, want)
}

// expectSnapshot reads the standby's snapshot of a list.
func (x *twoSites) expectSnapshot(id uint64, want string) {
	var words []byte
	for read := int64(0); read < listLength && x.err == nil; {
		r := x.standby.call(clientConn, step.Input{Op: step.OpReadSnapshot, Token: id, Args: command.Args{N: read, M: listLength}})
		x.expect(!hasFailed(r) && r.N > 0, "the snapshot fails after %d elements: %s", read, r.Text)
		read, words = read+r.N, append(words, r.Value...)
	}
	got := describeReply(&step.Reply{Code: command.Array, Value: words})
	x.expect(got == want, "the snapshot has %q", got)
}

// demoteInWrite demotes the primary while INCR waits for a slow disk, and so has no version yet.
func demoteInWrite(x *twoSites) {
	x.primary.run("set a 1")
	x.primary.restart() // which empties the cache
	x.resume("a=1", 1)
	for _, s := range x.Servers {
		s.Disk.ReadMillis = 3 * step.TickInterval
	}
	write := x.primary.start(clientConn, commandInput("incr a"))
	x.expect(x.primary.setRole(status.Demoted) == "", "the demotion fails")
	x.expect(x.primary.replies[write] == nil, "the write has ended before the demotion")
	x.expect(x.primary.claim(applierConn).Final == 0, "the data is final during a write")
	x.expect(describeReply(x.primary.finish(write)) == "2", "the write fails")
	x.expectFault(x.primary.call(clientConn, commandInput("incr a")), fault.ReadOnly)
	final := x.primary.claim(applierConn).Final
	x.catchUp()
	x.expect(final != 0 && x.point.Last >= final, "the cut at %d is not final (%d)", x.point.Last, final)
	x.promote()
	x.expectReply("incr a", "3")
}

func adoptBothSites(x *twoSites) {
	x.primary.run("set a 1")
	x.expect(x.primary.setRole(status.Demoted) == "", "the demotion fails")
	x.catchUp()
	x.standby.loseJournal()
	x.expectReply("set a 2", "READONLY")
	x.expectReply("get a", "LOADING")
	x.catchUp()
	x.expectReply("get a", "1")
	x.primary.loseJournal()
	x.expectFault(x.primary.call(clientConn, commandInput("set a 2")), fault.ReadOnly)
}

// adoptEmptyStandby raises the standby's epoch while its servers keep their sessions and get no record.
func adoptEmptyStandby(x *twoSites) {
	x.primary.restart()
	x.ask(step.FeedStop)
	x.resume("", 2)
	x.catchUp()
	before := x.standby.Router.Vitals().Epoch
	x.standby.loseJournal()
	after := x.standby.Router.Vitals().Epoch
	x.expect(after > before, "the adoption begins epoch %d after epoch %d", after, before)
}

// raiseEpochInHandshake begins an epoch between a server's hello and its welcome, and then restarts the router.
func raiseEpochInHandshake(x *twoSites) {
	s, server := x.standby, x.standby.Servers[0]
	state := s.claim(applierConn)
	server.Disconnect()
	s.Router.Sync()
	s.Router.HoldSync = true
	change := s.start(applierConn, step.SetRole(state.RoleRow, s.Router.Vitals().Epoch+1))
	s.Settle() // the server connects
	s.Router.CommitSteps(1)
	s.Router.HoldSync = false
	x.expect(!hasFailed(s.finish(change)), "the epoch is not raised")
	s.restart()
	x.expectReply("exists a", "0")
}

// writeAfterPromotion promotes a standby whose primary had a higher epoch, and writes pages after an accident.
func writeAfterPromotion(accident func(*site)) func(*twoSites) {
	return func(x *twoSites) {
		for range 3 {
			x.primary.restart()
		}
		x.resume("", 1)
		x.primary.run(fillCommand("list", "e"))
		x.catchUp()
		received := slices.Max(tree.Roots(x.standby.listRecord()))
		x.promote()
		accident(x.standby)
		must(x.standby.await("the inspection", func() bool { return !x.standby.Router.Vitals().Inspecting }))
		written, observe := 0, x.standby.OnWrite
		x.standby.OnWrite = func(w *replica.Write) {
			observe(w)
			if w.DB == kv.Pages && w.Head.Kind == kv.Live {
				written++
				x.expect(tree.DecodePage(w.Key).ID > received, "page %x may have the ID of a received one", w.Key)
			}
		}
		x.expectSame(fillCommand("list", "f"))
		x.expectSame("lrange list 0 -1")
		x.expect(written > 0, "the promoted store has written no page")
	}
}

// collectAfterPromotion promotes a standby that has a list, and the pages of a flushed one.
func collectAfterPromotion(x *twoSites) {
	x.primary.run(fillCommand("flushed", "e"))
	x.primary.call(clientConn, step.Input{Op: step.OpFlush})
	x.primary.run(fillCommand("list", "f"))
	x.catchUp()
	x.promote()
	x.standby.restart()
	must(x.standby.await("the collector", func() bool { return x.standby.Router.Vitals().PagesClean }))
	x.expectSame("lrange list 0 -1")
	x.expectReply("del list", "1")
	must(x.standby.awaitNoHiddenRecords())
}
