package failover

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/router/raftnode"
)

// lead is a time in which this router leads.
type lead struct {
	r        *Router
	epoch    uint64
	core     *router.Router
	registry *prometheus.Registry // of the core
	servers  *chanListener
	clients  [raftnode.Ports]*chanListener
	serves   atomic.Bool
	since    time.Time // it serves

	stay  context.Context // ends when the core is to end
	leave context.CancelFunc
	over  context.Context // ends when the log takes nothing more
	lose  context.CancelFunc
	ended chan struct{} // closed when nothing is left

	steps  uint64 // of the journal's committer
	synced chan uint64

	beats uint64               // of the port for clients, which asks for one at a time
	asked atomic.Pointer[beat] // the latest
}

// beat is a question to the other routers: does this one still lead?
type beat struct {
	n     uint64
	began time.Time
	yes   func()
}

// silenceMillis is when servers leave a leader that is silent: the others need as long to elect another one.
const silenceMillis = 1000

// Lead implements raftnode.Core.
func (r *Router) Lead(epoch uint64) {
	l := &lead{
		r: r, epoch: epoch, registry: prometheus.NewRegistry(), servers: newHanded(r.door.Addr()),
		ended: make(chan struct{}), synced: make(chan uint64, 1),
	}
	for port := range r.ports {
		l.clients[port] = newHanded(r.ports[port].addr)
	}
	l.over, l.lose = context.WithCancel(context.Background())
	l.stay, l.leave = context.WithCancel(l.over)
	cfg := r.cfg.Router
	cfg.Certificates = r.certs               // files that have become unreadable since the start must not prevent a takeover
	cfg.Metrics, cfg.Log = l.registry, r.log // which limits the lines of all leads together
	cfg.Core.SilenceMillis = min(cfg.Core.AwayMillis, max(silenceMillis, 2*cfg.Core.HeartbeatMillis))
	cfg.Lead = &router.Lead{
		Epoch: epoch, Journal: r.journal, Commit: l.commit, Beat: l.beat, Routers: r.list, Yield: l.yield,
		Room:    func() int64 { return r.member.View().Room },
		Servers: l.servers, Clients: l.clients[raftnode.Clear], Secured: l.clients[raftnode.TLS],
	}
	l.core = router.New(cfg)
	r.mu.Lock()
	before := r.mu.lead
	r.mu.lead = l
	r.mu.Unlock()
	r.metrics.takeovers.Inc()
	r.log.Info("this router leads", zap.Uint64("epoch", epoch))
	go l.run(before)
}

// run has the core serve until the lead is over.
func (l *lead) run(before *lead) {
	defer close(l.ended)
	err := l.awaitEnd(before)
	if err == nil {
		err = l.r.journal.Led(l.epoch)
	}
	if err == nil {
		err = l.core.Start(l.stay)
	}
	if err == nil {
		l.since = time.Now()
		l.serves.Store(true)
		l.r.tell()
		l.r.tasks.Go(l.feedWatchdog)
		err = l.core.Wait(l.stay)
		l.serves.Store(false)
	}
	switch {
	case l.stay.Err() != nil, errors.Is(err, router.ErrAbandoned): // see Lose
	case errors.Is(err, router.ErrReplaced):
		l.resign()
	default: // it can't serve, while the others rely on it
		l.r.Fail(err)
	}
	l.core.TurnOff()
	l.lose()
}

const (
	// watchdogInterval is the time between two probes for the watchdog.
	watchdogInterval = 500 * time.Millisecond
	// endTimeout is how long a core may take to end. One that takes longer is stuck, and only the end of the
	// process frees its sockets and the journal.
	endTimeout = 30 * time.Second
)

// awaitEnd waits until the previous core has released the journal. If that takes long, this router gives up
// its leadership meanwhile.
func (l *lead) awaitEnd(before *lead) error {
	if before == nil {
		return nil
	}
	timer := time.AfterFunc(yieldTimeout+router.ProbeTimeout, l.resign)
	defer timer.Stop()
	<-before.ended
	return l.stay.Err()
}

// resign ends the core at once, and has another router lead.
func (l *lead) resign() {
	if l.over.Err() == nil {
		l.r.Lose()
		l.r.member.TransferLeadership(l.r.cfg.Number)
	}
}

// feedWatchdog probes the core while it serves, and reports each reply to the group's state machine, which
// steps down when replies stay out. Afterwards it sees to it that the core ends.
func (l *lead) feedWatchdog() {
	l.r.member.Probed(l.epoch) // starts the watchdog
	for l.stay.Err() == nil {
		select {
		case <-time.After(watchdogInterval):
			if l.core.AnswersWithin(l.stay, router.MaxProbeTime) == nil {
				l.r.member.Probed(l.epoch)
			}
		case <-l.stay.Done():
		}
	}
	for {
		select {
		case <-l.ended:
			return
		case <-time.After(endTimeout):
			if !l.r.member.View().DiskHangs {
				l.r.Fail(errors.New("the core of a past leadership is stuck"))
			}
		}
	}
}

// HandOver implements raftnode.Core.
func (r *Router) HandOver(to int) { go r.current().finish(to) }

// current is the latest lead of this router, or nil.
func (r *Router) current() *lead {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.lead
}

// Lose implements raftnode.Core: nobody hears anything more of this lead.
func (r *Router) Lose() {
	if l := r.current(); l != nil && l.over.Err() == nil {
		l.serves.Store(false)
		l.core.Abandon()
		l.lose()
		r.log.Warn("this router leads no more", zap.Uint64("epoch", l.epoch))
	}
}

// yieldTimeout is how long another router may take to lead.
const yieldTimeout = time.Second

// finish ends the lead in order: whoever waits for an answer gets it. Then another router leads, a certain
// one or, if that is this one, any.
func (l *lead) finish(to int) {
	l.leave()
	<-l.ended
	if l.r.current() != l {
		return
	}
	l.r.member.TransferLeadership(to)
	for limit := time.After(yieldTimeout); ; {
		_, leader, changed := l.r.standing()
		if leader != l.r.cfg.Number {
			return
		}
		select {
		case <-changed:
		case <-limit:
			return
		}
	}
}

// commit gives the log a step of the core, and waits until two routers have it on disk.
func (l *lead) commit(step []byte) error {
	l.steps++
	l.r.member.Propose(l.epoch, l.steps, step)
	select {
	case <-l.synced: // one step is under way at a time
		return nil
	case <-l.over.Done():
		return journal.ErrOver
	}
}

// Synced implements raftnode.Core.
func (r *Router) Synced(uint64) { r.current().synced <- 0 }

// beat asks the other routers whether this one still leads.
func (l *lead) beat(yes func()) {
	l.beats++
	l.asked.Store(&beat{l.beats, time.Now(), yes})
	l.r.member.ReadIndex(l.epoch, l.beats)
}

// Confirmed implements raftnode.Core.
func (r *Router) Confirmed(n uint64) {
	if b := r.current().asked.Load(); b != nil && b.n == n {
		r.metrics.beats.Observe(time.Since(b.began).Seconds())
		b.yes()
	}
}
