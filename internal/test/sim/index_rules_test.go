package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/planted"
)

// indexChecks are the ruleChecks for the rules of rounds/document_changes.go.
var indexChecks = []ruleCheck{
	{"a cut has the newest record of each key with a prefix", withIndexer(logPrefixes), nil},
	{"a key that one round creates and deletes is logged", withIndexer(createAndDeleteInOneRound), nil},
	{"a large document has its value until its first checkpoint", withIndexer(logLargeDocument, longRecords), nil},
	{"a cut of documents waits for its writes", withIndexer(cutUnsettledDocument), nil},
	{"a cut's time is durable if a row expires", withIndexer(expireRowAtCut), []planted.Bug{"CutTimeNotDurable"}},
	{"also if a logged field does", withIndexer(expireLoggedField), nil},
	{"an idle reader causes no write to the journal", withIndexer(pollIdleStore), nil},
	{"a listing omits no key that a restart can revive", withIndexer(listExpiredKey), nil},
	{"a seal places the cut", withIndexer(sealBetweenWrites), nil},
	{"a surfacing write is logged", withIndexer(surfaceSuspect("hset a f 2", "a?")), []planted.Bug{"SurfacingNotLogged"}},
	{"a surfacing deletion must be read", withIndexer(surfaceSuspect("del a", "a!")), nil},
	{"a listed deletion must be read", withIndexer(listSuspectDeletion), nil},
	{"a replica's departure breaks the log", withIndexer(leaveWhileSuspect), []planted.Bug{"DepartureKeepsLog"}},
	{"a flush, a swap and a loss break the log", withIndexer(breakLog), nil},
	{"a full log ends, and only the largest", withIndexer(overflowLog, smallLogs), nil},
	{"a listing omits no partition", withIndexer(listWithoutServers), nil},
	{"a standby's cuts are restore points", withStandby(cutOnStandby), nil},
}

const indexerConn step.ConnID = 100

func smallLogs(c *step.Config) { c.TxnBytes = 64 << 10 }

func longRecords(c *step.Config) { c.Trees.MaxDirtyNodes, c.Trees.MaxRecordBytes = 1000, 10_000 }

// indexer is a connection that sends DS CHANGES.
type indexer struct {
	*site
	expect   func(holds bool, format string, args ...any)
	conn     step.ConnID
	prefixes []string
}

// withIndexer returns a check that plays a history in an empty store, after the first cut of all keys.
func withIndexer(play func(*feedWorld, *indexer), settings ...func(*step.Config)) func() error {
	return withFeed(func(x *feedWorld) {
		x.ask(step.FeedStop)
		play(x, newIndexer(x, newSite(x.pagedWorld), indexerConn, ""))
	}, settings...)
}

func newIndexer(x *feedWorld, s *site, conn step.ConnID, prefixes ...string) *indexer {
	ix := &indexer{site: s, expect: x.expect, conn: conn, prefixes: prefixes}
	ix.expectCut("broken")
	return ix
}

func (ix *indexer) startCut(expiry int64) (tag uint64) {
	return ix.start(ix.conn, ChangesRequest(expiry, ix.prefixes...))
}

func (ix *indexer) expectCut(want string) {
	got := describeCut(ix.finish(ix.startCut(0)))
	ix.expect(got == want, "the cut is %q, want %q", got, want)
}

// describeCut returns the flags of a cut and its entries: "k=" has a value, "k?" is a live key without one, "k-" is
// deleted, and "k!" has no head.
func describeCut(r *step.Reply) string {
	if r.Code == step.ReplyFault {
		return r.Fault.Prefix()
	}
	batch, err := changes.DecodeBatch(r.Value)
	must(err)
	var words []string
	if batch.Broken {
		words = append(words, "broken")
	}
	if batch.Sealed {
		words = append(words, "sealed")
	}
	var e wire.Entry
	for value, rest, ok := changes.NextChange(batch.Entries, &e); ok; value, rest, ok = changes.NextChange(rest, &e) {
		words = append(words, describeEntry(&e, value))
	}
	return strings.Join(words, " ")
}

func describeEntry(e *wire.Entry, value []byte) string {
	if len(value) > 0 {
		return string(e.Key) + "="
	}
	return string(e.Key) + map[kv.Kind]string{kv.None: "!", kv.Live: "?", kv.Tombstone: "-"}[e.Head.Kind]
}

