package respserver

import (
	"context"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// drainBeforeDump limits the wait for clients at a stop, so that one that does not read leaves time for the
// final dump.
const drainBeforeDump = 3 * time.Second

// WriteDump writes the dump that a client has asked for to a directory.
type WriteDump func(dir string) (keys int64, err error)

// DumpKeeper keeps a dump of the store up to date.
type DumpKeeper interface {
	// Begin is called once the ports are bound, before any client can write.
	Begin(*Server)
	// RunSave calls write for a SAVE or BGSAVE.
	RunSave(ctx context.Context, write WriteDump) error
	// RunFinalSave writes the files of a stop for SHUTDOWN SAVE, while no client can write. It may call save.
	// The store stops if it succeeds, and otherwise keeps serving.
	RunFinalSave(ctx context.Context, save WriteDump) error
	// DescribeDump must not wait for a dump.
	DescribeDump() resp.KeptDump
	// RequestRewrite starts the rewrite of BGREWRITEAOF. It must not wait for a dump, nor must DescribeLog.
	RequestRewrite()
	DescribeLog() resp.KeptLog
	// AddProblems completes the status.
	AddProblems(*health.Report)
	// Finish is called at a stop, once no client can write. WriteKeptDump still works.
	Finish()
}

// Changes are counted since the start.
type Changes struct {
	Writes  int64 // as in step.Effects.Written, and changes of the function libraries
	Flushes int64
}

// CountChanges includes every write that was acknowledged.
func (s *Server) CountChanges() Changes {
	return Changes{s.saves.writes.Load(), s.saves.flushes.Load()}
}

// KeptDumpRequest describes a dump for the DumpKeeper.
type KeptDumpRequest struct {
	Path       string
	Final      bool           // no client can write, so the dump need not spare clients
	Keys, Held int64          // as in Stats
	Serve      func(net.Conn) // serves a connection that has all permissions and is hidden from users: see probeHost
}

// WriteKeptDump calls Config.WriteKeptDump. It must return before DumpKeeper.Finish does.
func (s *Server) WriteKeptDump(ctx context.Context, path string, final bool) (keys int64, err error) {
	var conns []*Conn
	defer func() {
		for _, c := range conns {
			c.close(reasonStopped)
		}
	}()
	serve := func(conn net.Conn) {
		if c, err := s.serveProbe(conn); err != nil {
			s.reportAcceptError(err)
		} else {
			conns = append(conns, c)
		}
	}
	stats := s.Stats()
	return s.cfg.WriteKeptDump(ctx, KeptDumpRequest{path, final, stats.Keys, stats.Held, serve})
}

// finishDumps waits for the clients of a stopped port, and lets the keeper write the final dump. The clients
// that have sent SHUTDOWN stay connected meanwhile.
func (s *Server) finishDumps(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainBeforeDump)
	defer cancel()
	s.drainConns(ctx, func(c *Conn) bool { return c.awaitsStop.Load() })
	s.cfg.Keeper.Finish()
}
