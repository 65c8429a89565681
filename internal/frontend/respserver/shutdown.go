package respserver

import (
	"context"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// SHUTDOWN SAVE holds the clients' writes, waits for those in progress, and writes a dump. Only then does the stop
// begin, with the writes still held. So the dump has every acknowledged write, and the store can keep serving if the
// dump fails.

// finalSave is a SHUTDOWN SAVE whose dump is in progress.
type finalSave struct {
	abort   context.CancelFunc
	waiters []resp.ShutdownRequest // of SHUTDOWN SAVE and SHUTDOWN ABORT
}

// StartShutdown implements resp.Host.
func (h *host) StartShutdown(r resp.ShutdownRequest) bool {
	s := h.server()
	c := s.findConn(r.Conn)
	if s.cfg.Shutdown == nil || c == nil {
		return false
	}
	writesDumps := s.cfg.Save != nil || s.cfg.Keeper != nil
	if !r.Save || r.Force || !writesDumps {
		c.awaitStop()
		s.cfg.Shutdown(r.Shutdown, c.addr)
		return true
	}
	s.saves.Lock()
	defer s.saves.Unlock()
	if s.saves.final == nil {
		ctx, abort := context.WithCancel(context.Background())
		s.saves.final = &finalSave{abort: abort}
		s.holdWrites(true)
		s.startFinalSave(ctx, c.addr)
	}
	s.saves.final.waiters = append(s.saves.final.waiters, r)
	return true
}

// AbortShutdown implements resp.Host.
func (h *host) AbortShutdown(r resp.ShutdownRequest) bool {
	h.saves.Lock()
	defer h.saves.Unlock()
	final := h.saves.final
	if final == nil {
		return false
	}
	final.waiters = append(final.waiters, r)
	final.abort()
	return true
}

func (s *Server) startFinalSave(ctx context.Context, from string) {
	if !s.addHelper() {
		go s.endFinalSave(errStopped, false, from)
		return
	}
	go func() {
		defer s.helpers.Done()
		err := s.runUntilStop(ctx, s.writeFinalSave)
		s.endFinalSave(err, ctx.Err() != nil, from)
	}()
}

func (s *Server) writeFinalSave(ctx context.Context) error {
	if err := s.awaitWrites(ctx); err != nil {
		return err
	}
	return s.runDump(ctx, DumpKeeper.RunFinalSave)
}

// awaitWrites waits for the writes that had started before they were held.
func (s *Server) awaitWrites(ctx context.Context) error {
	for _, c := range s.connections() {
		for ctx.Err() == nil && c.hasPendingWrite() {
			time.Sleep(time.Millisecond)
		}
	}
	settled, detach := s.submitBarrier() // those writes may have woken blocked pops
	defer detach()
	select {
	case <-settled:
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (c *Conn) hasPendingWrite() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.mu.leaving && c.mu.session.HasPendingWrite()
}

// endFinalSave starts the stop, or lets the store serve again. An abort that comes too late has no effect.
func (s *Server) endFinalSave(err error, isAborted bool, from string) {
	s.saves.Lock()
	final := s.saves.final
	s.saves.final = nil
	if err != nil {
		s.holdWrites(false)
	}
	if !isAborted {
		s.recordOutcomeLocked(err)
	}
	s.saves.Unlock()
	final.abort()
	for _, r := range final.waiters {
		switch c := s.findConn(r.Conn); {
		case c == nil:
		case err == nil:
			c.awaitStop()
		case r.Abort:
			c.completeCommand(r.Tag, "")
		default:
			c.completeCommand(r.Tag, "ERR Errors trying to SHUTDOWN. Check logs.")
		}
	}
	if err == nil {
		s.cfg.Shutdown(resp.Shutdown{Save: true}, from)
	}
}

// awaitStop keeps the connection open until the port has stopped, because scripts copy the last dump as soon as
// redis-cli has returned.
func (c *Conn) awaitStop() {
	c.awaitsStop.Store(true)
	go func() {
		<-c.server.dumped
		c.mu.Lock()
		c.finishLocked() // the replies to earlier commands
		c.mu.Unlock()
		<-c.out.Done()
		c.close(reasonStopped)
	}()
}