// expectListed checks the first entry of the listing that starts at a key.
func (ix *indexer) expectListed(key, want string) {
	r := ix.call(ix.conn, HeadsRequest(&command.KeyRange{From: kv.HashKey(0, []byte(key)), Width: 1, Keys: 1}))
	var got string
	var e wire.Entry
	if _, ok := wire.NextEntry(r.Value, &e); ok {
		got = describeEntry(&e, nil)
	} else if r.Code == step.ReplyFault {
		got = r.Fault.Prefix()
	}
	ix.expect(got == want, "the listing has %q, want %q", got, want)
}

// expectUnanswered lets a few ticks pass, and checks that a request has no reply.
func (ix *indexer) expectUnanswered(tag uint64, reason string) {
	ix.Pass(2 * step.TickInterval)
	ix.expect(ix.replies[tag] == nil, "a cut is released although %s", reason)
}

func logPrefixes(x *feedWorld, all *indexer) {
	some := newIndexer(x, all.site, indexerConn+1, "ab", "c", "a", "e")
	for _, line := range []string{"hset a f 1", "hset b f 1", "set ac 1", "hset a f 2", "hset e f 1", "del e", "hset d f 1"} {
		all.run(line)
	}
	all.run(strings.Replace(fillCommand("c", "f"), "rpush", "hset", 1))
	some.expectCut("ac? a= e- c?")
	all.expectCut("b= ac? a= e- d= c?")

	x.Pass(1000) // for the checkpoints of c
	some.prefixes = []string{"b"}
	some.finish(some.startCut(0))
	all.run("del a b")
	some.expectCut("b-")
}

func createAndDeleteInOneRound(x *feedWorld, ix *indexer) {
	ix.run("set a 1")
	ix.run("del a")
	x.Pass(2000) // so that the router has to read the key
	ix.expectCut("a-")
	ix.Router.Step(commandInput("hset a f 1"), commandInput("del a"))
	x.Pass(step.TickInterval)
	ix.expectCut("a-")
}

func logLargeDocument(x *feedWorld, ix *indexer) {
	ix.start(clientConn, statementInput(strings.Replace(fillCommand("c", "f"), "rpush", "hset", 1)))
	var cuts []uint64
	for range 10 {
		cuts = append(cuts, ix.startCut(0))
		x.SettlePartly(1)
	}
	x.Pass(1000)
	var seen string
	for _, tag := range append(cuts, ix.startCut(0)) {
		seen += describeCut(ix.finish(tag))
	}
	x.expect(strings.HasPrefix(seen, "c=c?"), "the cuts are %q", seen)
}

func cutUnsettledDocument(x *feedWorld, ix *indexer) {
	x.Router.HoldSync = true
	for _, s := range x.Servers {
		s.HoldIn = true
	}
	ix.start(clientConn, commandInput("set c 1"))
	ix.expectUnanswered(ix.startCut(0), "no disk has its write")
}

// expectDurableCut checks that a cut waits for the journal, and that its time survives a restart with an earlier clock.
func (ix *indexer) expectDurableCut(expiry int64) {
	ix.Router.HoldSync = true
	tag := ix.startCut(expiry)
	ix.expectUnanswered(tag, "a restart may undo an expiry")
	ix.Router.HoldSync = false
	batch, err := changes.DecodeBatch(ix.finish(tag).Value)
	must(err)
	ix.JumpWall(-60_000)
	ix.Router.Kill()
	must(ix.Router.Start())
	ix.expect(ix.Router.Progress().Expiry >= batch.Now, "the time goes back behind a cut")
}

func expireRowAtCut(x *feedWorld, ix *indexer) {
	x.Pass(step.TickInterval)
	ix.expectDurableCut(x.Router.Progress().Expiry)
}

func expireLoggedField(x *feedWorld, ix *indexer) {
	ix.run("hset a f 1 g 1")
	ix.run("hpexpire a 10 fields 1 f")
	x.Pass(step.TickInterval)
	ix.expectDurableCut(0)
}

func pollIdleStore(x *feedWorld, ix *indexer) {
	x.Pass(3000)
	x.Router.HoldSync = true
	for range 10 {
		x.Pass(100)
		tag := ix.startCut(x.Router.Progress().Expiry + 60_000)
		ix.expect(ix.replies[tag] != nil, "an empty cut waits")
	}
}

func listExpiredKey(x *feedWorld, ix *indexer) {
	ix.run("set a 1 px 100")
	x.Router.HoldSync = true
	x.Pass(200)
	ix.expectListed("a", "a?")
}

func sealBetweenWrites(_ *feedWorld, ix *indexer) {
	ix.run("hset a f 1")
	ix.call(ix.conn, SealRequest(command.GetDocument, 0, "a"))
	ix.run("hset b f 1")
	ix.call(ix.conn, SealRequest(command.GetDocument, 0, "b"))
	ix.run("del a")
	ix.expectCut("sealed a= b=")
	ix.expectCut("a-")
}

