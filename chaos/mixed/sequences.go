package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// progressWrites is the number of acknowledged writes that shows that the load has met a fault.
const progressWrites = 30

// sequences are the faults whose steps wait for a state of the store, which a drawn round would reach only by chance.
var sequences = map[kind]func(*sequence){
	"kill-each-server":  func(s *sequence) { s.failEachServer(s.killNodes) },
	"pause-each-server": func(s *sequence) { s.failEachServer(s.freezeNodes) },
	"kill-all-servers":  (*sequence).killAllServers,
	"pause-all-servers": (*sequence).pauseAllServers,
	"kill-leader":       func(s *sequence) { s.failLeader(s.killNodes) },
	"pause-leader":      func(s *sequence) { s.failLeader(s.freezeNodes) },
	"kill-replicas":     (*sequence).killReplicas,
	"kill-together":     (*sequence).killTogether,
	"stop-all":          (*sequence).stopAll,
}

func isSequence(k kind) bool { return sequences[k] != nil }

// sequence provides the steps of the sequences. A step that fails ends the run, and with it ctx and all later waits.
type sequence struct {
	*run
	ctx      context.Context
	scenario *robustness.Run
	holders  []*node // the servers that have replicas before the first resize
}

// outage takes nodes out of service until heal is called.
type outage func(...*node) (heal func())

// runSequences runs each selected sequence once, without other faults.
func (r *run) runSequences(ctx context.Context, scenario *robustness.Run) error {
	s := &sequence{run: r, ctx: ctx, scenario: scenario, holders: r.nodes[routers:][:testbed.Servers]}
	for _, k := range r.kinds {
		if !isSequence(k) || ctx.Err() != nil {
			continue
		}
		r.logf("%s", k)
		sequences[k](s)
		r.tally.countFault(k, nil)
		r.fail(r.finishRound(ctx))
		s.awaitState(client.InSync, s.holders...)
		s.awaitWrites()
	}
	return ctx.Err()
}

func (s *sequence) failEachServer(begin outage) {
	for _, n := range s.holders {
		heal := begin(n)
		s.awaitState(client.Away, n)
		s.awaitWrites()
		heal()
		s.awaitState(client.InSync, n)
	}
}

func (s *sequence) killAllServers() {
	heal := s.killNodes(s.nodes[routers:]...)
	s.awaitBuffered()
	s.awaitWrites()
	heal()
}

func (s *sequence) pauseAllServers() {
	heal := s.freezeNodes(s.nodes[routers:]...)
	s.awaitState(client.Away, s.holders...)
	s.awaitBuffered()
	heal()
}

// failLeader heals the leader after its replacement. A paused one then briefly believes that it still leads.
func (s *sequence) failLeader(begin outage) {
	heal := begin(s.findLeader())
	s.findLeader()
	s.awaitWrites()
	heal()
}

// killReplicas lets the staler replica return first, and then repeats the fault with the other order.
func (s *sequence) killReplicas() {
	for _, order := range [][]int{{0, 1}, {1, 0}} {
		var heals []func()
		for _, n := range s.holders[:testbed.Replicas] {
			heals = append(heals, s.killNodes(n))
			s.awaitWrites()
		}
		s.awaitBuffered()
		for _, i := range order {
			heals[i]()
			s.awaitWrites()
		}
		s.awaitState(client.InSync, s.holders...)
	}
}

// killTogether kills the leader while it has hints, and then all processes while they have buffered writes too.
func (s *sequence) killTogether() {
	s.killNodes(s.holders[0])
	s.awaitWrites()
	s.killNodes(s.findLeader(), s.holders[1])
	s.awaitBuffered()
	s.awaitWrites()
	heal := s.killNodes(s.nodes...)
	heal()
}

func (s *sequence) stopAll() {
	for _, n := range s.nodes {
		defer s.count(&n.faults)()
		s.fail(n.Stop())
	}
	s.startNodes(s.nodes)
}

func (s *sequence) killNodes(nodes ...*node) (heal func()) {
	for _, n := range nodes {
		s.killNode(n)
	}
	return func() { s.startNodes(nodes) }
}

func (s *sequence) startNodes(nodes []*node) {
	var starts errgroup.Group
	for _, n := range nodes {
		s.allowExit(n, false)
		starts.Go(func() error { return s.restartNode(s.ctx, n) })
	}
	s.fail(starts.Wait())
}

func (s *sequence) freezeNodes(nodes ...*node) (heal func()) {
	var uncount []func()
	for _, n := range nodes {
		uncount = append(uncount, s.count(&n.faults))
		s.addPause(n, 1)
	}
	return func() {
		for i, n := range nodes {
			s.addPause(n, -1)
			uncount[i]()
		}
	}
}

// findLeader waits until a running router leads, and returns it. After a failure it returns any router.
func (s *sequence) findLeader() *node {
	leader, err := s.WaitForLeader(s.ctx)
	s.fail(err)
	return s.nodes[max(0, slices.Index(s.Routers, leader))]
}

func (s *sequence) awaitWrites() { s.fail(s.scenario.AwaitWrites(s.ctx, progressWrites)) }

func (s *sequence) awaitState(state string, nodes ...*node) {
	db := load.Client(s.Clients(), 0)
	defer db.Close()
	want := map[int]string{}
	for _, n := range nodes {
		want[n.number-routers] = state
	}
	s.fail(testbed.WaitForStates(s.ctx, db, want, testbed.WaitTimeout))
}

// awaitBuffered waits until the store acknowledges writes and buffers some. It sends writes of its own, because all
// recorded clients may be waiting for a paused server.
func (s *sequence) awaitBuffered() {
	db := load.Client(s.Clients(), probeDatabase)
	defer db.Close()
	s.fail(testbed.Retry(s.ctx, testbed.WaitTimeout, "writes are buffered", func(ctx context.Context) error {
		_, writeErr := db.Pipelined(ctx, func(p redis.Pipeliner) error {
			for n := range progressWrites {
				p.Set(ctx, fmt.Sprint("buffered-", n), n, 0)
			}
			return nil
		})
		c, err := testbed.QueryConverged(ctx, db)
		if err == nil && c.Buffered == 0 {
			err = errors.New("the buffer is empty")
		}
		return errors.Join(writeErr, err)
	}))
}
