package failover

import (
	"cmp"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/router/raftnode"
)

// stateLifetime is how long another router's state counts. It is longer than a session's timeout.
const stateLifetime = 5 * time.Second

// heardState is another router's latest state.
type heardState struct {
	state raftnode.State
	at    time.Time
}

// standing is the latest lead of this router, who leads, and a channel that is closed when that changes.
func (r *Router) standing() (l *lead, leader int, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.lead, r.mu.leader, r.mu.changed
}

// tell wakes those who wait for a change.
func (r *Router) tell() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.mu.changed)
	r.mu.changed = make(chan struct{})
}

// Follow implements raftnode.Core.
func (r *Router) Follow(leader int) {
	r.mu.Lock()
	r.mu.leader = leader
	r.drainProxiedLocked(leader, failoverDrain)
	r.mu.Unlock()
	if leader >= 0 && leader != r.cfg.Number {
		r.log.Info("this router follows", zap.Int("leader", leader))
	}
	r.tell()
}

// Refused implements raftnode.Core.
func (r *Router) Refused(why string) {
	r.log.Error("this router takes no part in its group", zap.String("why", why))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.refused = why
}

// State implements raftnode.Core.
func (r *Router) State() raftnode.State {
	own := r.settings.Load()
	s := raftnode.State{Open: own.open, Settings: own.values, Problem: errorText(cmp.Or(r.problem(), r.CertificateErr()))}
	if r.Serves() {
		core := r.current().core
		s.Trouble, s.AsksPassword = errorText(core.Ready()), core.AsksPassword()
	} else {
		s.Seeking = r.door.seeking(time.Now())
	}
	s.Wall = r.journal.Expiry.Now() // last, since the calls above may wait
	return s
}

// Heard implements raftnode.Core.
func (r *Router) Heard(from int, state raftnode.State) {
	r.mu.Lock()
	r.mu.heard[from] = heardState{state, time.Now()}
	leads := from == r.mu.leader
	if leads && admitsAnyClient(&state) && !r.open() { // a client has removed its password
		r.drainProxiedLocked(-1, failoverDrain)
	}
	r.mu.Unlock()
	r.journal.Expiry.Observe(from, leads, state.Wall)
	if state.Open && !r.open() {
		r.log.Error("another router has no password: while it leads, this router passes no clients to it", zap.Int("router", from))
	}
	if l := r.current(); l != nil && state.Seeking != 0 {
		r.tasks.Go(func() { l.compare(from, state.Seeking) })
	}
}

// heard returns the state that another router has reported recently, or the zero State.
func (r *Router) heard(n int) raftnode.State {
	if state := r.recentState(n); state != nil {
		return *state
	}
	return raftnode.State{}
}

// recentState is like heard, but returns nil if the router has not reported recently.
func (r *Router) recentState(n int) *raftnode.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.mu.heard[n]; time.Since(h.at) < stateLifetime {
		return &h.state
	}
	return nil
}
