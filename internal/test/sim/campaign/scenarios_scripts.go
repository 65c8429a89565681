package campaign

import (
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

func init() {
	collectionScenarios = append(collectionScenarios,
		faultSpec{"long scripts contend for keys, memory and listings", []faultClass{rowClients}, 12, onScripts(contendingScripts)},
		faultSpec{"random long scripts and faults", []faultClass{rowRouter, rowKill, rowPartition}, 5, onScripts(randomEventsOnCollections)},
		faultSpec{"keys expire during a long script", []faultClass{rowClients, rowDelete}, 3, onScripts(expiryDuringScript)},
		faultSpec{"client waits for a key that a long script has guessed wrongly", []faultClass{rowClients}, 2, onScripts(waitForWrongGuess)},
		faultSpec{"script lists a key as expired, then router crash and clock set back", []faultClass{rowClocks, rowDelete}, 1, onCollections(clockSetBackAfterListing)},
		faultSpec{"script lists a key that a router crash left on one replica", []faultClass{rowRouter}, 1, onCollections(listUnsettledWrite)})
}

// onScripts is like onCollections, for runs with long scripts. Most random requests are then such scripts.
func onScripts(script func(*collectionScenario) bool) func(*run, *Step) bool {
	return func(r *run, s *Step) bool {
		if !r.p.Scripts {
			return false
		}
		defer r.collections.focusOnScripts()()
		return onCollections(script)(r, s)
	}
}

// contendingScripts requires that all calls end without a fault, which would resolve a deadlock.
func contendingScripts(c *collectionScenario) bool {
	if c.rng.IntN(2) == 0 {
		c.exhaustTxnMemory()
	}
	for range 120 {
		switch roll := c.rng.IntN(10); {
		case roll < 4:
			c.sendRandom()
		case roll < 6:
			c.w.SettlePartly(1)
		case roll < 7:
			c.microStep()
		default:
			c.passTick()
		}
	}
	for began := c.now(); c.isHealthy(); c.passTick() {
		c.dropDeadConnections()
		if at := slices.IndexFunc(c.pending, (*collectionCall).runs); at < 0 {
			return true
		} else if c.now()-began > convergeMillis {
			c.failf("LIVE", "", "no reply in a healthy store: %s: %v", c.pending[at], c.internals().Idle())
		}
	}
	return false
}

// exhaustTxnMemory makes a transaction wait for the memory of a script that waits for its key. The transaction can't
// give up that key, because a later request of its client has started. So the core has to refuse it.
func (c *collectionScenario) exhaustTxnMemory() {
	c.focused = false // or the transaction's commands would mostly be scripts that may be overtaken
	defer func() { c.focused = true }()
	key, work, hold := oracle.Counter(0), statement("work", "110"), statement("hold", "750")
	if !c.call(1, asTransaction, statement("incr", key), work, work, work, work, hold) {
		return
	}
	c.collectionWorkload.send(c.history, 1, asCommand, statement("get", oracle.Counter(1)))
	c.w.Settle()
	c.call(2, asProgram, hold, statement("walk", key, "2"))
	for began := c.now(); c.isBusy(1) && c.now()-began < 3*c.r.p.Config.DeadlineMillis+10*step.TickInterval; {
		c.passTick()
	}
}

// passTick gives a script its next time slice, and audits the core.
func (c *collectionScenario) passTick() {
	if c.continueSnapshots(); c.rng.IntN(4) == 0 {
		c.scripts.killEndless()
	}
	c.advance(step.TickInterval)
	c.suspendLiveness()
	c.r.invariants.checkAll()
}

// clockSetBackAfterListing checks that a key stays expired once a script's listing has omitted it.
func clockSetBackAfterListing(c *collectionScenario) bool {
	c.ask(0, "hset", expiringKey, "stays", "e0")
	c.ask(0, "pexpire", expiringKey, "30")
	c.advance(3 * step.TickInterval)
	c.call(0, asProgram, statement(pick(c.rng, "keys", "dbsize")))
	c.awaitReplies()
	return c.readAfterClockSetBack()
}

// listUnsettledWrite checks that a key stays once a script has listed it, although only one server had it.
func listUnsettledWrite(c *collectionScenario) bool {
	var holders []int
	for _, n := range c.w.Holders(c.history.keys[2].partition()) {
		holders = append(holders, int(n))
	}
	if len(holders) < 2 {
		return false
	}
	c.unplug(holders[1:]...)
	c.w.Router.HoldSync = true
	c.ask(1, "set", "c2", "e0")
	c.killRouter()
	c.r.router.startRouter()
	c.w.Settle()
	c.call(0, asProgram, statement(pick(c.rng, "keys", "dbsize")))
	c.advance(c.r.p.Config.AwayMillis + 500)
	c.unplug(holders[0])
	c.bringBack(holders[1:]...)
	c.ask(0, "type", "c2")
	c.awaitReplies()
	c.bringBack(holders[0])
	c.ask(0, "type", "c2")
	return true
}

// expiryDuringScript lets two keys expire between the reads or listings of a script.
func expiryDuringScript(c *collectionScenario) bool {
	c.ask(0, "set", "c1", "e0")
	c.ask(0, "pexpire", "c0", "30")
	c.ask(0, "pexpire", "c1", "70")
	work := statement("work", "110")
	reads := []oracle.Statement{statement("type", "c0"), statement("keys"), statement("dbsize"), statement("type", "c1")}
	first, second := reads[0], reads[3]
	if c.rng.IntN(2) == 0 {
		first, second = pick(c.rng, reads[:3]...), pick(c.rng, reads[1:]...)
	}
	sent := c.call(0, asProgram, first, work, work, work, work, work, work, second, first)
	c.awaitReplies()
	return sent
}

// waitForWrongGuess makes a lookahead lock a counter that the script never uses, while a client increments it.
func waitForWrongGuess(c *collectionScenario) bool {
	const (
		start         = 9       // the script first waits for the counters below this one, so that it looks ahead
		lookaheadWork = 1 << 16 // more than a lookahead for a few keys may cost
	)
	first := oracle.Counter(start)
	c.ask(0, "del", first)
	c.ask(0, "incr", first)
	work := func(units int) oracle.Statement {
		return statement("work", strconv.Itoa(100*units/c.r.p.Config.Trees.Work))
	}
	pause := statement("work", "110")
	list := []oracle.Statement{pause}
	for n := range start {
		list = append(list, statement("get", oracle.Counter(n)))
	}
	list = append(list, statement("walk", first, "2"), work(lookaheadWork), work(64*lookaheadWork), pause, pause, pause)
	sent := c.call(0, asProgram, list...)
	for i := 0; i < 40 && len(c.pending) > 0; i++ {
		c.passTick()
		if i%3 == 2 {
			c.call(1, asCommand, statement("incr", oracle.NextCounter(first, 1))) // as if first were absent
		}
	}
	return sent
}
