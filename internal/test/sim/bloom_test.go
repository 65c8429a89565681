package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/pages"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/require"
)

const filterKey = "filter"

// filterWorld is a world in which clients add to a Bloom filter, and look up what was acknowledged.
type filterWorld struct {
	*pagedWorld
	t     *testing.T
	rng   *rand.Rand
	stats *filterStats

	acknowledged []string
	pending      map[uint64]filterCall // by tag
	lastTag      uint64
	isDamaged    bool // a page was removed, and no salvage has succeeded since
}

type filterCall struct {
	adds  bool
	items []string
}

// filterStats counts the states that the seeds must reach together.
type filterStats struct{ found, interrupted, refused, filled, saturated int }

// A filter has every item whose addition was acknowledged, although routers and servers are killed during the
// additions, pages are lost with all replicas, and salvages are interrupted.
func TestFiltersDenyNoAcknowledgedItem(t *testing.T) {
	var stats filterStats
	for seed := range require.Seeds(t, uint64(10)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			x := newFilterWorld(t, seed, &stats)
			defer x.Close()
			for range 2 {
				for range 60 {
					x.runRandomEvent()
				}
				x.checkAllItems()
				x.losePage()
				x.salvage()
				x.checkAllItems()
			}
		})
	}
	t.Logf("%+v", stats)
	if require.IsFullScale(t) && min(stats.found, stats.interrupted, stats.refused, stats.filled, stats.saturated) == 0 {
		t.Errorf("the seeds miss a state: %+v", stats)
	}
}

func newFilterWorld(t *testing.T, seed uint64, stats *filterStats) *filterWorld {
	x := &filterWorld{t: t, rng: rand.New(rand.NewPCG(seed, 0)), stats: stats, pending: map[uint64]filterCall{}, lastTag: 1}
	x.pagedWorld = newEmptyPagedWorld(func(c *step.Config) {
		c.Trees.PageBytes, c.Trees.CheckpointBytes, c.Trees.CheckpointChanges = 256, 400, 16
		c.Trees.MaxRecordBytes, c.Trees.MaxDirtyNodes, c.Trees.CacheBytes = 1000, 30, []int{1, 1 << 20}[seed%2]
		c.CollectMillis = 60_000
	})
	x.Router.OnReply = x.handleReply
	x.reserve()
	return x
}

// reserve starts with an empty filter, whose second layer spans several pages.
func (x *filterWorld) reserve() {
	x.do("del " + filterKey)
	if r := x.do("bf.reserve " + filterKey + " 0.01 8 expansion 100"); r.Code != command.OK {
		x.t.Fatalf("BF.RESERVE: %+v", r)
	}
	x.acknowledged = nil
}

func (x *filterWorld) runRandomEvent() {
	server := x.Servers[x.rng.IntN(len(x.Servers))]
	switch roll := x.rng.IntN(20); {
	case roll < 10:
		x.sendAdd()
	case roll < 13 && len(x.acknowledged) > 0:
		x.sendCall(filterCall{items: x.acknowledged[max(0, len(x.acknowledged)-3):]})
	case roll == 13:
		x.restartRouter()
	case roll == 14 && server.Alive():
		server.Kill()
	case !server.Alive():
		must(server.Start())
	default:
		x.Pass(step.TickInterval)
	}
	x.SettlePartly(x.rng.IntN(12))
}

func (x *filterWorld) sendAdd() {
	call := filterCall{adds: true}
	for i := range 1 + x.rng.IntN(3) {
		call.items = append(call.items, fmt.Sprint(x.lastTag, "-", i))
	}
	x.sendCall(call)
}

// sendCall sends a command alone or as a transaction, and does not wait for its reply.
func (x *filterWorld) sendCall(call filterCall) {
	line := "bf.mexists " + filterKey + " " + strings.Join(call.items, " ")
	if call.adds {
		line = "bf.insert " + filterKey + " nocreate items " + strings.Join(call.items, " ")
	}
	in := commandInput(line)
	if x.rng.IntN(3) == 0 {
		in = step.Input{Kind: step.InRequest, Op: step.OpMultiKey, Conn: 1, Statements: []step.Statement{parseStatement(line)}}
	}
	x.lastTag++
	in.Tag, x.pending[x.lastTag] = x.lastTag, call
	x.Router.Step(in)
}

