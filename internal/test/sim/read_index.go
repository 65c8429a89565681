package sim

import (
	"bytes"
	"fmt"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/readindex"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/router/raftcore"
)

// readIndexGate drives a readindex.Gate for one core, as internal/frontend/respserver does.
type readIndexGate struct {
	readindex.Gate[gatedReply]
	confirmed   uint64                  // latest confirmed round, for the probe
	wanted      uint64                  // highest round that a request needs
	requests    map[uint64]gatedRequest // unanswered, by tag
	released    []gatedReply            // past the gate, and not yet sent
	queued      int                     // number of entries ever queued
	invalidated map[kv.Hash]int         // by key: the position of the latest invalidation that was sent
}

type gatedRequest struct {
	round         uint64
	key           kv.Hash
	reads, writes bool // a command on that key
	blocking      bool // its reply may show the effect of a later request
}

// gatedReply is a reply, or an invalidation for the caches of clients.
type gatedReply struct {
	gatedRequest
	position     int
	invalidation bool
	reply        step.Reply
	body         []byte
}

// Request gives the router a batch of client requests, as read in one turn of its event loop.
func (r *Router) Request(requests ...step.Input) {
	m := r.member
	if m == nil {
		r.Step(requests...)
		return
	}
	x := m.group
	x.clock++
	round := m.requireNextRound()
	if m.r != r {
		return
	}
	for _, o := range x.members {
		if o != m && o.r != nil && o.lastRequest > max(o.began, m.began) {
			x.SplitBrainRequests++
		}
	}
	m.lastRequest = x.clock
	for i := range requests {
		in, q := &requests[i], gatedRequest{round: round, blocking: requests[i].Op == step.OpBlocking}
		if in.Op == step.OpCommand {
			q.key, q.reads, q.writes = kv.HashKey(in.DB, in.Key), !in.Cmd.Writes(), in.Cmd.Writes()
		}
		m.gate.requests[in.Tag] = q
	}
	x.World.Printf("member %d gets %d requests", m.n, len(requests))
	x.World.As(r, func() { r.Step(requests...) })
}

// requireNextRound returns the round that an arriving request needs, and starts it if it can.
func (m *member) requireNextRound() uint64 {
	round := m.gate.NextRound()
	m.gate.wanted = round
	m.startRound()
	return round
}

func (m *member) startRound() {
	if m.gate.StartRound(m.gate.wanted) {
		m.step(raftcore.Input{Kind: raftcore.InReadIndex, Epoch: m.epoch, N: m.gate.wanted})
	}
}

// confirmRound handles a round that a quorum has confirmed.
func (m *member) confirmRound(round uint64) {
	m.gate.confirmed = round
	m.gate.Confirm()
	m.gate.released = m.gate.Release(m.gate.released)
	m.startRound()
}

// holdReply queues a reply of the member's core. A refusal needs no confirmation, only its position.
func (m *member) holdReply(rp step.Reply, body []byte) {
	q := m.gate.requests[rp.Tag]
	delete(m.gate.requests, rp.Tag)
	if rp.Code == step.ReplyFault && rp.Fault != fault.Unknown {
		q = gatedRequest{}
	}
	if q.blocking {
		q.round = m.gate.wanted
	}
	if q.writes {
		m.enqueue(gatedReply{gatedRequest: gatedRequest{key: q.key}, invalidation: true})
	}
	m.enqueue(gatedReply{gatedRequest: q, reply: rp, body: bytes.Clone(body)})
}

func (m *member) enqueue(h gatedReply) {
	m.gate.queued++
	h.position = m.gate.queued
	if m.gate.Passes(h.round) {
		m.gate.released = append(m.gate.released, h)
	} else {
		m.gate.Hold(h, h.round)
	}
}

// releaseReplies sends the replies that have passed the gate.
func (m *member) releaseReplies() {
	for g := &m.gate; len(g.released) > 0 && m.coreRuns(); {
		h := &g.released[0]
		g.released = g.released[1:]
		m.sendReply(h)
	}
}

// sendReply delivers a reply or an invalidation. A client caches a value until it is invalidated.
func (m *member) sendReply(h *gatedReply) {
	switch {
	case h.invalidation:
		m.gate.invalidated[h.key] = h.position
	case h.reads && m.gate.invalidated[h.key] > h.position:
		panic(fmt.Sprintf("a client of member %d gets an old value after its invalidation", m.n))
	default:
		m.group.World.As(m.r, func() { m.group.OnReply(h.reply, h.body) })
	}
}
