package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// pagedWorld is a world with tiny pages and no page cache. newPagedWorld gives its key "list" 100 elements.
type pagedWorld struct {
	*World
	reply *step.Reply // to the latest request; nil while it is pending
}

func newEmptyPagedWorld(configure func(*step.Config), prepare ...func(*World)) *pagedWorld {
	x := &pagedWorld{World: newFastWorld(3, 1)}
	x.Config.Trees = tree.Config{
		PageBytes: 64, BufferBytes: 48, CheckpointBytes: 60, CheckpointChanges: 2, MaxRecordBytes: 200, MaxDirtyNodes: 4, Work: 1 << 16, CacheBytes: 1,
	}
	configure(&x.Config)
	x.Router.OnReply = func(r step.Reply, _ []byte) { x.reply = &r }
	x.startAll(prepare...)
	x.Pass(200)
	return x
}

func newPagedWorld(configure func(*step.Config)) *pagedWorld {
	x := newEmptyPagedWorld(configure)
	line := "rpush list"
	for n := range 100 {
		line += fmt.Sprint(" element", n)
	}
	x.send(line)
	x.awaitReply()
	return x
}

func (x *pagedWorld) send(line string) { x.sendStatement(parseStatement(line)) }

// splitWords returns the arguments of a command. Two single quotes are the empty string.
func splitWords(line string) [][]byte {
	words := bytes.Fields([]byte(line))
	for i := range words {
		words[i] = bytes.TrimPrefix(words[i], []byte("''"))
	}
	return words
}

func parseStatement(line string) step.Statement {
	argv, args := splitWords(line), command.Args{}
	cmd := command.Table[slices.IndexFunc(command.Table, func(c *command.Command) bool { return c.Name == string(argv[0]) })]
	cmd.ParseArgs(argv, &args, Databases)
	return step.NewStatement(cmd, argv, &args, 0)
}

func (x *pagedWorld) sendStatement(s step.Statement) {
	x.reply = nil
	x.Router.Step(step.Input{Kind: step.InRequest, Op: step.OpMultiKey, Conn: 1, Tag: 1, Statements: []step.Statement{s}})
}

func (x *pagedWorld) awaitReply() step.Reply {
	for x.Settle(); x.reply == nil; {
		x.Pass(step.TickInterval)
	}
	return *x.reply
}

func (x *pagedWorld) listRecord() []byte {
	holder := x.Servers[x.Holders(kv.HashKey(0, []byte("list")).Partition())[0]]
	_, record, _, _ := holder.Store().Read(0, []byte("list"), nil)
	return record
}

// TestPageReadsFitIntoTheLinks checks that the page reads of one command do not make each other fail with
// BUSY.
func TestPageReadsFitIntoTheLinks(t *testing.T) {
	x := newPagedWorld(func(c *step.Config) { c.LaneBytes = 300 })
	defer x.Close()
	x.send("lrange list 0 -1")
	if r := x.awaitReply(); r.Code != command.Array || r.N != 100 {
		t.Errorf("LRANGE: %+v", r)
	}
}

// TestLongScriptWithoutKeys checks that the collector spares a tree that a script without declared keys is
// building.
func TestLongScriptWithoutKeys(t *testing.T) {
	x := newPagedWorld(func(c *step.Config) { c.Trees.Work, c.CollectMillis = 400, 100 })
	defer x.Close()
	fill, _ := script.Compile([]byte(`for i = 1, 150 do redis.call("rpush", "new", "element" .. i) end return #redis.call("lrange", "new", 0, -1)`))
	x.sendStatement(step.Statement{Script: &script.Call{Script: fill, Limits: script.DefaultLimits}})
	if r := x.awaitReply(); r.Code != command.Int || r.N != 150 {
		t.Errorf("the script: %+v", r)
	}
}

func TestPagesPassAMove(t *testing.T) {
	if err := moveUnderPageRead(); err != nil {
		t.Error(err)
	}
}

// moveUnderPageRead adds a replica to a partition that has both a key and its root page. The move holds back
// new requests until the key's command has ended, which needs that page.
func moveUnderPageRead() error {
	x := newPagedWorld(func(*step.Config) {})
	defer x.Close()
	record := x.listRecord()
	p := kv.HashKey(kv.Pages, tree.Page{Tree: tree.Of(record), ID: tree.Roots(record)[0]}.Key()).Partition()
	key := "k"
	for n := 0; kv.HashKey(0, []byte(key)).Partition() != p; n++ {
		key = fmt.Sprint("k", n)
	}
	x.send("rename list " + key)
	x.awaitReply()
	x.Pass(2000)
	x.send("lrange " + key + " 0 -1")
	joins := placement.Server(slices.IndexFunc(x.Servers, func(s *Server) bool { return !x.Holds(p, s.number) }))
	if !x.Router.Move(placement.Change{Partition: p, Server: joins}) {
		return errors.New("the move does not begin")
	}
	x.Tick()
	if x.Settle(); x.reply == nil || x.reply.N != 100 {
		return fmt.Errorf("the command and the move wait for each other; the reply is %+v", x.reply)
	}
	if x.Pass(step.TickInterval); !x.Holds(p, joins) {
		return errors.New("the replica has not joined")
	}
	return nil
}

