package sim

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The histories in this file lose the journal or servers' volumes. They belong to ruleChecks.

const listLength = 40

// newWorldWithLists returns a converged world with cached, paged lists whose first replica is on server home.
func newWorldWithLists(n int, home placement.Server) (x *pagedWorld, keys []string) {
	x = newEmptyPagedWorld(func(c *step.Config) { c.Trees.CacheBytes, c.CollectMillis = 1<<20, 60_000 })
	for i := range n {
		keys = append(keys, string(x.KeyAt(fmt.Sprint("list", i, "-"), 0, home)))
		x.do("rpush " + keys[i] + strings.Repeat(" element", listLength))
	}
	x.Pass(500)
	return x, keys
}

// adopt replaces the router's volume, starts all servers, and waits until the store has converged.
func (x *pagedWorld) adopt(replace func(*Router)) error {
	x.Router.Kill()
	replace(x.Router)
	x.Config.Adopt = true
	must(x.Router.Start())
	return x.heal()
}

// heal starts all servers, and waits until the store has converged.
func (x *pagedWorld) heal() error {
	for _, s := range x.Servers {
		if !s.Alive() {
			must(s.Start())
		}
	}
	return x.await("convergence", func() bool {
		for _, s := range x.Servers {
			s.ClearRefusal()
		}
		return x.Router.Serves() && x.Router.Convergence().Converged
	})
}

func (x *pagedWorld) await(what string, holds func() bool) error {
	for range 100 {
		if x.Pass(100); holds() {
			return nil
		}
	}
	return errors.New("timeout while waiting for " + what)
}

// checkLength reads a whole list.
func (x *pagedWorld) checkLength(key string, want int64) error {
	x.send("lrange " + key + " 0 -1")
	if r := x.awaitReply(); r.Code != command.Array || r.N != want {
		return fmt.Errorf("%s should have %d elements: %+v", key, want, r)
	}
	return nil
}

func (x *pagedWorld) awaitNoHiddenRecords() error {
	return x.await("the deletion of all pages and anchors", func() bool { return x.countRecords(kv.Pages)+x.countRecords(kv.Anchors) == 0 })
}

// adoptAfterOutage extends lists while a third of the partitions have no replica. No write may fail, and
// since a server has each, none may be lost with the journal.
func adoptAfterOutage() error {
	x, keys := newWorldWithLists(1, 0)
	defer x.Close()
	x.Servers[1].Kill()
	x.Servers[2].Kill()
	x.Pass(300)
	fresh := string(x.KeyAt("fresh", 0, 0))
	for range listLength {
		for _, key := range []string{keys[0], fresh} {
			if r := x.do("rpush " + key + " element element"); r.Code != command.Int {
				return fmt.Errorf("RPUSH during the outage: %+v", r)
			}
		}
	}
	return cmp.Or(x.adopt((*Router).Wipe), x.checkLength(keys[0], 3*listLength), x.checkLength(fresh, 2*listLength))
}

// bufferList stops both servers of a list so that the journal has its newest record, which adds one element.
func (x *pagedWorld) bufferList(key string) {
	x.Servers[1].Kill()
	x.Pass(300)
	x.do("rpush " + key + " element")
	x.Pass(300)
	x.Servers[2].Kill()
	x.Pass(300)
}

// deleteInJournal rewrites and deletes a list whose servers are down. It must return whole if the journal is
// lost, and otherwise leave no garbage.
func deleteInJournal() error {
	for _, losesJournal := range []bool{true, false} {
		x, keys := newWorldWithLists(1, 1)
		defer x.Close()
		x.bufferList(keys[0])
		for range listLength / 2 {
			x.do("lpop " + keys[0])
		}
		if r := x.do("del " + keys[0]); r.N != 1 {
			return fmt.Errorf("DEL: %+v", r)
		}
		if x.Pass(500); !losesJournal {
			return cmp.Or(x.heal(), x.awaitNoHiddenRecords())
		}
		if err := cmp.Or(x.adopt((*Router).Wipe), x.checkLength(keys[0], listLength+1)); err != nil {
			return err
		}
	}
	return nil
}

