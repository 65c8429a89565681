package campaign

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Every run ends with a calm phase: the store that has been through the faults serves pipelines of several clients,
// and each reply must be a timely success. Tiny limits on requests, lanes and transactions stand for an overload, so
// the phase raises them. It also raises those on hints: response times from before the phase can still mark a server
// as slow, and its writes then need the buffer.

const (
	calmCalls   = 280 // of a run; enough for the floors of the judged replies
	calmClients = 4
	// maxCalmPending bounds the calls without a reply.
	maxCalmPending = 64
	// calmReplyMillis is the deadline of a call. Messages and syncs take no time, but some work waits for a tick.
	calmReplyMillis = 400
	// A long burst has more than calmBurst calls, which is above every tiny limit on requests.
	calmBurst = 16
	// calmRounds bounds the rounds of messages between two bursts, so that a burst meets calls at every stage.
	calmRounds = 8
	// One burst in calmTickOneIn is followed by a tick, which starts background work.
	calmTickOneIn = 4
	// maxCalmSlices bounds the time slices of one tick, so that endless work misses its deadline.
	maxCalmSlices = 10_000

	firstCalmConn = 1 << 44
)

// The statements of the phase. $k is a key of the plan, $s one of a few other strings, and $v a new value.
var (
	calmReads            = []string{"get $k", "get $s", "exists $k $s", "mget $s $k $s", "strlen $s", "pttl $s"}
	calmWrites           = []string{"set $k $v", "set $s $v", "set $s $v nx", "del $k", "incr calm:n", "mset $k $v $s $v", "del $s $s"}
	calmCollectionReads  = []string{"lindex calm:list 0", "hget calm:hash $s", "zcard calm:zset"}
	calmCollectionWrites = []string{"rpush calm:list $v $v $v", "lpop calm:list", "hset calm:hash $s $v", "zadd calm:zset 1 $v"}
)

// calmPhase is the state of that phase.
type calmPhase struct {
	finalPhase
	templates []string
	leader    *sim.Router
	pending   []*calmCall // oldest first
	sent      int
	handovers int
}

type calmCall struct {
	form       requestForm
	statements []oracle.Statement
	sentAt     int64 // in milliseconds
}

func (c *calmCall) String() string {
	text := fmt.Sprintf("form %d:", c.form)
	for _, s := range c.statements {
		text += fmt.Sprint(" ", s.Argv)
	}
	return text
}

// runCalmPhase plays the phase, if all other checks have passed.
func (r *run) runCalmPhase() {
	if r.out.Failure != nil {
		return
	}
	r.tracef("calm phase")
	r.w.Limit = step.Limit{}
	p := &calmPhase{finalPhase: finalPhase{run: r, rng: r.p.stream(0xca13)}, templates: r.listCalmTemplates()}
	p.connect()
	for p.out.Failure == nil && (p.sent < calmCalls || len(p.pending) > 0) {
		for range min(draw.Burst(p.rng, calmBurst), calmCalls-p.sent, maxCalmPending-len(p.pending)) {
			p.sendCall()
		}
		p.w.RunRounds(p.rng.IntN(calmRounds))
		if p.sent == calmCalls || p.rng.IntN(calmTickOneIn) == 0 {
			p.finishSlices()
			p.advance(step.TickInterval)
		}
		p.checkPending()
	}
}

func (r *run) listCalmTemplates() []string {
	reads, writes := calmReads, calmWrites
	if r.p.Collections {
		reads, writes = slices.Concat(reads, calmCollectionReads), slices.Concat(writes, calmCollectionWrites)
	}
	isDemoted := r.standby != nil && r.standby.planned
	if isDemoted {
		return reads
	}
	return slices.Concat(reads, writes)
}

// connect waits until the store is at rest, and gives its core the limits of production.
func (p *calmPhase) connect() {
	p.awaitNoProblem(func() string {
		isSlow := func(s *sim.Server) bool { return p.internals().Contact(s.Number()).Slow }
		if slices.ContainsFunc(p.w.Servers, isSlow) {
			return "a server still counts as slow"
		}
		return p.healer.pollUnrest()
	})
	if p.out.Failure == nil {
		p.leader = p.w.Router
		p.leader.UseDefaultLimits()
	}
}

