package campaign

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// partialMultiKeyWrite kills the router after an MSET has reached all servers except those of one key.
func partialMultiKeyWrite(t *scenario) bool {
	r := t.r
	if !t.multiKeyReady() {
		return false
	}
	late := t.multiKeyServers(t.rng.IntN(multiKeyCount))
	t.writePast(late)
	if t.killRouter() {
		t.unplug(late...) // drops the frames in flight to them
		r.router.startRouter()
	}
	for n := range r.w.Servers {
		t.bringBack(n)
	}
	if len(r.multiKey.pending) == 0 && r.w.Router.Up() {
		get := "mget"
		for i := range multiKeyCount {
			get += " " + string(multiKeyName(i))
		}
		t.doMultiKey(command.MGet, get)
	}
	return true
}

// mustAwait reports whether the router has no reason to write a hint for the servers instead of waiting for
// them.
func (t *scenario) mustAwait(servers []int) bool {
	return t.r.p.hasHighLimits() && t.linked(servers...) && !slices.ContainsFunc(servers, func(n int) bool {
		c := t.r.internals().Contact(placement.Server(n))
		return c.Slow || c.Refuses || !t.server(n).Healthy()
	})
}

// writePast sends an MSET that does not reach the servers of one of its keys. If they are healthy, it may be
// acknowledged only by a journal that is on as many disks.
func (t *scenario) writePast(late []int) {
	awaited := t.mustAwait(late)
	for _, n := range late {
		t.server(n).HoldIn = true
	}
	switch c := t.doMultiKey(command.MSet, t.drawMSet()); {
	case c.Answer == "" || !awaited:
	case t.r.group == nil || len(late) > 2:
		t.r.failf("NOLOSS", "", "a write was acknowledged while only the journal had it, although its %d replicas were healthy", len(late))
	default:
		t.r.cover(stateEarlyReply)
	}
}

// failoverAfterEarlyReply has one of three routers commit an MSET that never reaches the servers of one key.
// Then the leader hands over, or a member dies.
func failoverAfterEarlyReply(r *run, s *Step) bool {
	t := &scenario{r: r, rng: rand.New(rand.NewPCG(uint64(s.Roll), uint64(s.Which)))}
	if r.w.Settle(); !r.w.Router.Accepts() || r.internals().Moves() || !t.multiKeyReady() || r.multiKey.clients[0].watches {
		return false
	}
	late := t.multiKeyServers(t.rng.IntN(multiKeyCount))
	t.suspendLiveness()
	t.writePast(late)
	for _, n := range late {
		t.server(n).Disconnect()
		t.server(n).HoldIn = false
	}
	pick(t.rng, r.group.HandOver, r.group.Kill)()
	return true
}

// deferredHintRemoval writes a key right after an MSET, and kills the router before a tick can sync the
// removal of the MSET's hints. The key is then read from the journal, and later from its servers.
func deferredHintRemoval(t *scenario) bool {
	r := t.r
	if !t.multiKeyReady() {
		return false
	}
	t.doMultiKey(command.MSet, t.drawMSet())
	key, servers := multiKeyName(0), t.multiKeyServers(0)
	switch again := t.rng.IntN(3); {
	case len(r.multiKey.pending) > 0:
		return false
	case again == 1:
		t.doMultiKey(command.MSet, fmt.Sprintf("mset %s h%d", key, t.rng.Uint32()))
	case again == 2:
		t.doMultiKey(command.MSet, t.drawMSet())
	}
	if !t.killRouter() {
		return false
	}
	t.unplug(servers...)
	r.router.startRouter()
	r.w.Settle()
	for range 2 {
		if len(r.multiKey.pending) == 0 && r.w.Router.Up() && t.doMultiKey(command.MGet, "mget "+string(key)).Answer == "" {
			t.advance(r.p.Config.AwayMillis) // admission may hold the request
		}
		t.bringBack(servers...)
	}
	return true
}

// multiKeyReady reports whether a scenario may use the multi-key workload's first client.
func (t *scenario) multiKeyReady() bool {
	mk := t.r.multiKey
	return !mk.uncheckable && len(mk.pending) == 0 && mk.ensureHistory()
}

// multiKeyServers returns the servers of one of the multi-key workload's keys.
func (t *scenario) multiKeyServers(key int) (servers []int) {
	db := t.r.w.StoredDB(t.r.multiKey.generator.first)
	for _, n := range t.r.w.Holders(kv.HashKey(db, multiKeyName(key)).Partition()) {
		servers = append(servers, int(n))
	}
	return servers
}

// drawMSet returns an MSET of all keys of the multi-key workload.
func (t *scenario) drawMSet() string {
	var line strings.Builder
	for i := range multiKeyCount {
		fmt.Fprintf(&line, " %s h%d.%d", multiKeyName(i), t.rng.Uint32(), i)
	}
	return "mset" + line.String()
}

// doMultiKey sends a command in the multi-key workload's current history, and lets the world settle.
func (t *scenario) doMultiKey(do *command.Command, line string) *oracle.MultiKeyCall {
	mk := t.r.multiKey
	c := parseMultiKey(mk.generator.first, do, line)
	mk.sendRequest(mk.histories[len(mk.histories)-1], 0, c)
	t.r.w.Settle()
	return c
}

// parseMultiKey builds a multi-key request from a command line.
func parseMultiKey(db kv.DB, do *command.Command, line string) *oracle.MultiKeyCall {
	argv, a := bytes.Split([]byte(line), []byte(" ")), command.Args{}
	do.ParseArgs(argv, &a, sim.Databases)
	p := step.NewStatement(do, argv, &a, db)
	return &oracle.MultiKeyCall{Text: fmt.Sprintf("%d:%s", db, line), In: step.Input{Op: step.OpMultiKey, Statements: []step.Statement{p}}}
}
