package campaign

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// multiKeyWorkload runs every supported command on a few dedicated keys: alone, in transactions and in
// scripts. Whatever crashes, the replies must match a serial order in which each request is atomic.
//
// Calls of unknown outcome make a history expensive to check. After a few of them, the workload therefore
// starts a new history with the same keys in other databases.
type multiKeyWorkload struct {
	*env
	scripts *scriptChecker

	generator   commandGenerator
	histories   []*oracle.MultiKeyHistory
	unknowns    int // calls of unknown outcome in the current history
	pending     map[uint64]*multiKeyCall
	clients     [multiKeyClients]multiKeyClient
	pipelines   bool // see pipelines.go
	swaps       bool // the history's two databases are sometimes swapped
	uncheckable bool // data may legitimately have been lost, so the histories cannot be checked
}

func newMultiKeyWorkload(e *env, scripts *scriptChecker) *multiKeyWorkload {
	mk := &multiKeyWorkload{
		env:         e,
		scripts:     scripts,
		generator:   commandGenerator{rng: rand.New(rand.NewPCG(e.p.Seed, 77))},
		pending:     map[uint64]*multiKeyCall{},
		uncheckable: e.p.Config.Durability != wire.DurabilityAlways,
	}
	mk.pipelines = rand.New(rand.NewPCG(e.p.Seed, 78)).IntN(pipelinesOneIn) == 0
	mk.swaps = rand.New(rand.NewPCG(e.p.Seed, 79)).IntN(swapsOneIn) == 0
	mk.startHistory()
	return mk
}

type multiKeyCall struct {
	*oracle.MultiKeyCall
	client int
}

type multiKeyClient struct {
	pending int         // number of calls without a reply
	watches bool        // it has sent WATCH for its next transaction
	router  *sim.Router // the router of its last call
}

const (
	multiKeyClients = 3
	multiKeyOneIn   = 9 // one step in this many is followed by multi-key calls
	swapsOneIn      = 5 // one run in this many has SWAPDB, as one call in this many
	maxUnknownCalls = 3 // calls of unknown outcome that end a history
	maxHistoryCalls = 60
)

// multiKeyDB is the workload's first database. Each history uses two.
const (
	multiKeyDB   kv.DB = 6
	maxHistories       = (sim.Databases - int(multiKeyDB)) / 2
)

// startHistory starts a new history in the next two databases.
func (mk *multiKeyWorkload) startHistory() {
	mk.histories, mk.unknowns = append(mk.histories, &oracle.MultiKeyHistory{MaxValue: int(mk.p.Config.MaxValue)}), 0
	mk.generator.first = multiKeyDB + 2*kv.DB(len(mk.histories)-1)
}

// maybeSend occasionally sends requests. It usually sends several at once, so that they contend for
// keys.
func (mk *multiKeyWorkload) maybeSend() {
	if mk.generator.rng.IntN(multiKeyOneIn) != 0 {
		return
	}
	for mk.sendRandom() && mk.generator.rng.IntN(4) > 0 {
	}
}

// sendRandom sends a random request from a random client, and reports whether it could.
func (mk *multiKeyWorkload) sendRandom() bool {
	if mk.uncheckable || mk.group == nil && !mk.w.Router.Up() {
		return false
	}
	client := mk.generator.rng.IntN(multiKeyClients)
	rt := mk.routerFor(&mk.clients[client])
	if mk.clients[client].pending > 0 || rt == nil || !rt.Accepts() || !mk.ensureHistory() {
		return false
	}
	if d := &mk.generator; mk.swaps && d.rng.IntN(swapsOneIn) == 0 {
		c := &oracle.MultiKeyCall{Text: "swapdb", In: step.Input{Op: step.OpSwap, DB: d.first, Args: command.Args{N: int64(d.first + 1)}}}
		mk.w.As(rt, func() { mk.sendRequest(mk.histories[len(mk.histories)-1], client, c) })
		return true
	}
	if mk.pipelines {
		mk.w.As(rt, func() { mk.sendPipeline(mk.histories[len(mk.histories)-1], client) })
		return true
	}
	c := mk.generator.drawRequest(&mk.clients[client].watches)
	mk.w.As(rt, func() { mk.sendRequest(mk.histories[len(mk.histories)-1], client, c) })
	return true
}

