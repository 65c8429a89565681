package respserver

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Server is the client port. Make one with New, then Start; TurnOff ends it.
type Server struct {
	cfg    Config
	pace   pace
	budget requestBudget
	stats  stats
	runID  string

	answers replyBudget
	values  values
	stalls  struct { // see stall_timeout.go
		sync.Mutex
		looked int64 // when the watcher last looked, in milliseconds since born
	}

	clock    atomic.Int64 // Unix seconds, as of the last look
	started  int64
	listener net.Listener
	secure   tlsPort
	done     chan struct{} // closed when the port stops
	helpers  sync.WaitGroup

	counters struct {
		sync.Mutex
		*resp.Counters
	}
	scripts struct {
		sync.Mutex
		*script.Cache
	}
	mu struct {
		sync.Mutex
		conns   map[step.ConnID]*Conn
		stopped bool
		empty   chan struct{} // closed when stopped and without connections
	}
	held     atomic.Pointer[wire.Keyspace] // what the servers hold
	lastHeld wire.Keyspace                 // likewise; the driver holds its lock
	loading  atomic.Bool
	denying  atomic.Int32  // connections that protected mode is closing
	probes   atomic.Uint32 // that were made; they take turns among the loops
	settings settings
	users    users
	slow     slowLog
	hub      hub
	pause    pause
	gate     readIndexGate
}

// stats are counted since the start, or since CONFIG RESETSTAT.
type stats struct {
	opened, rejected, denied, expired, evicted, in, out atomic.Int64
}

// Stats are the port's counters.
type Stats struct {
	Clients      int   // connected
	RequestBytes int64 // received and not answered, of connections that hold more than a little
	AnswerBytes  int64 // answered and not taken, or asked for, likewise
	Opened       int64 // connections taken in since the start, or since CONFIG RESETSTAT
	Rejected     int64
	Commands     int64
	Denied       int64 // wrong passwords
	Expired      int64 // keys, see Server.Held
	Evicted      int64 // likewise
	Held         int64 // bytes of the keys and values of one copy
	BytesIn      int64
	BytesOut     int64
	Hits, Misses int64 // reads that found a key, and that found none
	Took         [len(resp.Kinds)]resp.Took
	Keys         int64 // of one copy
	Limit        int64 // bytes that Held may reach; 0 = none
	Started      int64 // Unix seconds
	Backup       int64 // likewise: the moment of the latest backup; 0 = none is known
}

// New is a client port that does not listen yet.
func New(cfg Config) *Server {
	cfg.complete()
	s := &Server{cfg: cfg, done: make(chan struct{})}
	var id [20]byte
	_, _ = rand.Read(id[:]) // never fails
	s.runID = hex.EncodeToString(id[:])
	s.counters.Counters = resp.NewCounters()
	s.scripts.Cache = script.NewCache(script.CacheBytes)
	s.budget.init(cfg.RequestBytes)
	s.answers.init(&cfg)
	s.values.init(&s.answers, cfg.Engine.Freed)
	s.mu.conns = map[step.ConnID]*Conn{}
	s.mu.empty = make(chan struct{})
	s.clock.Store(time.Now().Unix())
	s.started = s.clock.Load()
	s.users.path, s.users.mu.Users = cfg.UsersFile, acl.New(cfg.Password)
	s.settings.init(&s.cfg, &s.users)
	s.held.Store(new(wire.Keyspace))
	s.initHub()
	(*host)(s).configureBoard(s.settings.list()) // with the changes made under earlier leaders
	s.initPause()
	s.gate.init(s)
	return s
}

// Start listens and serves. An address that can't be had is an error, and so is a fault in the file of users.
func (s *Server) Start() error {
	if err := s.users.start(&s.cfg); err != nil {
		return err
	}
	if s.listener = s.cfg.Listener; s.listener == nil && s.cfg.Addr != "" {
		l, err := net.Listen("tcp", s.cfg.Addr)
		if err != nil {
			return err
		}
		s.listener = l
	}
	if err := s.listenSecure(); err != nil {
		return err
	}
	s.settings.setPort(s.port())
	s.helpers.Go(s.watch)
	if s.listener != nil {
		s.helpers.Go(func() { s.accept(s.listener, s.take) })
	}
	if s.secure.listener != nil {
		s.helpers.Go(func() { s.accept(s.secure.listener, s.acceptTLS) })
	}
	return nil
}

// Addr is where clients find the port; nil = there is only the one for encrypted connections.
func (s *Server) Addr() net.Addr {
	if s.listener == nil {
		return nil
	}
	return s.listener.Addr()
}

func (s *Server) port() int {
	if a, ok := s.Addr().(*net.TCPAddr); ok {
		return a.Port
	}
	return 0
}

// Held takes what a step says of all keys: how many have expired or were evicted, and what is left.
func (s *Server) Held(e *step.Effects) {
	if e.Expired+e.Evicted > 0 {
		s.stats.expired.Add(e.Expired)
		s.stats.evicted.Add(e.Evicted)
	}
	if e.Stored != s.lastHeld {
		s.lastHeld = e.Stored
		held := e.Stored
		s.held.Store(&held)
	}
}

// Loading lets INFO say whether requests wait for servers.
func (s *Server) Loading(yes bool) { s.loading.Store(yes) }

