package sim

import (
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// This file ends the waits and connections of a trial's clients. Each such event removes items from lists of
// the core. The client is drawn, so its items are at the front, in the middle or at the end, and the trial's
// checks apply to all others as before.

// lineUpClients queues several clients behind an obstacle, and then makes one or two of them leave.
func (w *serialTrial) lineUpClients() {
	w.startClient(w.expand(drawOne(w.rng, w.mix.obstacles...)))
	w.runServers(drawOne(w.rng, 0, 20, 20))
	for range 3 + w.rng.IntN(2) {
		w.startClient(w.expand(drawOne(w.rng, w.mix.clients...)))
	}
	w.runServers(drawOne(w.rng, 0, 0, 20))
	for range 1 + w.rng.IntN(2) {
		w.disconnectClient()
	}
}

// pendingCalls returns the calls of a client that have no reply.
func (w *serialTrial) pendingCalls(client *serialClient) []*serialCall {
	return slices.DeleteFunc(slices.Clone(w.calls), func(c *serialCall) bool { return c.client != client || c.outcome != callPending })
}

// interruptWaits ends the waits of some blocked clients.
func (w *serialTrial) interruptWaits() {
	for _, c := range w.clients {
		if c.last.outcome == callPending && c.last.in.Op == step.OpBlocking && !c.closed && w.rng.IntN(3) == 0 {
			drawOne(w.rng, w.closeClient, w.cancelWait, w.unblockClient)(c)
		}
	}
}

func (w *serialTrial) cancelWait(c *serialClient) {
	w.note("client %d ends its input", c.conn)
	w.Router.Step(step.Input{Kind: step.InCancelWait, Conn: c.conn})
}

func (w *serialTrial) unblockClient(c *serialClient) {
	w.note("client %d is unblocked", c.conn)
	c.last.unblocked = true
	w.Router.Step(step.Input{Kind: step.InRequest, Op: step.OpUnblock, Args: command.Args{N: int64(c.conn)}})
}

// disconnectClient kills or closes the connection of a client that has more to send or to receive, if there
// is one.
func (w *serialTrial) disconnectClient() {
	active := slices.DeleteFunc(slices.Clone(w.clients), func(c *serialClient) bool {
		return c.closed || len(c.pipelines) == 0 && len(w.pendingCalls(c)) == 0
	})
	if len(active) == 0 {
		return
	}
	c := drawOne(w.rng, active...)
	if !c.killed && w.rng.IntN(4) > 0 {
		w.killClient(c)
		if w.rng.IntN(2) == 0 {
			return // it is closed later
		}
	}
	sendsParts := slices.ContainsFunc(w.pendingCalls(c), func(c *serialCall) bool { return c.in.Op == step.OpListRange })
	if !sendsParts { // no request may follow the close
		w.closeClient(c)
	}
}

func (w *serialTrial) killClient(client *serialClient) {
	at := w.note("client %d is killed", client.conn)
	client.killed, client.pipelines = true, nil
	for _, c := range w.pendingCalls(client) {
		c.killed = at.event
	}
	w.Router.Step(step.Input{Kind: step.InClientKilled, Conn: client.conn})
}

func (w *serialTrial) closeClient(client *serialClient) {
	at := w.note("client %d is closed", client.conn)
	client.closed, client.pipelines = true, nil
	if c := client.last; c.outcome == callPending && c.in.Op == step.OpBlocking {
		c.closed = at.event
	}
	w.Router.Step(step.Input{Kind: step.InClientClosed, Conn: client.conn})
}

// waitForLastReplicas replaces the explicit --away-after of the other mixes. No server becomes slow, because a relapse
// can outlast healingMillis.
func waitForLastReplicas(c *step.Config) {
	c.PatienceMillis, c.SlowMisses = step.DefaultConfig().PatienceMillis, math.MaxInt
}

// hangUpDuringStall silences some servers, and makes most waiting clients close their side of the connection.
func (w *serialTrial) hangUpDuringStall() {
	for _, s := range w.Servers[w.rng.IntN(min(2, len(w.Servers))):] {
		s.HoldOut = true
	}
	for range 1 + w.rng.IntN(3) {
		w.startClient(w.expand(drawOne(w.rng, w.mix.clients...)))
	}
	w.Pass(drawOne(w.rng, 0, w.Config.AwayMillis))
	for _, c := range w.clients {
		if !c.closed && !c.hungUp && len(w.pendingCalls(c)) > 0 && w.rng.IntN(4) > 0 {
			w.hangUpClient(c)
		}
	}
	w.Pass(w.Config.AwayMillis + w.Config.HeartbeatMillis)
}

func (w *serialTrial) hangUpClient(client *serialClient) {
	w.note("client %d hangs up", client.conn)
	client.hungUp, client.pipelines = true, nil
	in := step.Input{Kind: step.InClientHungUp, Conn: client.conn}
	in.N = 1000 // the client's timeout
	for _, c := range w.calls {
		if c.client == client && (c.outcome != callPending || c.staged) {
			in.Tag = c.in.Tag + 1
		}
	}
	w.Router.Step(in)
}

func (w *serialTrial) recordAbandoned(c *serialCall) {
	if !c.client.hungUp {
		w.t.Fatalf("call %d is dropped, although its client has not hung up", c.in.Tag)
	}
	c.abandoned = true
	w.abandonedCalls++
}
