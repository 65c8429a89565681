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

// saves is the state of BGSAVE, SAVE and SHUTDOWN SAVE.
type saves struct {
	writes, flushes atomic.Int64 // see Changes

	sync.Mutex
	status   resp.SaveStatus
	began    time.Time
	keptThen resp.KeptDump // as of status.Failed
	final    *finalSave    // nil if there is none
}

// SaveStatus implements resp.Host.
func (h *host) SaveStatus() resp.SaveStatus { return h.server().DescribeSaves() }

// DescribeSaves returns the state of dumps, including automatic ones. The backup time does not change while a dump is
// written, because backup scripts take a change for its end.
func (s *Server) DescribeSaves() resp.SaveStatus {
	if s.cfg.Save == nil {
		return resp.SaveStatus{BackupTime: s.Settings().BackupTime, Log: s.describeKeptLog()}
	}
	s.saves.Lock()
	defer s.saves.Unlock()
	status, kept := s.saves.status, s.describeKeptDump()
	status.Kept, status.Log = kept, s.describeKeptLog()
	isReplacedSince := kept.Count > s.saves.keptThen.Count
	hasFailedSince := kept.Failed && kept.Failures > s.saves.keptThen.Failures
	status.Failed = status.Failed && !isReplacedSince || hasFailedSince
	status.Failures += kept.Failures
	if status.Running {
		status.CurrentSeconds = int64(time.Since(s.saves.began).Seconds())
	} else {
		status.BackupTime = s.findLastSave()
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

// StartRewrite implements resp.Host.
func (h *host) StartRewrite() {
	if h.cfg.Keeper != nil {
		h.cfg.Keeper.RequestRewrite()
	}
}

// describeKeptLog counts the store's own logs as the append-only file if there is no keeper.
func (s *Server) describeKeptLog() resp.KeptLog {
	if s.cfg.Keeper == nil {
		return resp.KeptLog{Enabled: true}
	}
	return s.cfg.Keeper.DescribeLog()
}

// StartSave implements resp.Host.
func (h *host) StartSave(r resp.SaveRequest) resp.SaveStart {
	s := h.server()
	if s.cfg.Save == nil {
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

// runSave writes a dump and records the outcome.
func (s *Server) runSave() error {
	err := s.runUntilStop(context.Background(), s.writeDump)
	s.saves.Lock()
	defer s.saves.Unlock()
	s.saves.status.Running, s.saves.status.LastSeconds = false, int64(time.Since(s.saves.began).Seconds())
	s.saves.status.Attempts++
	s.recordOutcomeLocked(err)
	return err
}

func (s *Server) recordOutcomeLocked(err error) {
	s.saves.status.Failed, s.saves.keptThen = err != nil, s.describeKeptDump()
	if err != nil {
		s.saves.status.Failures++
	}
}

// runUntilStop calls run with a context that also ends when the port stops.
func (s *Server) runUntilStop(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-s.done:
			cancel()
		case <-ctx.Done():
		}
	}()
	return run(ctx)
}

func (s *Server) writeDump(ctx context.Context) error { return s.runDump(ctx, DumpKeeper.RunSave) }

// runDump writes a client's dump through a method of the keeper, or without one to the backup directory.
//
// Config.Save reports the backup time before the keeper has moved the file into place. A failure or a crash in between
// leaves the previous dump, so that time takes effect only afterwards.
func (s *Server) runDump(ctx context.Context, run func(DumpKeeper, context.Context, WriteDump) error) error {
	if s.cfg.Keeper == nil {
		_, err := s.cfg.Save(ctx, s.Settings().BackupDir, s.ServeTrusted)
		return err
	}
	var backupTime atomic.Pointer[resp.Setting]
	serve := func(nc net.Conn) { s.serveChild(nc, keptDumpHost{s.newTrustedHost(), &backupTime}) }
	err := run(s.cfg.Keeper, ctx, func(dir string) (int64, error) { return s.cfg.Save(ctx, dir, serve) })
	if reported := backupTime.Load(); err == nil && reported != nil {
		_ = s.settings.set([]resp.Setting{*reported}) // dsctl sends a valid time
	}
	return err
}

// keptDumpHost serves the process that writes a dump for the keeper, and withholds the backup time that it sets.
type keptDumpHost struct {
	trustedHost
	backupTime *atomic.Pointer[resp.Setting]
}

func (h keptDumpHost) Configure(changes []resp.Setting) *resp.SettingError {
	if len(changes) != 1 || changes[0].Name != "backup-time" {
		return h.trustedHost.Configure(changes)
	}
	h.backupTime.Store(&changes[0])
	return nil
}

// replyToSave completes a SAVE. Only the log has the cause of a failure, since it may name keys that the
// client must not see.
func (s *Server) replyToSave(r resp.SaveRequest, err error) {
	switch c := s.findConn(r.Conn); {
	case c == nil:
	case err != nil:
		c.completeCommand(r.Tag, "ERR the dump has failed: see the router's log")
	default:
		c.completeCommand(r.Tag, "")
	}
}

// completeCommand replies to a command that waits for the port: with the failure, or with OK if that is empty.
func (c *Conn) completeCommand(tag uint64, failure string) {
	reply := step.Reply{Tag: tag, Code: command.OK}
	if failure != "" {
		reply.Code, reply.Text = command.Error, failure
	}
	c.Reply(&reply, nil)
	var writes netpoll.WriteBatch
	c.Flush(&writes)
	writes.Write()
}

// ServeTrusted serves a connection that needs no password, has all commands, and is admitted beyond
// maxclients. Unlike a probe it counts as a client, so it receives invalidations.
func (s *Server) ServeTrusted(nc net.Conn) { s.serveChild(nc, s.newTrustedHost()) }

func (s *Server) serveChild(nc net.Conn, h resp.Host) {
	socket, err := s.cfg.Loops[0].Register(nc)
	if err != nil {
		s.reportAcceptError(err)
		return
	}
	s.mu.Lock()
	s.mu.pending++
	s.mu.Unlock()
	limits := s.probeLimits
	limits.OwnsIndexes = true
	c := newConn(s, socket, &limits, h)
	c.child = true
	s.startConn(c)
}

// trustedHost gives one connection its own users, of which the default one may do everything.
type trustedHost struct {
	*host
	own *acl.Users
}

func (s *Server) newTrustedHost() trustedHost { return trustedHost{(*host)(s), acl.New("")} }

func (h trustedHost) WithUsers(use func(*acl.Users)) { use(h.own) }
