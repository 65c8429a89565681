package campaign

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// site is the second store of a run, in a world of its own. It connects clients to that world's routers.
type site struct {
	*env
	*standbyParams
	world   *sim.World
	members *sim.RaftGroup // nil with a single router
	rng     *rand.Rand

	lastConn step.ConnID
	requests map[uint64]siteRequest // without a reply, by tag
}

type siteRequest struct {
	client  *collectionClient
	receive func(*step.Reply, []byte)
}

func newSite(e *env) *site {
	p := e.p.standby
	cfg := e.p.Config
	cfg.Cluster, cfg.Journal = kv.ID{0xc2}, kv.ID{0x20}
	cfg.Geometry = placement.New(p.servers, p.duplication, collectionDatabases)
	cfg.Durability, cfg.ServersOnJournalDisk, cfg.SilenceMillis = p.durability, 0, 0
	cfg.Standby = !p.wasPrimary
	if p.raftGroup {
		cfg.SilenceMillis = cfg.LeaderSilence(minFailoverMillis)
	}
	s := &site{env: e, standbyParams: p, world: sim.NewWorld(cfg), rng: e.p.stream(0x57a2), requests: map[uint64]siteRequest{}}
	s.world.Quiet, s.world.Router.OnReply = !e.trace, s.handleReply
	s.world.JumpWall(p.clockOffsetMillis)
	if p.raftGroup {
		s.members = sim.NewRaftGroup(s.world, e.p.Seed, minFailoverMillis)
		s.members.OnReply, s.members.OnCoreEnd = s.handleReply, func() {}
	}
	return s
}

// tracef adds a line to the trace of the site's world.
func (s *site) tracef(format string, args ...any) {
	if s.trace {
		s.world.Printf("# %s", shortenPadding(fmt.Sprintf(format, args...)))
	}
}

// flushTrace moves the site's trace to that of the run.
func (s *site) flushTrace() {
	s.env.flushTrace()
	for line := range strings.Lines(s.world.Trace()) {
		s.log.WriteString("standby: " + line)
	}
}

// connect returns a new connection to any core that accepts requests, or nil.
func (s *site) connect() *collectionClient {
	rt := s.world.Router
	if s.members != nil {
		rt = s.members.AnyLeader()
	}
	if rt == nil || !rt.Accepts() {
		return nil
	}
	s.lastConn++
	return &collectionClient{conn: s.lastConn, router: rt, incarnation: rt.Incarnation()}
}

func (c *collectionClient) maySend() bool { return !c.hasLostCore() && c.router.Accepts() }

// send sends a request on a connection that may send. receive must not send another.
func (s *site) send(c *collectionClient, in step.Input, receive func(*step.Reply, []byte)) {
	s.tag++
	in.Kind, in.Conn, in.Tag = step.InRequest, c.conn, s.tag
	s.requests[in.Tag] = siteRequest{c, receive}
	s.world.As(c.router, func() { c.router.Request(in) })
}

// hasRequests reports whether a running core owes a reply.
func (s *site) hasRequests() bool {
	for _, r := range s.requests { //lint:order any of them suffices
		if !r.client.hasLostCore() {
			return true
		}
	}
	return false
}

// requestUntilServed repeats a request until it does not fail for a fault. meanwhile runs during the first attempt.
func (s *site) requestUntilServed(in step.Input, meanwhile func()) (reply command.Reply) {
	var client *collectionClient // nil unless an attempt is in progress
	served, refusal := false, "it has no reply"
	attempt := func() string {
		if !served && (client == nil || client.hasLostCore()) {
			client = s.connect()
			if client == nil {
				return "no router accepts requests"
			}
			s.send(client, in, func(rp *step.Reply, body []byte) {
				reply = command.Reply{Kind: rp.Code, N: rp.N, Text: rp.Text, Bytes: bytes.Clone(body)}
				client, served, refusal = nil, rp.Code != step.ReplyFault, rp.Fault.Prefix()
			})
		}
		if !served {
			return "a request fails: " + refusal
		}
		return ""
	}
	attempt()
	meanwhile()
	s.await("LIVE", attempt)
	return reply
}

// disconnect tells a connection's core that it has ended.
func (s *site) disconnect(c *collectionClient) {
	if !c.hasLostCore() {
		c.router.Enqueue(step.Input{Kind: step.InClientClosed, Conn: c.conn})
	}
}

func (s *site) handleReply(rp step.Reply, body []byte) {
	receive := s.requests[rp.Tag].receive
	if receive == nil {
		s.failf("ASSERTED", "", "request %d to the standby got a second reply, or was never sent", rp.Tag)
		return
	}
	delete(s.requests, rp.Tag)
	receive(&rp, body)
}

// heal ends the site's faults, and starts all its processes.
func (s *site) heal() {
	for _, srv := range s.world.Servers {
		srv.Release()
		srv.ClearRefusal()
		if !srv.Alive() {
			s.must(srv.Start())
		}
	}
	if s.members != nil {
		s.members.HealAll()
		s.members.StartMembers()
		return
	}
	rt := s.world.Router
	rt.HoldSync = false
	switch {
	case rt.Down():
		s.must(rt.Start())
	case rt.Failed():
		s.must(rt.Reopen())
	}
}

// await heals the site, and lets time pass until poll returns "". It fails the run on timeout.
//
// A long run gets one time slice per simulated tick, but at least one per millisecond from a real router. So while
// the core waits for a slice, a tick counts as one millisecond of the timeout. An endless run still exceeds it.
func (s *site) await(promise string, poll func() string) {
	for waited, counted := int64(0), int64(0); s.out.Failure == nil; {
		s.heal()
		s.world.Settle()
		problem := poll()
		s.flushTrace()
		if problem == "" {
			return
		}
		if counted > convergeMillis+s.p.Config.SlowLongestMillis() {
			s.failf(promise, "", "the second store is healed, but %s", problem)
		}
		pause := min(max(step.TickInterval, waited/4), 1000)
		s.world.Pass(pause)
		waited += pause
		if s.world.Router.Vitals().Slicing {
			counted += pause / step.TickInterval
		} else {
			counted += pause
		}
	}
}

// pollUnrest returns "" if the site has converged and has no work left, and otherwise the reason.
func (s *site) pollUnrest() string {
	switch rt := s.world.Router; {
	case !rt.Serves():
		return "its router does not serve"
	case !rt.Vitals().Converged:
		return "it has not converged"
	case rt.Moves():
		return "its replicas are still moving"
	case rt.Idle() != nil:
		return "its router is not idle: " + rt.Idle().Error()
	}
	return ""
}
