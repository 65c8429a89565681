package router

import (
	"context"
	"errors"

	"go.uber.org/zap"
)

// TurnOff ends the router in the reverse order of Start. Clients have drainTimeout to get the
// answers they wait for; after a failure none can come. It may be called again, and after a failed
// Start.
func (r *Router) TurnOff() {
	r.stopOnce.Do(r.turnOff)
}

func (r *Router) turnOff() {
	// Clients first, while servers, journal and ticks still answer them.
	if port := r.clients.Load(); port != nil {
		ctx, cancel := r.patience()
		port.TurnOff(ctx)
		cancel()
	}
	r.mu.Lock()
	opened := r.mu.journal != nil
	r.mu.Unlock()
	if !opened {
		return
	}
	// No new server, no tick.
	close(r.stopping)
	if r.listener != nil {
		r.listener.Close()
	}
	// The core says its last word and is stepped no more.
	r.stopCore()
	r.closeStrangers()
	// Servers see the close as the goodbye; their readers end.
	r.closeLinks()
	r.running.Wait()
	for _, l := range r.loops {
		l.Close()
	}
	r.looping.Wait()
	if !r.awaitMender() {
		r.log.Error("the journal is left as it is: its disk hangs")
		return
	}
	// The last word reaches the disk.
	r.mu.Lock()
	last := r.mu.journal
	r.mu.Unlock()
	if r.cfg.Lead != nil {
		last.Rest()
	} else if err := last.Close(); err != nil {
		r.log.Error("closing the journal", zap.Error(err))
	}
	r.log.Info("router is off")
}

func (r *Router) patience() (context.Context, context.CancelFunc) {
	timeout := drainTimeout
	if r.cfg.Lead != nil {
		timeout = handoverDrainTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	if r.hasFailed() {
		cancel()
	}
	return ctx, cancel
}

func (r *Router) hasFailed() bool {
	select {
	case <-r.failed:
		return true
	default:
		return false
	}
}

func (r *Router) stopCore() {
	t := turns.Get().(*turn)
	r.mu.Lock()
	if r.steppingLocked() {
		r.mu.effects.Reset()
		r.mu.core.Stop(r.now(), &r.mu.effects)
		r.carryOutLocked(t)
	}
	r.mu.stopped = true
	r.mu.Unlock()
	r.finish(t)
}

func (r *Router) closeLinks() {
	r.mu.Lock()
	links := make([]*serverLink, 0, len(r.mu.links))
	for _, l := range r.mu.links {
		links = append(links, l)
	}
	r.mu.Unlock()
	for _, l := range links {
		if r.hasFailed() {
			l.out.Close()
		} else {
			l.out.Finish(farewellTimeout)
		}
	}
}

// ErrAbandoned is why an abandoned router answers nobody.
var ErrAbandoned = errors.New("the router was abandoned")

// Abandon makes the router say nothing more to anybody, as if its process had been killed. TurnOff
// must follow, and gives back what it holds. It is for who has lost the lead, and for tests.
func (r *Router) Abandon() {
	r.failOnce.Do(func() {
		r.failure = ErrAbandoned
		close(r.failed)
	})
	r.abandoned.Store(true) // without the lock, which a stuck core may hold
}
