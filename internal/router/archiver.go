package router

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/sys/orphans"
)

const (
	spoolName     = "archive-spool"
	maxSpoolBytes = 1 << 30 // unless DS_ARCHIVE_SPOOL_LIMIT is set
	// The pause before a failed archiver is restarted doubles between these limits.
	minArchiverPause, maxArchiverPause = time.Second, 16 * time.Second
)

// archiver runs "dsctl archive run" for --archive, as long as this router serves.
type archiver struct {
	*base
	role    *roleWatch
	cancel  context.CancelFunc // nil unless it was started
	killed  context.Context    // ends when the process has had its time to stop
	kill    context.CancelFunc
	stopped sync.WaitGroup
	// runsSince is when the process was started, in Unix milliseconds. It is 0 while there is none.
	runsSince atomic.Int64
}

func (a *archiver) start(port *respserver.Server) {
	ctx, cancel := context.WithCancel(context.Background())
	a.cancel = cancel
	a.killed, a.kill = context.WithCancel(context.Background())
	port.ExpectArchive(a.cfg.Archive, "")
	a.stopped.Go(func() { a.supervise(ctx, port) })
}

// stop asks the process to add a last restore point, and kills it after the timeout. It returns once the process
// has exited.
func (a *archiver) stop(timeout time.Duration) {
	if a.cancel != nil {
		defer time.AfterFunc(timeout, a.kill).Stop()
		a.cancel()
		a.stopped.Wait()
	}
}

// supervise restarts the process after each failure, until "dsctl archive stop".
func (a *archiver) supervise(ctx context.Context, port *respserver.Server) {
	for pause := minArchiverPause; ; pause = min(2*pause, maxArchiverPause) {
		began, roleChanged := time.Now(), a.role.load().changed
		err := a.run(ctx, port)
		if ctx.Err() != nil {
			return
		}
		if port.CheckArchive() == nil {
			a.log.Warn("the archive was stopped: remove --archive, or it resumes with the next start or failover", zap.Error(err))
			return
		} else if err != nil {
			a.log.Error("the archiver has failed, and will be restarted", zap.Error(err))
			port.ExpectArchive(a.cfg.Archive, err.Error())
		}
		if time.Since(began) > maxArchiverPause {
			pause = minArchiverPause
		}
		if !awaitRestart(ctx, port, pause, roleChanged) {
			return
		}
	}
}

// run runs the process once.
func (a *archiver) run(ctx context.Context, port *respserver.Server) error {
	spool := cmp.Or(os.Getenv("DS_ARCHIVE_SPOOL"), filepath.Join(a.cfg.Data, spoolName))
	args := []string{"archive", "run", "--spool=" + spool}
	if a.cfg.ArchiveKeep != "" {
		args = append(args, "--keep="+a.cfg.ArchiveKeep)
	}
	if a.cfg.ArchiveForceKeep {
		args = append(args, "--force-keep")
	}
	args = append(args, a.cfg.Archive)
	cmd, release, err := childCommand(ctx, port.ServeTrusted, args...)
	if err != nil {
		return err
	}
	defer release()
	if disk, err := hostfs.FS.GetDiskUsage(a.cfg.Data); err == nil { // an outage of the bucket must not fill the journal's disk
		cmd.Env = append(cmd.Env, fmt.Sprint("DS_ARCHIVE_SPOOL_LIMIT=", min(disk.AvailBytes/4+1, maxSpoolBytes)))
	}
	cmd.Env = append(cmd.Env, slices.DeleteFunc(os.Environ(), func(pair string) bool {
		return strings.HasPrefix(pair, "DS_") && !config.IsArchiverVariable(pair) || strings.HasPrefix(pair, "GOMEMLIMIT=")
	})...)
	cmd.WaitDelay = 0 // see stop
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := orphans.StartChild(cmd); err != nil {
		return err
	}
	defer context.AfterFunc(a.killed, func() { _ = cmd.Process.Kill() })()
	a.runsSince.Store(a.clock.wallMillis(time.Now()))
	defer a.runsSince.Store(0)
	// If memory runs out, Linux should kill the archiver rather than the router.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte("1000"), 0)
	return awaitChild(cmd, output, a.log, "archiver")
}