// finishSlices gives the core its time slices at once, as an otherwise idle router does. Shrunken slices hold so
// little work that one in each tick would overload the store.
func (p *calmPhase) finishSlices() {
	p.w.Settle()
	for n := 0; n < maxCalmSlices && p.leader.Vitals().Slicing; n++ {
		p.leader.Step(step.Input{Kind: step.InTick})
		p.w.Settle()
	}
}

// sendCall sends a command, a transaction, a script or a listing from a random client.
func (p *calmPhase) sendCall() {
	key := pick(p.rng, p.p.Keys...)
	c := &calmCall{sentAt: p.now()}
	in := p.drawRequest(c, &key)
	p.tag++
	p.sent++
	in.Kind, in.Conn, in.Tag = step.InRequest, firstCalmConn+step.ConnID(p.rng.IntN(calmClients)), p.tag
	p.pending = append(p.pending, c)
	p.collections.unchecked[in.Tag] = func(rp *step.Reply, _ []byte) { p.checkReply(c, rp) }
	p.tracef("calm: %v", c)
	p.leader.Request(in)
}

// drawRequest fills in a call in the database of key, and returns its input.
func (p *calmPhase) drawRequest(c *calmCall, key *Key) step.Input {
	length := 1
	switch p.rng.IntN(20) {
	case 0:
		c.statements = []oracle.Statement{statement("scan", string(key.Name))}
		part, op := key.partition(), pick(p.rng, step.OpList, step.OpListRange)
		return step.Input{Op: op, DB: key.DB, Partition: part, Hash: part.First(), Args: command.Args{N: 1000}}
	case 1:
		c.form, length = asScript, 2
	case 2, 3:
		c.form, length = asTransaction, 3
	}
	for range length {
		c.statements = append(c.statements, p.drawStatement(key))
	}
	return p.buildInput(c, key.DB)
}

func (p *calmPhase) buildInput(c *calmCall, db kv.DB) step.Input {
	if c.form != asTransaction {
		call := &oracle.CollectionCall{Statements: c.statements}
		return p.collections.buildInput(&collectionCall{form: c.form, history: &collectionHistory{db: db}, CollectionCall: call})
	}
	in := step.Input{Op: step.OpExec, DB: db} // the workload's own transactions may contain endless scripts
	for i := range c.statements {
		in.Statements = append(in.Statements, parseStatement(&c.statements[i], db))
	}
	return in
}

func (p *calmPhase) drawStatement(key *Key) oracle.Statement {
	argv := strings.Fields(pick(p.rng, p.templates...))
	for i, word := range argv {
		switch {
		case word == "$k" && key.Class != expiring: // expiredChecker allows no client to delete an expired key now
			argv[i] = string(key.Name)
		case word == "$k", word == "$s":
			argv[i] = fmt.Sprint("calm:", p.rng.IntN(8))
		case word == "$v":
			argv[i] = fmt.Sprint("calm", p.sent)
		}
	}
	return statement(argv...)
}

// checkReply checks that a reply is a success, and on time.
func (p *calmPhase) checkReply(c *calmCall, rp *step.Reply) {
	p.pending = slices.DeleteFunc(p.pending, func(other *calmCall) bool { return other == c })
	p.out.Replies["in the calm phase"]++
	p.tracef("calm: reply after %d ms to %v", p.now()-c.sentAt, c)
	p.countLiveReply()
	p.checkDeadline(c)
	if rp.Code == step.ReplyFault {
		p.failf("LIVE", "", "a store without faults refuses %v: %s", c, rp.Fault.Text())
	} else if rp.Code == command.Error {
		p.failf("LIVE", "", "a store without faults refuses %v: %s", c, rp.Text)
	}
}

func (p *calmPhase) checkDeadline(c *calmCall) {
	if took := p.now() - c.sentAt; took > calmReplyMillis {
		p.failf("LIVE", "", "a store without faults takes %d ms or more for %v", took, c)
	}
}

// checkPending checks that the oldest call is not overdue, and that its core still runs. A leader may hand over
// after the healing, because of a slow disk or lost packets before it.
func (p *calmPhase) checkPending() {
	if len(p.pending) > 0 {
		p.checkDeadline(p.pending[0])
	}
	if p.leader.Accepts() {
		return
	}
	p.handovers++
	if p.group == nil || p.handovers == raftcore.Members {
		p.failf("LIVE", "", "the router of a store without faults has stopped serving")
	}
	p.countExcuse(excusedHandover)
	p.pending = nil
	p.connect()
}
