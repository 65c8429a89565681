package trio

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/certs"
	"github.com/distributedstorage/ds/internal/group"
	"github.com/distributedstorage/ds/internal/journal"
	"github.com/distributedstorage/ds/internal/lograte"
	"github.com/distributedstorage/ds/internal/member"
	"github.com/distributedstorage/ds/internal/ops"
	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/secret"
)

// Config is what a router of a group is told once.
type Config struct {
	Router    router.Config         // of each that leads
	Addresses [group.Members]string // of all routers, for each other
	Number    int                   // which of them is this one
	Encrypt   bool                  // what it says to the others
}

// logBytes is how much of the log is kept for routers that come back. Who lacks more is sent all rows.
const logBytes = 64 << 20

// Router is one of three routers.
type Router struct {
	cfg     Config
	log     *zap.Logger
	metrics *metrics
	opening ops.Opening

	journal *journal.Journal
	member  *member.Member
	front   [member.Ports]net.Listener // for clients; nil: there is none
	certs   *certs.Keeper              // for those over TLS
	door    door                       // for servers
	tasks   sync.WaitGroup
	passing sync.WaitGroup // of clients
	stop    chan struct{}
	once    sync.Once

	failOnce sync.Once
	failed   chan struct{}
	failure  error // set before failed is closed

	mu struct {
		sync.Mutex
		lead     *lead                 // the latest of this router; nil: it never led
		leader   int                   // who leads; -1: nobody is known to
		since    time.Time             // zero: nobody ever was
		changed  chan struct{}         // closed when any of that changes
		refused  string                // why its volume can't take part
		troubles [group.Members]string // that they have told
		passed   map[net.Conn]passed   // clients whose bytes go to the leader
		closing  bool                  // takes no more clients
	}
}

// New is a router that has not started.
func New(cfg Config) *Router {
	if cfg.Router.Log == nil {
		cfg.Router.Log = zap.NewNop()
	}
	r := &Router{cfg: cfg, log: lograte.Limit(cfg.Router.Log), stop: make(chan struct{}), failed: make(chan struct{})}
	r.metrics = newMetrics(r)
	r.mu.leader, r.mu.changed = -1, make(chan struct{})
	r.mu.passed = map[net.Conn]passed{}
	return r
}

// Start opens the volume and the ports, and begins to look for the other routers. After an error, which
// is the operator's, nothing runs.
func (r *Router) Start(context.Context) error {
	known, err := secret.Make(r.cfg.Router.SecretFile)
	if err != nil {
		return err
	}
	if r.certs, err = router.Certificates(&r.cfg.Router, r.log); err != nil {
		return err
	}
	own, err := listen(r.cfg.Addresses[r.cfg.Number], "routers")
	if err != nil {
		return err
	}
	if err = r.openFront(); err == nil {
		err = r.door.open(r.cfg.Router.Servers, known)
	}
	if err != nil {
		r.closeFront()
		return errors.Join(err, own.Close())
	}
	if err := r.join(own, known); err != nil {
		r.closeFront()
		return errors.Join(err, own.Close(), r.door.Close())
	}
	r.opening.Done()
	for port, l := range r.front {
		if l != nil {
			r.tasks.Go(func() {
				r.accept(l, func(conn net.Conn) {
					r.tasks.Go(func() { r.place(conn.(*net.TCPConn), member.Port(port)) })
				})
			})
		}
	}
	r.tasks.Go(func() { r.accept(&r.door, r.admit) })
	r.tasks.Go(r.watchRoom)
	r.tasks.Go(func() { r.certs.Watch(r.stop) })
	if r.open() {
		r.cfg.Router.WarnOpen(r.log)
	}
	r.log.Info("router takes part in its group", zap.Int("member", r.cfg.Number), zap.String("clients", r.cfg.Router.Clients))
	return nil
}

// listen opens the port of an address that others know, on all of this host's own addresses: in a
// container the name may lead elsewhere.
func listen(address, setting string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err == nil && (ip == nil || !ip.IsLoopback()) {
		address = ":" + port
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("the port for the other routers can't be opened: %w; choose another in --%s", err, setting)
	}
	return l, nil
}

// join opens the journal, and takes part in the group.
func (r *Router) join(own net.Listener, known []byte) (err error) {
	c := &r.cfg.Router
	r.journal, err = journal.Open(c.Data, journal.Options{Group: true, Geometry: c.Core.Geometry, FS: c.FS, MemTable: c.Core.TableBudget / 8})
	if err != nil {
		return err
	}
	r.member, err = member.Start(member.Config{
		Number: r.cfg.Number, Addresses: r.cfg.Addresses, Listener: own, Secret: known, Encrypt: r.cfg.Encrypt, Journal: r.journal, LogBytes: logBytes, Log: r.log, Core: r,
	}, rand.Uint64())
	if err != nil {
		return errors.Join(err, r.journal.Close())
	}
	return nil
}

// watchRoom keeps up what the journal has for a full disk. A core that leads looks at the rest.
func (r *Router) watchRoom() {
	every := time.NewTicker(time.Second)
	defer every.Stop()
	for {
		select {
		case <-every.C:
			r.journal.CheckRoom()
		case <-r.stop:
			return
		}
	}
}

// Wait returns nil when ctx ends, or the error that ended the router, which then still has to be turned
// off.
func (r *Router) Wait(ctx context.Context) error {
	select {
	case <-r.failed:
		return r.failure
	case <-ctx.Done():
		return nil
	}
}

// Fail implements member.Core. The process is to end: another router leads meanwhile, and a restart finds
// out what is on the disk.
func (r *Router) Fail(err error) {
	r.failOnce.Do(func() {
		r.log.Error("the router ends", zap.Error(err))
		r.failure = err
		close(r.failed)
	})
	r.Lose()
}

// TurnOff ends the router. If it leads, clients get the answers they wait for, and another router takes
// over.
func (r *Router) TurnOff() { r.once.Do(r.turnOff) }

func (r *Router) turnOff() {
	if r.member == nil {
		return
	}
	r.mu.Lock()
	l := r.mu.lead
	r.mu.closing = true
	r.unpassLocked(-1, stopAnswers)
	r.mu.Unlock()
	r.closeFront()
	r.passing.Wait()
	if l != nil {
		l.finish(r.cfg.Number)
	}
	close(r.stop)
	r.door.shut()
	r.member.TurnOff()
	r.Lose()
	if l := r.current(); l != nil {
		<-l.ended // it may have begun meanwhile
	}
	r.tasks.Wait()
	if err := r.journal.Close(); err != nil {
		r.log.Error("closing the journal", zap.Error(err))
	}
	r.log.Info("router is off")
}
