package respserver

import (
	"context"
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// Around a demotion, commands on data wait. A load balancer or the Sentinel port closes their connections meanwhile,
// and the clients resend them to the new primary. Otherwise they would get READONLY, and stale values.

const (
	// switchoverTimeout exceeds the 2.4 s in which docs/examples/haproxy-sites.cfg gives up a demoted store, and is
	// below the 3 s after which go-redis gives up a command.
	switchoverTimeout = 2500 * time.Millisecond
	// demotionDrainTimeout is how long a demotion waits for the writes in progress, which it might refuse.
	demotionDrainTimeout = 250 * time.Millisecond
)

// switchoverWait has the reasons for that wait. It is a part of the pause, and guarded by its lock.
type switchoverWait struct {
	requests int         // for a demotion, which the core has yet to accept or refuse
	timer    *time.Timer // ends the wait after a demotion; nil if there is none
}

func (w *switchoverWait) checks() resp.Checks {
	if w.requests > 0 || w.timer != nil {
		return resp.CheckSwitchover
	}
	return 0
}

func (w *switchoverWait) stopTimer() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

func (s *Server) changeSwitchoverWait(change func(*switchoverWait)) {
	s.pause.mu.Lock()
	defer s.pause.mu.Unlock()
	change(&s.pause.mu.switchover)
	s.applyPauseLocked()
}

// submitDemotion passes a demotion to the core while commands wait. If the core accepts it, its step calls
// startSwitchoverWait. Otherwise the commands run at once.
func (s *Server) submitDemotion(in step.Input) {
	s.changeSwitchoverWait(func(w *switchoverWait) { w.requests++ })
	defer s.changeSwitchoverWait(func(w *switchoverWait) { w.requests-- })
	ctx, cancel := context.WithTimeout(context.Background(), demotionDrainTimeout)
	defer cancel()
	_ = s.awaitWrites(ctx) // the core ends the others
	s.cfg.Submit([]step.Input{in})
}

// startSwitchoverWait follows each demotion, also one by which a replaced primary fences itself.
func (s *Server) startSwitchoverWait() {
	s.changeSwitchoverWait(func(w *switchoverWait) {
		w.stopTimer()
		var timer *time.Timer
		timer = time.AfterFunc(s.cfg.switchoverTimeout, func() {
			s.changeSwitchoverWait(func(w *switchoverWait) {
				if w.timer == timer { // a timer that was stopped too late must not end a later wait
					w.timer = nil
				}
			})
		})
		w.timer = timer
	})
}

// endSwitchoverWait follows a promotion, which calls the switchover off.
func (s *Server) endSwitchoverWait() { s.changeSwitchoverWait((*switchoverWait).stopTimer) }