// ensureHistory starts a new history if the current one is full. It returns false if no databases are left.
func (mk *multiKeyWorkload) ensureHistory() bool {
	if mk.unknowns >= maxUnknownCalls || len(mk.histories[len(mk.histories)-1].Calls) >= maxHistoryCalls {
		if len(mk.histories) == maxHistories {
			return false
		}
		mk.startHistory()
	}
	return true
}

func (mk *multiKeyWorkload) sendRequest(to *oracle.MultiKeyHistory, client int, c *oracle.MultiKeyCall) {
	mk.tag++
	mk.clock++
	c.In.Kind, c.In.Conn, c.In.Tag = step.InRequest, step.ConnID(math.MaxUint32-client), mk.tag
	c.Began, c.Ended = mk.clock, math.MaxInt64
	to.Calls = append(to.Calls, c)
	mk.pending[mk.tag] = &multiKeyCall{c, client}
	mk.clients[client].pending++
	mk.clients[client].router = mk.w.Router
	mk.tracef("client %d of the joint keys: %s", client, c)
	mk.scripts.track(mk.w.Router, &c.In)
	mk.w.Router.Request(c.In)
}

// handleReply completes a call of this workload. It returns false if the reply is for another one.
func (mk *multiKeyWorkload) handleReply(rp *step.Reply, b []byte) bool {
	c := mk.pending[rp.Tag]
	if c == nil {
		return false
	}
	delete(mk.pending, rp.Tag)
	mk.clock++
	switch mk.clients[c.client].pending--; {
	case rp.Code != step.ReplyFault && !isScriptRefusal(rp):
		c.Ended, c.Answer = mk.clock, oracle.FormatReply(rp, b)
	case rp.Fault == fault.Unknown:
		c.Unknown = true
		mk.unknowns++
	default:
		c.NoEffect = true
	}
	mk.tracef("%s", c)
	return true
}

// orphanAll ends the pending calls with an unknown outcome, and resets their clients' connections.
// Call it when the router dies.
func (mk *multiKeyWorkload) orphanAll() { mk.orphanAt(mk.w.Router) }

// orphanAt is like orphanAll for one of several cores.
func (mk *multiKeyWorkload) orphanAt(rt *sim.Router) {
	for tag, c := range mk.pending { //lint:order each ends alike
		if mk.clients[c.client].router == rt {
			// One of three routers may have died with a refusal still behind its ReadIndex gate.
			c.Unknown, c.Crashed = true, mk.group == nil && !rt.Up()
			mk.unknowns++
			delete(mk.pending, tag)
		}
	}
	for i := range mk.clients {
		if mk.clients[i].router == rt {
			mk.clients[i] = multiKeyClient{}
		}
	}
}

// checkAtomicity reads all keys once more, and checks that each history has a valid serial order.
func (mk *multiKeyWorkload) checkAtomicity() {
	if mk.uncheckable {
		return
	}
	for i, h := range mk.histories {
		var all step.Statement
		all.Cmd = command.MGet
		for n := range 2 * multiKeyCount {
			all.Keys, all.DBs = append(all.Keys, multiKeyName(n/2)), append(all.DBs, multiKeyDB+kv.DB(2*i+n%2))
		}
		all.Args = make([]command.Args, len(all.Keys))
		mk.sendRequest(h, 0, &oracle.MultiKeyCall{Text: "what is left", In: step.Input{Op: step.OpMultiKey, Statements: []step.Statement{all}}})
		mk.w.Settle()
		if mk.pipelines {
			mk.sendRequest(h, 0, readJobKeys(multiKeyDB+kv.DB(2*i)))
			mk.w.Settle()
		}
		if err := h.CheckLinearizable(); err != nil {
			mk.failHistory("ONESTEP", "", err)
			return
		}
	}
}

// multiKeyCount is the number of keys in each database.
const multiKeyCount = 3

func multiKeyName(n int) []byte { return fmt.Appendf(nil, "joint%d", n) }

// routerFor returns the router for a client's next request, or nil. WATCH binds a client to its
// core.
func (mk *multiKeyWorkload) routerFor(c *multiKeyClient) *sim.Router {
	switch {
	case mk.group == nil:
		return mk.w.Router
	case c.watches:
		return c.router
	}
	return mk.group.AnyLeader()
}
