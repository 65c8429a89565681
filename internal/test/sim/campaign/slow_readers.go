package campaign

import (
	"bytes"
	"fmt"
	"math/rand/v2"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/memory"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Runs in which clients leave large replies unread, so that work waits for each kind of memory. The core's own
// assertions count what others get meanwhile (internal/coord/memory/invariant.go).

const (
	slowReadersOneIn = 8  // of the runs with collections and without edits
	slowStepOneIn    = 25 // one step in this many of such a run is followed by crowdMemory
	fileKeys         = 8  // the keys that such a run adds

	mediumBytes = 3 * wire.ShortValue
	lightBytes  = wire.LargeValue + 100
	heavyBytes  = 2 * lightBytes
	// roomyBudget is the lowest budget for which a value of lightBytes is a small claim.
	roomyBudget = memory.SmallClaimShare * lightBytes
)

func hasSlowReaders(seed uint64) bool {
	return hasCollections(seed) && !hasEdits(seed) && rand.NewPCG(seed, 0x510e).Uint64()%slowReadersOneIn == 0
}

// drawSlowReaders gives some runs slow readers, and limits with which their values wait instead of being refused.
func (p *Params) drawSlowReaders() {
	p.SlowReaders = hasSlowReaders(p.Seed)
	if !p.SlowReaders {
		return
	}
	c, full := &p.Config, step.DefaultConfig()
	c.LargeBytes = pick[int64](p.stream(0x510f), 1, wire.LargeValue, roomyBudget)
	c.MaxValue, c.BufferCap, c.MaxOperations = full.MaxValue, full.BufferCap, full.MaxOperations
	for i := range fileKeys {
		p.Keys = append(p.Keys, Key{Name: fmt.Appendf(nil, "file%d", i), Class: register})
	}
	p.Steps = min(p.Steps, 100)
}

// runSlowReaders is called after each step.
func (r *run) runSlowReaders(s *Step) {
	if r.p.SlowReaders && r.out.Failure == nil && s.Roll>>3%slowStepOneIn == 0 {
		onCollections(crowdMemory)(r, s)
	}
}

// crowdMemory fills the budget for large values with unread replies, and then sends all kinds of work. The last
// replies are still unread when the next steps inject their faults.
func crowdMemory(c *collectionScenario) bool {
	c.tracef("clients read slowly")
	c.call(0, asCommand, statement("set", "c2", c.generator.drawWord("$e")+oracle.LargeMark))
	c.awaitReplies()
	away := c.rng.IntN(c.p.Servers)
	if c.p.Duplication > 0 {
		c.unplug(away) // its hints are replayed when memory is short
	}
	c.writeFiles()
	c.w.Readers.PieceMillis, c.w.Readers.Pieces = pick[int64](c.rng, 40, 100), pick[int64](c.rng, 1, 2, 3)
	c.readFiles()
	c.server(away).Release()
	c.pipelineOnCollection()
	c.contendWithLargeKey()
	for range 10 {
		c.continueSnapshots()
		pick(c.rng, c.sendRandom, c.readWhole, c.pipelineOnCollection, c.readOneFile, c.contendWithLargeKey)()
		c.advance(step.TickInterval)
		c.suspendLiveness()
	}
	c.w.Readers.PieceMillis = 0
	return true
}

// selectFile selects one of the keys that drawSlowReaders has added, and returns it.
func (t *scenario) selectFile(i int) *Key {
	t.selectKey(len(t.r.p.Keys) - fileKeys + i)
	return &t.r.p.Keys[t.key]
}

// writeFiles writes two medium values, two barely large ones, and otherwise heavy ones.
func (t *scenario) writeFiles() {
	for i := range fileKeys {
		k, value := t.selectFile(i), t.uniqueValue()
		length := [...]int{mediumBytes, lightBytes, heavyBytes, heavyBytes}[i/2]
		value = append(value, bytes.Repeat([]byte{'~'}, length-len(value))...)
		t.sendInput(step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: value}})
		t.r.w.Settle()
	}
}

// readFiles pipelines more reads of the files than the budget for large values holds.
func (t *scenario) readFiles() {
	for range 1 + t.r.p.Config.LargeBytes/(2*lightBytes+4*heavyBytes) {
		for _, i := range t.rng.Perm(fileKeys) {
			t.readFile(i)
		}
		t.r.w.Settle()
	}
}

func (t *scenario) readFile(i int) {
	k := t.selectFile(i)
	t.sendInput(step.Input{Cmd: command.Get, DB: k.DB, Key: k.Name})
}

// readOneFile lets any client read any file.
func (t *scenario) readOneFile() {
	t.client = t.rng.IntN(t.r.p.Clients)
	t.readFile(t.rng.IntN(fileKeys))
}

// contendWithLargeKey sends a transaction on a counter and a large value, and then a command on that counter. Half
// of the time a read of the large value is waiting already.
func (c *collectionScenario) contendWithLargeKey() {
	clients := c.rng.Perm(oracle.CollectionClients)
	if c.rng.IntN(2) == 0 {
		c.call(clients[0], asCommand, statement("get", "c2"))
		c.w.Settle()
	}
	form := pick(c.rng, asTransaction, asTransaction, asProgram)
	c.call(clients[1], form, statement("incr", oracle.Counter(0)), statement("get", "c2"))
	c.w.Settle()
	c.call(clients[2], asCommand, statement("incr", oracle.Counter(0)))
}

// pipelineOnCollection sends several commands on key 0, which share a round.
func (c *collectionScenario) pipelineOnCollection() {
	client := c.rng.IntN(oracle.CollectionClients)
	if !c.mayCall(c.history, client) {
		return
	}
	var previous *oracle.CollectionCall
	for n := 0; n < 4 && c.hasRoom(c.history) && c.clients[client].router.Accepts(); n++ {
		s := c.generator.drawOnKey(oracle.CollectionKey(0))
		if s.Argv[0] != "flushdb" { // which a session does not pipeline
			call := c.collectionWorkload.send(c.history, client, asCommand, s)
			call.After, previous = previous, call.CollectionCall
		}
	}
}

// coverMemoryWaiters is called after each step of a core, and counts the kinds of memory for which work waits.
func (e *env) coverMemoryWaiters() {
	n := e.internals().MemoryWaiters()
	for _, is := range [...]struct {
		reached bool
		state
	}{
		{n.Large > 0, stateLargeWait}, {n.Medium > 0, stateMediumWait},
		{n.Slices > 0, stateSliceWait}, {n.Replays > 0, stateReplayWait}, {n.Grants, stateGrantWait},
	} {
		if is.reached {
			e.cover(is.state)
		}
	}
}

// countMemoryStates adds a finished run to the shares of the runs with slow readers.
func (e *env) countMemoryStates() {
	if !e.p.SlowReaders {
		return
	}
	for runs, s := range map[share]state{ //lint:order the shares are independent
		largeWaitRuns: stateLargeWait, mediumWaitRuns: stateMediumWait,
		sliceWaitRuns: stateSliceWait, replayWaitRuns: stateReplayWait, grantWaitRuns: stateGrantWait,
		shortenedRoundRuns: stateRoundShortened,
		ticketedYieldRuns:  stateTicketedYield, ticketlessYieldRuns: stateTicketlessYield,
	} {
		e.count(runs, e.out.Seen[s] > 0)
	}
}
