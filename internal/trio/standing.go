package trio

import (
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/member"
)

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

// Follow implements member.Core.
func (r *Router) Follow(leader int) {
	r.mu.Lock()
	r.mu.leader, r.mu.since = leader, time.Now()
	r.unpassLocked(leader, lastAnswers)
	r.mu.Unlock()
	if leader >= 0 && leader != r.cfg.Number {
		r.log.Info("this router follows", zap.Int("leader", leader))
	}
	r.tell()
}

// Refused implements member.Core.
func (r *Router) Refused(why string) {
	r.log.Error("this router takes no part in its group", zap.String("why", why))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.refused = why
}

// State implements member.Core.
func (r *Router) State() member.State {
	s := member.State{Open: r.open()}
	if !r.Serves() {
		s.Seeking = r.door.seeking(time.Now())
	} else if err := r.current().core.Ready(); err != nil {
		s.Trouble = err.Error()
	}
	return s
}

// open reports whether this router was started so that it lets anybody in.
func (r *Router) open() bool { return r.cfg.Router.Password == "" && r.cfg.Router.UsersFile == "" }

// Heard implements member.Core.
func (r *Router) Heard(from int, state member.State) {
	r.mu.Lock()
	r.mu.troubles[from] = state.Trouble
	r.mu.Unlock()
	if state.Open && !r.open() {
		r.log.Error("another router has no password: while it leads, anybody is let in, through this one too", zap.Int("router", from))
	}
	if l := r.current(); l != nil && state.Seeking != 0 {
		r.tasks.Go(func() { l.compare(from, state.Seeking) })
	}
}

// Healthy implements ops.Probe. The other routers may be away: whoever looks for them by name finds only
// those that are healthy.
func (r *Router) Healthy() error {
	select {
	case <-r.failed:
		return r.failure
	default:
	}
	if err := r.opening.Err(); err != nil {
		return err
	}
	r.mu.Lock()
	refused := r.mu.refused
	r.mu.Unlock()
	if refused != "" {
		return errors.New(refused)
	}
	if r.Serves() {
		return r.current().core.Healthy()
	}
	return r.certs.Err()
}

// Leads is nil if this router leads, and serves clients.
func (r *Router) Leads() error {
	if r.Serves() {
		return nil
	}
	return errors.New("another router leads, or none")
}

// graceTime is for how long a leader that was lost counts as there: another one takes its place.
const graceTime = 10 * time.Second

// Ready implements ops.Probe: every key can be read and written, through this router too.
func (r *Router) Ready() error {
	if err := r.Healthy(); err != nil {
		return err
	}
	if r.Serves() {
		return r.current().core.Ready()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.mu.leader >= 0 && r.mu.troubles[r.mu.leader] != "":
		return fmt.Errorf("router %d, which leads: %s", r.mu.leader, r.mu.troubles[r.mu.leader])
	case r.mu.leader < 0 && (r.member.Left() >= 0 || time.Since(r.mu.since) > graceTime):
		return errors.New(r.leaderless())
	}
	return nil
}

// leaderless says what keeps the routers from electing a leader, and the way out.
func (r *Router) leaderless() string {
	if left := r.member.Left(); left >= 0 {
		return fmt.Sprintf("no router leads: only router %d still has its volume. Stop all three, and start that one with --alone --adopt, without --routers and --member", left)
	}
	return "no router leads: two of the three must reach each other, and all three at their first start"
}
