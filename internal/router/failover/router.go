package failover

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops"
	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/router/raftnode"
	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/sys/lograte"
	"github.com/distributedstorage/ds/internal/sys/secret"
)

// Config is what a router of a group is told once.
type Config struct {
	Router    router.Config            // of each that leads
	Addresses [raftcore.Members]string // of all routers, for each other
	Number    int                      // which of them is this one
	Encrypt   bool                     // what it says to the others
}

// logBytes is how much of the log is kept for routers that come back. Who lacks more is sent all rows.
const logBytes = 64 << 20

// Router is one of three routers.
type Router struct {
	cfg      Config
	log      *zap.Logger
	metrics  *metrics
	opening  ops.Opening
	settings atomic.Pointer[ownSettings] // set by Start

	journal  *journal.Journal
	member   *raftnode.Member
	ports    [raftnode.Ports]clientPort
	certs    *certs.Keeper // for clients over TLS
	door     serverPort    // for servers
	tasks    sync.WaitGroup
	routing  atomic.Int32   // clients that wait for a leader or are proxied
	proxying sync.WaitGroup // proxied clients
	closing  chan struct{}  // closed when TurnOff begins
	stop     chan struct{}
	once     sync.Once

	failOnce sync.Once
	failed   chan struct{}
	failure  error // set before failed is closed

	mu struct {
		sync.Mutex
		lead    *lead         // the latest of this router; nil: it never led
		leader  int           // who leads; -1: nobody is known to
		changed chan struct{} // closed when any of that changes
		refused string        // why its volume can't take part
		portErr error         // why a port for clients is not open although it should be
		heard   [raftcore.Members]heardState
		proxied map[net.Conn]proxied
		closing bool // takes no more clients
	}
}

// New is a router that has not started.
func New(cfg Config) *Router {
	if cfg.Router.Log == nil {
		cfg.Router.Log = zap.NewNop()
	}
	r := &Router{cfg: cfg, log: lograte.Limit(cfg.Router.Log), closing: make(chan struct{}), stop: make(chan struct{}), failed: make(chan struct{})}
	r.metrics = newMetrics(r)
	r.mu.leader, r.mu.changed = -1, make(chan struct{})
	r.mu.proxied = map[net.Conn]proxied{}
	return r
}

// Start opens the volume and the ports, and begins to look for the other routers. After an error, which
// is the operator's, nothing runs.
func (r *Router) Start(context.Context) error {
	known, err := secret.Make(r.cfg.Router.SecretFile)
	if err != nil {
		return err
	}
	r.settings.Store(readSettings(&r.cfg.Router, known))
	if r.certs, err = router.Certificates(&r.cfg.Router, r.log); err != nil {
		return err
	}
	own, err := listen(r.cfg.Addresses[r.cfg.Number], "routers")
	if err != nil {
		return err
	}
	if err = r.openPorts(); err == nil {
		err = r.door.open(r.cfg.Router.Servers, known)
	}
	if err != nil {
		r.closePorts()
		return errors.Join(err, own.Close())
	}
	if err := r.join(own, known); err != nil {
		r.closePorts()
		return errors.Join(err, own.Close(), r.door.Close())
	}
	r.opening.Done()
	r.member.Run()
	r.tasks.Go(r.runPorts)
	r.tasks.Go(func() { r.watchSettings(known) })
	r.tasks.Go(func() { r.accept(&r.door, r.admit) })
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
	if err := r.journal.SavePeers(journal.Peers{Addresses: r.cfg.Addresses, Encrypt: r.cfg.Encrypt}); err != nil {
		return errors.Join(err, r.journal.Close())
	}
	r.member, err = raftnode.New(raftnode.Config{
		Number: r.cfg.Number, Addresses: r.cfg.Addresses, Listener: own, Secret: known, Encrypt: r.cfg.Encrypt, Journal: r.journal, LogBytes: logBytes, Log: r.log, Core: r,
	}, rand.Uint64())
	if err != nil {
		return errors.Join(err, r.journal.Close())
	}
	return nil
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

// Fail implements raftnode.Core. The process is to end: another router leads meanwhile, and a restart finds
// out what is on the disk.
func (r *Router) Fail(err error) {
	r.failOnce.Do(func() {
		r.log.Error("the router ends", zap.Error(err))
		r.failure = err
		close(r.failed)
	})
	r.Lose()
}

// stopTimeout bounds TurnOff, which a hung disk or a stuck core would block for ever.
const stopTimeout = 15 * time.Second

// TurnOff ends the router. If it leads, clients get their pending replies, and another router takes over.
func (r *Router) TurnOff() {
	r.once.Do(func() {
		done := make(chan struct{})
		go func() {
			r.turnOff()
			close(done)
		}()
		select {
		case <-done:
		case <-time.After(stopTimeout):
			r.log.Error("the router does not stop in time, and leaves its journal as a crash would")
		}
	})
}

func (r *Router) turnOff() {
	if r.member == nil {
		return
	}
	close(r.closing)
	r.mu.Lock()
	l := r.mu.lead
	r.mu.closing = true
	r.drainProxiedLocked(-1, stopDrain)
	r.mu.Unlock()
	r.proxying.Wait()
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
