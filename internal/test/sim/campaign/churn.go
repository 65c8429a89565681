package campaign

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Some runs with collections end with a churn under a data limit:
//
//	flush all databases → write a list that stays → create lists and remove them again →
//	crash the router while a server is away → create and remove more → heal → compare the sizes
//
// The limit is a multiple of the most live data so far, which the campaign measures on the servers. The
// garbage amounts to several times the limit, and the run fails if a key is evicted or a write refused.

const (
	// One run with collections in churnOneIn has a churn.
	churnOneIn = 4
	// limitFactor is the limit divided by the live data. With a server away, the router's extrapolation from
	// the others may double the size. A checkpoint briefly has both the old and the new pages of a list.
	limitFactor = 4
	// churnRounds is the number of lists that are removed before the crash, and again after it. Two lists are
	// live at a time, so each half makes more garbage than the limit.
	churnRounds = 3 * limitFactor
	// A list has churnElements elements of churnElementBytes, which exceeds every tree.Config.CheckpointBytes.
	churnElements, churnElementBytes = 8, 50
	// In runs with edits, a string of churnStringBytes replaces each list. It exceeds every tree.Config.FlatBytes.
	churnStringBytes = 160
)

// removals are the commands that turn a list into garbage. The key follows the first word.
var removals = [][]string{
	{"pexpire", "1"}, {"pexpire", "1"}, {"set", "string"}, {"del"}, {"ltrim", "1", "0"}, {"flushdb"}, {"flushdb"},
}

// churn is the state of that phase.
type churn struct {
	finalPhase
	keys      []Key  // all that it has written, in their stored databases
	element   string // of every list
	listBytes int64  // the size of the list that stays
}

// runChurn plays the churn in a healed store whose other checks have passed.
func (r *run) runChurn(rng *rand.Rand) {
	r.tracef("churn")
	c := &churn{finalPhase: finalPhase{run: r, rng: rng}}
	c.element = padding[:scaleIf(r.p.FullSizes, churnElementBytes, pageScale)]
	c.listBytes = int64(2 * churnElements * len(c.element))
	r.w.Limit = step.Limit{}
	if !c.request(step.Input{Kind: step.InRequest, Op: step.OpFlush, DB: step.AllDatabases, Gated: true}) {
		return
	}
	r.w.Limit = step.Limit{Policy: pick(rng, wire.NoEviction, wire.NoEviction, wire.Random, wire.LRU), Samples: 5}
	r.size.hasRoom = true
	c.fill(0)
	c.advance(2 * step.TickInterval)
	c.listBytes = max(c.listBytes, c.measureLive())
	c.removeLists()
	c.crashRouter()
	c.removeLists()
	for _, srv := range r.w.Servers {
		srv.Release()
	}
	c.await("the store keeps the garbage of a churn", c.hasOnlyLiveData)
	r.size.checkReported()
	r.expired.checkAllPublished()
}

func (c *churn) hasOnlyLiveData() bool {
	if v := c.internals().Vitals(); !c.w.Router.Up() || !v.Converged || !v.PagesClean || !c.healer.allServersHealthy() {
		return false
	}
	stored, _ := c.size.measureStored()
	return stored == c.measureLive()
}

// send runs a command in one of two databases. If it fails, the live data and the limit grow.
func (c *churn) send(db int, argv ...string) {
	c.tracef("churn: %.3q", argv)
	c.request(c.collections.buildInput(&collectionCall{
		history:        &collectionHistory{db: collectionDB},
		CollectionCall: &oracle.CollectionCall{Statements: []oracle.Statement{{DB: db, Argv: argv}}},
	}))
}

// fill raises the limit if necessary, writes a new list, and returns its name.
func (c *churn) fill(db int) string {
	c.w.Limit.Bytes = max(c.w.Limit.Bytes, limitFactor*(c.measureLive()+c.listBytes))
	name := fmt.Sprint("churn", len(c.keys))
	c.keys = append(c.keys, Key{DB: c.w.StoredDB(collectionDB + kv.DB(db)), Name: []byte(name)})
	if c.p.Edits {
		c.send(db, "append", name, padding[:scaleIf(c.p.FullSizes, churnStringBytes, textScale)])
	} else {
		c.send(db, append([]string{"rpush", name}, slices.Repeat([]string{c.element}, churnElements)...)...)
	}
	return name
}

// removeLists creates lists and removes them, all in the same way, so that one kind of garbage accumulates.
func (c *churn) removeLists() {
	removal := pick(c.rng, removals...)
	if c.p.Edits && removal[0] == "ltrim" {
		removal = []string{"set", "string"}
	}
	for range churnRounds {
		if c.out.Failure != nil {
			return
		}
		if name := c.fill(1); removal[0] == "flushdb" {
			c.send(1, removal...)
		} else {
			c.send(1, slices.Insert(slices.Clone(removal), 1, name)...)
		}
		if removal[0] == "pexpire" || c.rng.IntN(4) == 0 {
			c.advance(step.TickInterval)
		}
	}
}

// crashRouter replaces the core, usually while a server is away. Every key keeps a replica. A router
// that adopts waits for all servers.
func (c *churn) crashRouter() {
	replicated := true
	for p := range kv.Partition(kv.Partitions) {
		replicated = replicated && len(c.w.Holders(p)) > 1
	}
	if srv := pick(c.rng, c.w.Servers...); replicated && !c.p.AlwaysAdopt && c.rng.IntN(4) > 0 {
		srv.Unplugged = true
		srv.Disconnect()
	}
	if c.model.routerMayCrash() {
		c.router.killRouter(0, 0)
		c.router.startRouter()
	}
}

// measureLive returns the bytes of one replica of the live keys, with their anchors and pages.
func (c *churn) measureLive() (bytes int64) {
	for i := range c.keys {
		k := &c.keys[i]
		hint := c.hint(k)
		head := newer(hint.Head, flushHead(hint.Flushed))
		for _, n := range c.w.Holders(k.partition()) {
			if srv := c.w.Servers[n]; srv.Alive() && !srv.Unplugged {
				stored, _ := srv.Store().Head(k.DB, k.Name)
				head = newer(head, stored)
			}
		}
		if !head.LiveAt(c.pages.expiryTime()) {
			continue
		}
		bytes += int64(len(k.Name)) + int64(head.Length)
		if value := c.pages.findValue(k, head); head.Type != kv.TypeString && tree.Of(value) != 0 {
			for ids := append(tree.Roots(value), 0); len(ids) > 0; {
				r := c.pages.record(hiddenName{Tree: tree.Of(value), ID: ids[0]})
				if ids = append(ids[1:], r.children...); r.newest.Kind == kv.Live {
					bytes += int64(len(r.Name)) + int64(r.newest.Length)
				}
			}
		}
	}
	return bytes
}
