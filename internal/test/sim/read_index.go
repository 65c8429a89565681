package sim

import (
	"bytes"
	"fmt"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/router/raftcore"
)

// readIndexGate models the gate of internal/frontend/respserver for one core. A reply is sent once a quorum
// has confirmed the leadership in a ReadIndex round that started after the request arrived. Nothing
// overtakes it.
type readIndexGate struct {
	requests    map[uint64]gatedRequest // unanswered, by tag
	queue       []gatedReply
	queued      int             // number of entries ever queued
	invalidated map[kv.Hash]int // by key: the position of the latest invalidation that was sent
}

type gatedRequest struct {
	round         uint64
	key           kv.Hash
	reads, writes bool // a command on that key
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
	m.step(raftcore.Input{Kind: raftcore.InReadIndex, Epoch: m.epoch, N: uint64(x.clock)})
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
		in, q := &requests[i], gatedRequest{round: uint64(m.lastRequest)}
		if in.Op == step.OpCommand {
			q.key, q.reads, q.writes = kv.HashKey(in.DB, in.Key), !in.Cmd.Writes(), in.Cmd.Writes()
		}
		m.gate.requests[in.Tag] = q
	}
	x.World.Printf("member %d gets %d requests", m.n, len(requests))
	x.World.As(r, func() { r.Step(requests...) })
}

// holdReply queues a reply of the member's core. A refusal needs no confirmation, only its position.
func (m *member) holdReply(rp step.Reply, body []byte) {
	q := m.gate.requests[rp.Tag]
	delete(m.gate.requests, rp.Tag)
	if rp.Code == step.ReplyFault && rp.Fault != fault.Unknown {
		q = gatedRequest{}
	}
	if q.writes {
		m.enqueue(gatedReply{gatedRequest: gatedRequest{key: q.key}, invalidation: true})
	}
	m.enqueue(gatedReply{gatedRequest: q, reply: rp, body: bytes.Clone(body)})
}

func (m *member) enqueue(h gatedReply) {
	m.gate.queued++
	h.position = m.gate.queued
	m.gate.queue = append(m.gate.queue, h)
}

// releaseReplies sends the replies at the front of the queue whose round is confirmed.
func (m *member) releaseReplies() {
	for g := &m.gate; len(g.queue) > 0 && g.queue[0].round <= m.confirmedRound && m.coreRuns(); {
		h := &g.queue[0]
		g.queue = g.queue[1:]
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