// deleteWithoutReplica deletes and renames lists while one of their servers is down, until the other has
// collected the tombstones. The stale records must not return with the adoption.
func deleteWithoutReplica() error {
	x, keys := newWorldWithLists(6, 1)
	defer x.Close()
	x.Servers[1].Kill()
	x.Pass(300)
	x.send("rename " + keys[0] + " renamed")
	x.awaitReply()
	for _, key := range keys[1:] {
		x.do("del " + key)
	}
	collected := func() bool {
		for _, key := range keys {
			if h, _ := x.Servers[2].Store().Head(0, []byte(key)); h.Exists() {
				return false
			}
		}
		return true
	}
	err := cmp.Or(x.await("tombstone GC", collected), x.adopt((*Router).Wipe))
	for _, key := range keys {
		err = cmp.Or(err, x.checkLength(key, 0))
	}
	x.Pass(500)
	if err = cmp.Or(err, x.checkLength("renamed", listLength)); err != nil {
		return err
	}
	x.do("del renamed")
	return x.awaitNoHiddenRecords()
}

// The source of a RENAME returns with an adoption. The inspection must not delete it with an acknowledged push.
func TestPushToARevivedKeySurvives(t *testing.T) {
	x, keys := newWorldWithLists(1, 1)
	defer x.Close()
	x.Servers[1].Kill()
	x.Pass(300)
	x.send("rename " + keys[0] + " renamed")
	x.awaitReply()
	x.Pass(2000) // the tombstone is collected
	x.Router.Kill()
	x.Router.Wipe()
	x.Config.Adopt, x.Config.LaneOperations = true, 7 // the inspection lists one partition at a time
	must(x.Router.Start())
	must(x.Servers[1].Start())
	pushed := int64(0)
	for round := 0; pushed == 0; round++ {
		if round == 100_000 {
			t.Fatalf("no push succeeds: %+v", x.reply)
		}
		for _, s := range x.Servers {
			s.ClearRefusal()
		}
		x.reply = nil
		for x.Router.Step(commandInput("rpush " + keys[0] + " job")); x.reply == nil; x.SettlePartly(1) {
			x.Tick()
		}
		x.Tick()
		if x.SettlePartly(20); x.reply.Code == command.Int {
			pushed = x.reply.N
		}
	}
	if err := cmp.Or(x.heal(), x.checkLength(keys[0], pushed), x.checkLength("renamed", listLength)); err != nil {
		t.Error(err)
	}
}

// bufferUninspectedList returns a world whose inspection is stalled. Its list has got listLength more elements since
// the adoption, and then one with bufferList.
func bufferUninspectedList(t *testing.T) (x *pagedWorld, key string) {
	x, keys := newWorldWithLists(1, 1)
	t.Cleanup(x.Close)
	x.Router.Kill()
	x.Router.Wipe()
	x.Config.Adopt, x.Config.LaneOperations = true, 7 // the inspection lists one partition at a time
	x.Config.DeadlineMillis, x.Config.MaxDeferredPages = 5000, 200
	must(x.Router.Start())
	for !x.Router.Serves() || x.hasDirtyReplica() {
		for _, s := range x.Servers {
			s.ClearRefusal()
		}
		x.Tick()
		x.SettlePartly(2)
	}
	x.Servers[1].Kill()
	x.Servers[2].Kill()
	x.Pass(300) // the inspection fails, and waits for a deadline before its next attempt
	must(x.Servers[2].Start())
	x.Pass(300)
	require.Equal(t, x.pushEach(keys[0], listLength), listLength)
	x.bufferList(keys[0])
	require.Equal(t, x.Router.Vitals().Inspecting, true)
	return x, keys[0]
}

func (x *pagedWorld) hasDirtyReplica() bool {
	for p := range kv.Partition(kv.Partitions) {
		if x.Router.Dirty(0, p) || x.Router.Dirty(1, p) || x.Router.Dirty(2, p) {
			return true
		}
	}
	return false
}

