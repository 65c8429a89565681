package children

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
)

// ErrGaveWay ends an automatic dump. It is no failure.
var ErrGaveWay = errors.New("another dump or a stop has interrupted the dump")

// Dumper runs dsctl for the dumps of SAVE, of SYNC and of the save rules. It runs one process at a time, which
// bounds their memory and disk space.
type Dumper struct {
	env    Env
	turn   chan struct{} // full while a process runs
	wanted chan struct{} // tells the holder of the turn that another dump waits
}

// NewDumper returns a Dumper without a process.
func NewDumper(env Env) *Dumper { return &Dumper{env, make(chan struct{}, 1), make(chan struct{})} }

// dumpJob is one run of dsctl.
type dumpJob struct {
	args    []string
	serve   func(net.Conn)
	guard   dumpGuard // its directory is the working directory, and has the temporary files
	output  io.Writer
	giveWay func() // is called when another dump waits, and when the job ends
}

// SaveDump implements respserver.Config.Save. dsctl replaces the file atomically, and sets backup-time.
func (d *Dumper) SaveDump(ctx context.Context, dir string, serve func(net.Conn)) (keys int64, err error) {
	log := d.env.Log.With(zap.String("file", filepath.Join(d.env.BackupDir, d.env.DumpName)))
	log.Info("writing a dump")
	var summary bytes.Buffer
	args := []string{"backup", "--force", "--json", d.env.DumpName}
	notes, err := d.runJob(ctx, dumpJob{args, serve, guardLastBytes(dir), &summary, func() {}})
	if err == nil {
		keys, err = parseKeys(summary.Bytes())
		log = log.With(zap.Int64("keys", keys))
	}
	logDump(log, notes, err)
	return keys, err
}

// SendDump implements respserver.Config.Sync. Without a backup directory, the temporary files are on the journal's
// disk, of which dsctl leaves a tenth free.
func (d *Dumper) SendDump(ctx context.Context, serve func(net.Conn), to io.Writer, endMark bool) error {
	dir, dirArg := d.env.BackupDir, "."
	if dir == "" {
		dir, dirArg = d.env.Data, ""
	}
	reply := startSpillWriter(to, dir)
	args := []string{"sync-reply", fmt.Sprint("--end-mark=", endMark), dirArg}
	notes, err := d.runJob(ctx, dumpJob{args, serve, guardLastBytes(dir), reply, reply.startSpilling})
	err = reply.finish(err)
	logDump(d.env.Log.With(zap.String("command", "SYNC")), notes, err)
	return err
}

// WriteKeptDump implements respserver.Config.WriteKeptDump.
func (d *Dumper) WriteKeptDump(ctx context.Context, r respserver.KeptDumpRequest) (keys int64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var summary bytes.Buffer
	dir, name := filepath.Split(r.Path)
	args := []string{"backup", "--automatic", "--json", fmt.Sprint("--fast=", r.Final), name}
	job := dumpJob{args, r.Serve, guardLastBytes(dir), &summary, func() {}}
	if !r.Final {
		job.guard, job.giveWay = guardClients(dir, r.Held), func() { cancel(ErrGaveWay) }
		if err := job.guard.checkEstimate(r.Keys, r.Held); err != nil {
			return 0, err
		}
	}
	if notes, err := d.runJob(ctx, job); errors.As(err, new(*exec.ExitError)) {
		return 0, fmt.Errorf("%w: %s", err, shortenOutput(notes))
	} else if err != nil {
		return 0, err
	}
	return parseKeys(summary.Bytes())
}

// parseKeys takes the output of dsctl backup --json.
func parseKeys(summary []byte) (int64, error) {
	var result struct{ Keys int64 }
	err := json.Unmarshal(summary, &result)
	return result.Keys, err
}

func logDump(log *zap.Logger, output string, err error) {
	if err != nil {
		log.Error("the dump has failed", zap.Error(err), zap.String("output", shortenOutput(output)))
	} else {
		log.Info("the dump was written", zap.String("output", shortenOutput(output)))
	}
}

func shortenOutput(output string) string {
	return fmt.Sprintf("%.*s", maxChildOutput, strings.TrimSpace(output))
}

// runJob waits for the turn, and runs dsctl. It returns the process's standard error.
func (d *Dumper) runJob(ctx context.Context, job dumpJob) (notes string, err error) {
	if err := os.MkdirAll(job.guard.dir, 0o700); err != nil {
		return "", err
	}
	if err := d.takeTurn(ctx); err != nil {
		return "", err
	}
	defer func() { <-d.turn }()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go d.watchJob(ctx, job, cancel)

	cmd, release, err := d.env.childCommand(ctx, job.serve, job.args...)
	if err != nil {
		return "", err
	}
	defer release()
	var stderr strings.Builder
	cmd.Dir, cmd.Env, cmd.Stderr = job.guard.dir, append(cmd.Env, "TMPDIR=."), &stderr
	if err := runWithOutput(cmd, job.output); err != nil {
		return stderr.String(), cmp.Or(context.Cause(ctx), err)
	}
	return stderr.String(), nil
}

func (d *Dumper) takeTurn(ctx context.Context) error {
	for {
		select {
		case d.turn <- struct{}{}:
			return nil
		case d.wanted <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// watchJob applies the job's guard, and lets the job give way, until ctx ends.
func (d *Dumper) watchJob(ctx context.Context, job dumpJob, cancel context.CancelCauseFunc) {
	defer job.giveWay()
	ticker := time.NewTicker(guardInterval)
	defer ticker.Stop()
	for wanted := d.wanted; ; {
		select {
		case <-ctx.Done():
			return
		case <-wanted:
			wanted = nil
			job.giveWay()
		case <-ticker.C:
			if err := job.guard.check(); err != nil {
				cancel(err)
			}
		}
	}
}
