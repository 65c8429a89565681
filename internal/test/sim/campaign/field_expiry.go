package campaign

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// The expiry of hash fields in the collection workload: its commands, scenarios and final check.

func init() {
	collectionTemplates["hash"] = append(collectionTemplates["hash"],
		"hsetex $k px $t fields 1 $m $e", "hsetex $k px $t fields 12"+strings.Repeat(" $m $e", 12),
		"hpexpire $k $t fields 8"+strings.Repeat(" $m", 8), "hgetex $k px $t fields 3 $m $m $m",
		"hpersist $k fields 4 $m $m $m $m", "hpttl $k fields 4 $m $m $m $m", "hgetdel $k fields 2 $m $m")
	collectionScenarios = append(collectionScenarios,
		faultSpec{"field read as expired, then router crash and clock set back", []faultClass{rowClocks, rowDelete}, 1, onCollections(clockSetBackAfterFieldExpiry)},
		faultSpec{"router crash leaves HPERSIST on one replica, then the field expires", []faultClass{rowRouter, rowPower}, 1, onCollections(unrecordedPersist)},
		faultSpec{"a field of a watched hash expires", []faultClass{rowClients}, 2, onCollections(watchedFieldExpires)})
}

// drawPurgeTimers leaves some runs room for only one timer, so that their purger depends on listings.
func (p *Params) drawPurgeTimers() {
	if p.stream(0xf1e1d).IntN(3) == 0 && p.Config.CollectMillis <= 6000 {
		p.Config.PurgeTimerBytes = 200
	}
}

// expiringKey is the key of the scenarios, whose field "soon" expires while "stays" does not.
var expiringKey = oracle.CollectionKey(2)

// ask sends a command, and returns its answer if that needs no time.
func (c *collectionScenario) ask(client int, argv ...string) string {
	if !c.mayCall(c.history, client) {
		return ""
	}
	call := c.collectionWorkload.send(c.history, client, asCommand, statement(argv...))
	if c.w.Settle(); call.Answers == nil {
		return ""
	}
	return call.Answers[0]
}

// setExpiringField creates expiringKey, and returns a function that waits for the first tick at which its
// field has expired, and so is not purged yet. It returns nil on failure.
func (c *collectionScenario) setExpiringField(ttl int64) (awaitExpiry func()) {
	c.ask(0, "del", expiringKey)
	if c.ask(0, "hset", expiringKey, "stays", "e0") != "1" || c.ask(0, "hsetex", expiringKey, "px", fmt.Sprint(ttl), "fields", "1", "soon", "e0") != "1" {
		return nil
	}
	at := c.internals().Vitals().Expiry + ttl
	return func() {
		for i := 0; i < 100 && c.internals().Vitals().Expiry <= at; i++ {
			c.advance(step.TickInterval)
		}
	}
}

// clockSetBackAfterFieldExpiry crashes the router before it has purged a field that a client has seen expire.
func clockSetBackAfterFieldExpiry(c *collectionScenario) bool {
	awaitExpiry := c.setExpiringField(30)
	if awaitExpiry == nil {
		return false
	}
	awaitExpiry()
	c.call(0, pick(c.rng, asCommand, asTransaction), pick(c.rng, statement("hget", expiringKey, "soon"), statement("hlen", expiringKey)))
	return c.readAfterClockSetBack()
}

// readAfterClockSetBack restarts the router with an earlier clock, and reads expiringKey.
func (c *collectionScenario) readAfterClockSetBack() bool {
	if c.w.Settle(); !c.killRouter() {
		return false
	}
	c.r.clocks.jumpWall(-hour)
	c.r.router.startRouter()
	c.w.Settle()
	c.ask(0, "hgetall", expiringKey)
	return true
}

// unrecordedPersist leaves HPERSIST on one replica only, which is away when a client sees the field expire.
func unrecordedPersist(c *collectionScenario) bool {
	var holders []int
	for _, n := range c.w.Holders(c.history.keys[2].partition()) {
		holders = append(holders, int(n))
	}
	awaitExpiry := c.setExpiringField(300)
	if awaitExpiry == nil || len(holders) < 2 || !c.model.routerMayCrash() {
		return false
	}
	c.unplug(holders[1:]...)
	c.w.Router.HoldSync = true
	if c.ask(1, "hpersist", expiringKey, "fields", "1", "soon"); !c.killRouter() {
		return false
	}
	c.unplug(holders[0])
	c.r.router.startRouter()
	c.bringBack(holders[1:]...)
	awaitExpiry()
	seen := c.ask(0, "hget", expiringKey, "soon")
	c.bringBack(holders[0])
	c.ask(0, "hget", expiringKey, "soon")
	return seen == "nil"
}

// watchedFieldExpires runs a transaction between the expiry of a watched key's field and its purge. The
// abort shows that the field has expired, so it must not return after a crash.
func watchedFieldExpires(c *collectionScenario) bool {
	awaitExpiry := c.setExpiringField(30)
	if awaitExpiry == nil {
		return false
	}
	if c.rng.IntN(3) == 0 { // the whole key expires instead
		c.ask(0, "hdel", expiringKey, "soon")
		c.ask(0, "pexpire", expiringKey, "30")
	}
	c.ask(1, "watch", expiringKey)
	awaitExpiry()
	sent := c.call(1, asTransaction, statement("hlen", expiringKey))
	if c.w.Settle(); sent && c.rng.IntN(2) == 0 {
		c.readAfterClockSetBack()
	}
	return sent
}

// checkFieldsPurged requires that a healed store removes the fields that have expired, although no client
// touches their keys.
func (pc *pageChecker) checkFieldsPurged(hl *healer) {
	now := pc.expiryTime()
	hasExpiredField := func(k Key) bool {
		head, _ := pc.newestDurable(&k, false)
		if !head.Type.HasExpiringFields() || !head.LiveAt(pc.expiryTime()) {
			return false
		}
		// With relaxed durability, nothing else may sync the purge.
		if srv := pc.w.Servers[pc.w.Holders(k.partition())[0]]; srv.Unsynced() {
			_, _ = srv.Store().Sync() // after an error the field stays, and the check fails
		}
		_, times := kv.SplitValue(head.Type, pc.findValue(&k, head))
		return times.First != 0 && times.First <= now
	}
	pc.await(hl, "an expired field is still stored", func() bool {
		return !slices.ContainsFunc(pc.workload.histories, func(h *collectionHistory) bool {
			return slices.ContainsFunc(h.usedKeys, hasExpiredField) && !pc.mayLackPages(h, h.used)
		})
	})
}