// MaxClients is how many may be connected now: the setting, or what the limit of open files allows.
func (s *Server) MaxClients() int { return s.settings.maxClients() }

// Limit is how much the store may hold: see step.Effects.Limit.
func (s *Server) Limit() step.Limit { return *s.settings.limit.Load() }

// Stats gives the counters.
func (s *Server) Stats() Stats {
	s.counters.Lock()
	commands, took := s.counters.Calls(), s.counters.Took()
	hits, misses := s.counters.Reads()
	s.counters.Unlock()
	held := s.held.Load()
	return Stats{
		Hits: hits, Misses: misses, Took: took, Keys: int64(held.Keys), Limit: int64(s.Limit().Bytes), Started: s.started, Backup: s.settings.backup.Load(),
		Clients: s.count(), RequestBytes: s.budget.used(), AnswerBytes: s.answers.used.Load(),
		Opened: s.stats.opened.Load(), Rejected: s.stats.rejected.Load(), Commands: commands,
		Denied: s.stats.denied.Load(), Expired: s.stats.expired.Load(),
		Evicted: s.stats.evicted.Load(), Held: int64(held.Bytes),
		BytesIn: s.stats.in.Load(), BytesOut: s.stats.out.Load(),
	}
}

// calls is how many commands were executed.
func (s *Server) calls() int64 {
	s.counters.Lock()
	defer s.counters.Unlock()
	return s.counters.Calls()
}

// TurnOff takes no more clients, answers what was begun and closes the connections; when the
// context ends, it closes what is left at once.
func (s *Server) TurnOff(ctx context.Context) {
	s.mu.Lock()
	first := !s.mu.stopped
	s.mu.stopped = true
	if first && len(s.mu.conns) == 0 {
		close(s.mu.empty)
	}
	s.mu.Unlock()
	if first {
		close(s.done)
		for _, l := range []net.Listener{s.listener, s.secure.listener} {
			if l != nil {
				_ = l.Close()
			}
		}
	}
	for _, c := range s.list() {
		c.stop()
	}
	select {
	case <-s.mu.empty:
	case <-ctx.Done():
		for _, c := range s.list() {
			c.close(reasonStopped)
		}
		<-s.mu.empty
	}
	s.helpers.Wait()
	s.secure.end()
	s.closeHub()
	s.unpause(math.MaxInt64)
}

const acceptPause = 50 * time.Millisecond

// accept takes clients in until the port stops. Out of file descriptors, it tries again a little
// later.
func (s *Server) accept(from net.Listener, take func(net.Conn)) {
	for {
		nc, err := from.Accept()
		switch {
		case err == nil:
			take(nc)
			continue
		case errors.Is(err, net.ErrClosed):
			return
		}
		s.notAccepted(err)
		select {
		case <-s.done:
			return
		case <-time.After(acceptPause):
		}
	}
}

func (s *Server) notAccepted(err error) {
	s.stats.rejected.Add(1)
	s.cfg.Observe(Event{Kind: EventRejected, Reason: reasonAccept + err.Error()})
}

func (s *Server) take(nc net.Conn) {
	if s.denyUnprotected(nc) {
		return
	}
	if !s.admit() {
		s.reject(nc)
		return
	}
	// Connections are dealt out evenly, whatever each then sends.
	loop := s.cfg.Loops[int(s.stats.opened.Load())%len(s.cfg.Loops)]
	socket, err := loop.Take(nc)
	if err != nil {
		s.notAccepted(err)
		return
	}
	c := newConn(s, socket, (*host)(s))
	if !s.add(c) {
		s.cfg.Engine.Detach(c.id)
		c.out.Close()
		return
	}
	s.stats.opened.Add(1)
	s.cfg.Observe(Event{Kind: EventOpened, Conn: c.id, Addr: c.addr})
	socket.Serve(c, false)
}

// add counts a connection in; false = the port was stopped meanwhile.
func (s *Server) add(c *Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.stopped {
		return false
	}
	s.mu.conns[c.id] = c
	return true
}

func (s *Server) admit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.mu.stopped && len(s.mu.conns) < s.settings.maxClients()
}

// reject answers in one write, which a new socket always takes.
func (s *Server) reject(nc net.Conn) {
	s.stats.rejected.Add(1)
	_ = nc.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = nc.Write([]byte("-ERR max number of clients reached\r\n"))
	_ = nc.Close()
	s.cfg.Observe(Event{Kind: EventRejected, Addr: nc.RemoteAddr().String(), Reason: reasonLimit})
}

func (s *Server) remove(c *Conn) {
	if c.probe {
		return
	}
	s.mu.Lock()
	delete(s.mu.conns, c.id)
	if s.mu.stopped && len(s.mu.conns) == 0 {
		close(s.mu.empty)
	}
	s.mu.Unlock()
	e := Event{Kind: EventClosed, Conn: c.id, Addr: c.addr}
	if r := c.reason.Load(); r != nil {
		e.Reason = *r
	}
	s.cfg.Observe(e)
}

func (s *Server) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.conns)
}

func (s *Server) list() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*Conn, 0, len(s.mu.conns))
	for _, c := range s.mu.conns {
		list = append(list, c)
	}
	return list
}

func (s *Server) find(id step.ConnID) *Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.conns[id]
}

// seconds is the time in Unix seconds, right to within a second.
func (s *Server) seconds() int64 { return s.clock.Load() }