// pushEach sends up to n RPUSHes, and returns how many have succeeded before the first failure.
func (x *pagedWorld) pushEach(key string, n int) (pushed int) {
	for pushed < n && x.do("rpush "+key+" element").Code == command.Int {
		pushed++
	}
	return pushed
}

// A second adoption must find the pages that the servers' record names.
func TestStalledInspectionKeepsPagesOfServersRecord(t *testing.T) {
	x, key := bufferUninspectedList(t)
	require.Equal(t, x.pushEach(key, listLength), listLength)
	x.Pass(500)
	require.NoError(t, cmp.Or(x.adopt((*Router).Wipe), x.checkLength(key, 2*listLength+1)))
}

func TestStalledInspectionLimitsDeferredGarbage(t *testing.T) {
	const tooMany = 2000
	x, key := bufferUninspectedList(t)
	pushed := x.pushEach(key, tooMany)
	if pushed == tooMany {
		t.Error("the replaced pages accumulate without a limit")
	}
	require.NoError(t, cmp.Or(x.heal(), x.checkLength(key, int64(2*listLength+1+pushed))))
	x.do("del " + key)
	require.NoError(t, x.awaitNoHiddenRecords())
}

// adoptOutdatedJournal adopts with a journal that buffers a list which was deleted since, as the survivor of
// three routers may.
func adoptOutdatedJournal() error {
	x, keys := newWorldWithLists(1, 1)
	defer x.Close()
	x.bufferList(keys[0])
	x.do("pexpire " + keys[0] + " 1000000")
	outdated := x.Router.Snapshot()
	err := x.heal()
	x.do("del " + keys[0])
	collected := func() bool {
		first, _ := x.Servers[1].Store().Head(0, []byte(keys[0]))
		second, _ := x.Servers[2].Store().Head(0, []byte(keys[0]))
		return !first.Exists() && !second.Exists()
	}
	return cmp.Or(err, x.awaitNoHiddenRecords(), x.await("tombstone GC", collected), x.adopt(outdated), x.checkLength(keys[0], 0))
}

// loseTwoVolumes damages lists, some of which lose their anchors. The router must count them without a
// command, also after restarts, until they are salvaged or deleted.
func loseTwoVolumes() error {
	x, keys := newWorldWithLists(8, 0)
	defer x.Close()
	for _, s := range x.Servers[1:] {
		s.Kill()
		s.Wipe()
	}
	counts := func(n int) error {
		return x.await(fmt.Sprint(n, " damaged collections"), func() bool { return x.Router.Vitals().Damaged == n })
	}
	err := cmp.Or(x.heal(), counts(len(keys)))
	x.Router.Stop()
	must(x.Router.Start())
	err = cmp.Or(err, counts(len(keys)))
	x.do("del " + keys[0])
	x.sendStatement(step.Statement{Cmd: command.Salvage, Keys: [][]byte{[]byte(keys[1])}, DBs: []kv.DB{0}, Args: []command.Args{{}}})
	x.awaitReply()
	x.do("set " + keys[2] + " string")
	err = cmp.Or(err, counts(len(keys)-3))
	x.Router.Step(step.Input{Kind: step.InRequest, Op: step.OpFlush, Conn: 1, Tag: 1})
	return cmp.Or(err, counts(0))
}

// meetLostPage removes a list's pages and anchor unnoticed. The command that needs a page must have it
// counted.
func meetLostPage() error {
	x := newPagedWorld(func(c *step.Config) { c.CollectMillis = 600_000 })
	defer x.Close()
	x.Pass(500)
	record := x.listRecord()
	x.Router.Stop()
	for _, s := range x.Servers {
		_, err := s.Store().Remove(kv.Pages, tree.Page{Tree: tree.Of(record), ID: tree.Roots(record)[0]}.Key())
		must(err)
		_, err = s.Store().Remove(kv.Anchors, tree.Of(record).Key())
		must(err)
	}
	must(x.Router.Start())
	x.Pass(200)
	x.do("lindex list 50")
	if x.Pass(2000); x.Router.Vitals().Damaged != 1 {
		return errors.New("the damaged list is not counted")
	}
	return nil
}