// TestReplicaIsWipedDuringPageWait checks that a round keeps the record that it has read, although the only
// replica that it asked loses its volume while the round waits for pages.
func TestReplicaIsWipedDuringPageWait(t *testing.T) {
	x := newPagedWorld(func(c *step.Config) { c.ReadOne = true })
	defer x.Close()
	x.Pass(1000)
	s := parseStatement("lindex list 50")
	x.reply = nil
	x.Router.Step(step.Input{Kind: step.InRequest, Conn: 1, Tag: 1, Cmd: s.Cmd, Key: s.Keys[0], Args: command.Args{Value: s.Args[0].Value}})
	var asked *Server
	x.OnRecord = func(n placement.Server, _ *wire.Frame) {
		asked = cmp.Or(asked, x.Servers[n])
		for _, server := range x.Servers {
			server.HoldIn = true // the page reads wait
		}
	}
	x.Settle()
	x.OnRecord, asked.HoldIn = nil, false
	asked.Kill()
	asked.Wipe()
	must(asked.Start())
	x.Settle()
	for _, server := range x.Servers {
		server.Release()
	}
	if r := x.awaitReply(); r.Code != command.Bulk {
		t.Errorf("LINDEX: %+v", r)
	}
}

// TestLeakOfAMovingTree checks that a page which a crash has left is deleted, although its tree is renamed
// while the collector looks for it.
func TestLeakOfAMovingTree(t *testing.T) {
	for rounds := range 4 {
		x := newPagedWorld(func(c *step.Config) { c.CollectMillis = 6000 })
		defer x.Close()
		id := tree.Of(x.listRecord())
		leak := tree.Page{Tree: id, ID: id + 1<<20}.Key()
		p := kv.HashKey(kv.Pages, leak).Partition()
		head := kv.Head{Version: kv.Version{Seq: 1}, Kind: kv.Live, Length: 1, Checksum: kv.Checksum(kv.Live, 0, []byte{0})}
		for _, n := range x.Holders(p) {
			_, err := x.Servers[n].Store().Apply([]replica.Write{{DB: kv.Pages, Key: leak, Head: head, Value: []byte{0}}}, make([]replica.Outcome, 1))
			must(err)
		}
		x.Router.Stop()
		x.Config.KnownEmpty = func(_ kv.DB, q kv.Partition) bool { return q != p && q != kv.HashKey(kv.Anchors, id.Key()).Partition() }
		must(x.Router.Start())
		for x.Settle(); !x.Router.Vitals().Collecting && x.Router.Vitals().Pages.CollectorPasses == 0; x.Tick() {
			x.Settle()
		}
		x.SettlePartly(rounds)
		x.send("rename list other")
		x.Pass(1000)
		if h, _ := x.Servers[x.Holders(p)[0]].Store().Head(kv.Pages, leak); h.Kind == kv.Live {
			t.Errorf("the page stays if RENAME follows the start of the pass by %d rounds", rounds)
		}
	}
}

// TestTreeThatEndsDuringASweep checks that all pages of a tree are deleted if it is created and overwritten
// after the collector has listed the first partitions.
func TestTreeThatEndsDuringASweep(t *testing.T) {
	x := newPagedWorld(func(c *step.Config) { c.CollectMillis = 60_000 })
	defer x.Close()
	countPages := func() int { return x.countRecords(kv.Pages) }
	x.Pass(500)
	before := countPages()
	x.Router.Stop()
	x.Config.LaneOperations = 7 // the pass lists one partition at a time
	must(x.Router.Start())
	x.awaitPass()
	x.SettlePartly(kv.Partitions * 3 / 2) // all anchors, and half of the pages
	for _, line := range []string{"rpush new" + strings.Repeat(" element", 60), "set new string"} {
		for x.send(line); x.reply == nil; {
			x.SettlePartly(1)
		}
	}
	if !x.Router.Vitals().Collecting || countPages() == before {
		t.Fatal("the tree was not written during the pass")
	}
	if x.Pass(3000); countPages() != before {
		t.Errorf("%d replicas of pages are stored, want %d", countPages(), before)
	}
}

// TestFailedPurgeBacksOff checks that the purge of a damaged hash's expired fields is not repeated at once.
func TestFailedPurgeBacksOff(t *testing.T) {
	x := newPagedWorld(func(*step.Config) {})
	defer x.Close()
	fields := ""
	for n := range 40 {
		fields += fmt.Sprint(" field", n, " value")
	}
	for _, line := range []string{"del list", "hset list" + fields, "hpexpire list 1000 fields 1 field0"} {
		x.send(line)
		x.awaitReply()
	}
	x.Pass(500)
	record := x.listRecord()
	root := tree.Page{Tree: tree.Of(record), ID: tree.Roots(record)[0]}.Key()
	x.Router.Stop()
	for _, s := range x.Servers {
		_, err := s.Store().Remove(kv.Pages, root)
		must(err)
	}
	must(x.Router.Start())
	x.Pass(5000)
	if reads := x.Router.Vitals().Pages.PagesRead; reads == 0 || reads > 20 {
		t.Errorf("the purger has read %d pages", reads)
	}
}

// TestKeyExpiresDuringALongRun checks that a command which is sent after the expiry does not find the key in
// the long run's batch.
func TestKeyExpiresDuringALongRun(t *testing.T) {
	x := newPagedWorld(func(c *step.Config) { c.Trees.Work = 16 })
	defer x.Close()
	x.Pass(1000)
	x.send("pexpire list 50")
	x.awaitReply()
	x.send("lpos list absent")
	if x.Pass(80); x.reply != nil {
		t.Fatalf("LPOS has ended too early: %+v", x.reply)
	}
	x.send("exists list")
	if r := x.awaitReply(); r.Code != command.Int || r.N != 0 {
		t.Errorf("EXISTS: %+v", r)
	}
}