// crashWithSuspect crashes the router while a write to the hash a is only on a server that then stays down.
func (ix *indexer) crashWithSuspect(x *feedWorld, write string) (ahead, behind *Server) {
	ix.run("hset a f 1")
	x.Pass(2000)
	ahead, behind = x.replicasOf("a")
	x.unplug(behind)
	x.Router.HoldSync = true
	ix.start(clientConn, statementInput(write))
	x.Settle()
	ahead.Unplugged, behind.Unplugged = true, false
	x.restartRouter()
	ix.expectCut("broken")
	ix.expectListed("a", "a?")
	return ahead, behind
}

func surfaceSuspect(write, want string) func(*feedWorld, *indexer) {
	return func(x *feedWorld, ix *indexer) {
		ahead, _ := ix.crashWithSuspect(x, write)
		ahead.Release()
		x.err = cmp.Or(x.err, x.heal())
		ix.expectCut(want)
	}
}

func listSuspectDeletion(x *feedWorld, ix *indexer) {
	ahead, behind := ix.crashWithSuspect(x, "del a")
	x.unplug(behind)
	ahead.Release()
	x.Pass(1000)
	ix.expectListed("a", "a!")
}

// leaveWhileSuspect wipes the replica that lacks a suspect write, which then wins without a late correction.
func leaveWhileSuspect(x *feedWorld, ix *indexer) {
	x.startRefill(ix.crashWithSuspect(x, "hset a f 2"))
	x.err = cmp.Or(x.err, x.heal())
	ix.expectCut("broken")
}

func breakLog(x *feedWorld, ix *indexer) {
	ix.call(clientConn, step.Input{Op: step.OpFlush, DB: 1})
	ix.call(clientConn, step.Input{Op: step.OpSwap, DB: 1, Args: command.Args{N: 2}})
	ix.expectCut("")
	ix.call(clientConn, step.Input{Op: step.OpFlush})
	ix.expectCut("broken")
	for range 2 { // the reader's reads in between were of the other database
		ix.call(clientConn, step.Input{Op: step.OpSwap, Args: command.Args{N: 1}})
	}
	ix.expectCut("broken")

	first, second := x.replicasOf("a")
	x.startRefill(first, second)
	x.err = cmp.Or(x.err, x.heal())
	ix.expectCut("")
	first.Kill()
	x.startRefill(first, second)
	x.startRefill(second, first)
	x.err = cmp.Or(x.err, x.heal())
	ix.expectCut("broken")
}

func overflowLog(x *feedWorld, stalled *indexer) {
	reading, other := newIndexer(x, stalled.site, indexerConn+1, ""), newIndexer(x, stalled.site, indexerConn+2, "hot")
	for n := range 300 {
		key := fmt.Sprint("k", n)
		x.expect(stalled.run("hset "+key+" f 1") == "1", "a write fails")
		stalled.run(fmt.Sprint("hset hot f ", n))
		reading.expectCut(key + "= hot=")
	}
	stalled.expectCut("broken")
	other.expectCut("hot=")

	for n := range 60 {
		stalled.run(fmt.Sprint("hset k", n, " f 2"))
	}
	cut := describeCut(stalled.finish(stalled.startCut(0)))
	x.expect(strings.HasPrefix(cut, "k0= ") && strings.HasSuffix(cut, " k59?"), "above the budget for values, the cut is %q", cut)
}

func listWithoutServers(x *feedWorld, ix *indexer) {
	ix.run("hset a f 1")
	first, second := x.replicasOf("a")
	first.Kill()
	second.Kill()
	x.Pass(3000)
	ix.expectListed("a", fault.NoServer.Prefix())
}

func cutOnStandby(x *twoSites) {
	const holdMillis = 2000
	ix := newIndexer(x.feedWorld, x.standby, indexerConn, "")
	x.primary.run("hset a f 1")
	x.primary.run("hset b f 1")
	batch := x.planBatch()
	last := len(batch) - 1
	x.mustApply(batch[:last]...)
	x.standby.Pass(holdMillis)
	ix.expectCut(fault.Applying.Prefix())
	x.mustApply(batch[last])
	x.reached = x.point
	cut := strings.Fields(describeCut(ix.finish(ix.startCut(0))))
	slices.Sort(cut)
	x.expect(slices.Equal(cut, []string{"a=", "b="}), "the cut after a batch is %q", cut)

	x.ask(step.FeedStop) // the next base reloads the standby
	x.Pass(3000)
	x.open()
	x.catchUp()
	ix.expectCut("broken")
	x.promote()
	x.standby.run("del a")
	ix.expectCut("a-")
}
