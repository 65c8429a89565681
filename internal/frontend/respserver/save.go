package respserver

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// saves is the state of BGSAVE and SAVE.
type saves struct {
	writes, flushes atomic.Int64 // see Changes

	sync.Mutex
	status resp.SaveStatus
	began  time.Time
}

// SaveStatus implements resp.Host. The backup time does not change while a dump is written, because backup
// scripts take a change for its end.
func (h *host) SaveStatus() resp.SaveStatus {
	if h.cfg.Save == nil {
		return resp.SaveStatus{}
	}
	h.saves.Lock()
	defer h.saves.Unlock()
	status := h.saves.status
	status.Enabled = true
	status.Kept = h.server().describeKeptDump()
	if status.Running {
		status.CurrentSeconds = int64(time.Since(h.saves.began).Seconds())
	} else {
		status.BackupTime = h.server().findLastSave()
	}
	return status
}

func (s *Server) describeKeptDump() resp.KeptDump {
	if s.cfg.Keeper == nil {
		return resp.KeptDump{}
	}
	return s.cfg.Keeper.DescribeDump()
}

func (s *Server) findLastSave() int64 { return max(s.Settings().BackupTime, s.describeKeptDump().Time) }

// StartSave implements resp.Host.
func (h *host) StartSave(r resp.SaveRequest) resp.SaveStart {
	s := h.server()
	if s.cfg.Save == nil {
		s.cfg.Observe(Event{Kind: EventNoDump, Conn: r.Conn, Addr: h.Addr(r.Conn)})
		return resp.SaveDisabled
	}
	s.saves.Lock()
	defer s.saves.Unlock()
	if s.saves.status.Running {
		return resp.SaveBusy
	}
	if !s.addHelper() {
		return resp.SaveStopping
	}
	s.saves.status.Running, s.saves.status.BackupTime, s.saves.began = true, s.findLastSave(), time.Now()
	go func() {
		defer s.helpers.Done()
		if err := s.runSave(); r.Waits {
			s.replyToSave(r, err)
		}
	}()
	return resp.SaveStarted
}

// runSave writes a dump and records the outcome. A stop of the port interrupts it.
func (s *Server) runSave() (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	result := make(chan error)
	go func() { result <- s.writeDump(ctx) }()
	select {
	case err = <-result:
	case <-s.done:
		cancel()
		err = <-result
	}
	s.saves.Lock()
	defer s.saves.Unlock()
	s.saves.status = resp.SaveStatus{
		Failed: err != nil, Attempts: s.saves.status.Attempts + 1, LastSeconds: int64(time.Since(s.saves.began).Seconds()),
	}
	return err
}

func (s *Server) writeDump(ctx context.Context) error {
	write := func() error { return s.cfg.Save(ctx, s.ServeTrusted) }
	if s.cfg.Keeper == nil {
		return write()
	}
	return s.cfg.Keeper.RunSave(write)
}

// replyToSave completes a SAVE. Only the log has the cause of a failure, since it may name keys that the
// client must not see.
func (s *Server) replyToSave(r resp.SaveRequest, err error) {
	c := s.findConn(r.Conn)
	if c == nil {
		return
	}
	reply := step.Reply{Tag: r.Tag, Code: command.OK}
	if err != nil {
		reply.Code, reply.Text = command.Error, "ERR the dump has failed: see the router's log"
	}
	c.Reply(&reply, nil)
	var writes netpoll.WriteBatch
	c.Flush(&writes)
	writes.Write()
}

// ServeTrusted serves a connection that needs no password, has all commands, and is admitted beyond
// maxclients. Unlike a probe it counts as a client, so it receives invalidations.
func (s *Server) ServeTrusted(nc net.Conn) {
	socket, err := s.cfg.Loops[0].Register(nc)
	if err != nil {
		s.reportAcceptError(err)
		return
	}
	s.mu.Lock()
	s.mu.pending++
	s.mu.Unlock()
	s.startConn(newConn(s, socket, &s.probeLimits, trustedHost{(*host)(s), acl.New("")}))
}

// trustedHost gives one connection its own users, of which the default one may do everything.
type trustedHost struct {
	*host
	own *acl.Users
}

func (h trustedHost) WithUsers(use func(*acl.Users)) { use(h.own) }