func (x *filterWorld) handleReply(r step.Reply, body []byte) {
	call, isCall := x.pending[r.Tag]
	delete(x.pending, r.Tag)
	switch {
	case !isCall:
		r.Value = append([]byte(nil), body...)
		x.reply = &r
	case r.Code == step.ReplyFault:
	case r.Code == command.Error && r.Text == pages.ErrPageLost && x.isDamaged:
		x.stats.refused++
	case r.Code != command.Array || int(r.N) != len(call.items):
		x.t.Errorf("%+v: %+v", call, r)
	case call.adds:
		x.acknowledged = append(x.acknowledged, call.items...)
	default:
		x.checkFound(call.items, body)
	}
}

func (x *filterWorld) checkFound(items []string, body []byte) {
	for _, item := range items {
		var found command.Reply
		found, body = command.NextReply(body)
		if found.Kind != command.Bool || found.N != 1 {
			x.t.Errorf("NOLOSS: the filter denies the acknowledged item %s", item)
			return
		}
		x.stats.found++
	}
}

func (x *filterWorld) restartRouter() {
	x.stats.interrupted += len(x.pending)
	x.Router.CutPower(x.rng.IntN(5))
	clear(x.pending)
	must(x.Router.Start())
	x.Pass(100)
}

// awaitCalls heals all faults, and waits for the pending calls.
func (x *filterWorld) awaitCalls() {
	must(x.heal())
	must(x.await("the replies", func() bool { return len(x.pending) == 0 }))
}

func (x *filterWorld) checkAllItems() {
	x.awaitCalls()
	if len(x.acknowledged) == 0 {
		return
	}
	r := x.do("bf.mexists " + filterKey + " " + strings.Join(x.acknowledged, " "))
	if r.Code != command.Array {
		x.t.Fatalf("BF.MEXISTS on a healed store: %+v", r)
	}
	x.checkFound(x.acknowledged, r.Value)
}

func (x *filterWorld) readStored(db kv.DB, key []byte) []byte {
	_, value, _, _ := x.Servers[x.Holders(kv.HashKey(db, key).Partition())[0]].Store().Read(db, key, nil)
	return value
}

// losePage removes one of the filter's pages from all servers. Then clients use the damaged filter.
func (x *filterWorld) losePage() {
	x.Router.Stop()
	record := x.readStored(0, []byte(filterKey))
	var keys [][]byte
	if id := tree.Of(record); id != 0 {
		for _, root := range tree.Roots(record) {
			keys = append(keys, tree.Page{Tree: id, ID: root}.Key())
		}
		for i := 0; i < len(keys); i++ {
			children, _ := tree.Children(x.readStored(kv.Pages, keys[i]))
			for _, child := range children {
				keys = append(keys, tree.Page{Tree: id, ID: child.ID}.Key())
			}
		}
	}
	if len(keys) > 0 {
		lost := keys[x.rng.IntN(len(keys))]
		for _, s := range x.Servers {
			_, err := s.Store().Remove(kv.Pages, lost)
			must(err)
		}
		x.isDamaged = true
	}
	must(x.Router.Start())
	must(x.heal())
	for range 10 {
		x.runRandomEvent()
	}
	x.awaitCalls()
}

// salvage salvages the filter, after an attempt during which the router may crash.
func (x *filterWorld) salvage() {
	statement := step.Statement{Cmd: command.Salvage, Keys: [][]byte{[]byte(filterKey)}, DBs: []kv.DB{0}, Args: []command.Args{{}}}
	if x.rng.IntN(2) == 0 {
		x.sendStatement(statement)
		x.SettlePartly(x.rng.IntN(100))
		x.restartRouter()
		x.awaitCalls()
	}
	x.sendStatement(statement)
	r := x.awaitReply()
	if r.Code != command.Array {
		x.t.Fatalf("DS SALVAGE: %+v", r)
	}
	x.isDamaged = false
	switch note := string(r.Value); {
	case strings.Contains(note, "filled with ones"):
		x.stats.filled++
	case strings.Contains(note, "every item"):
		x.stats.saturated++
		x.checkAllItems()
		x.reserve()
	}
}
