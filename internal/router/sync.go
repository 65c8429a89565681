package router

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"go.uber.org/zap"
)

// dumpSender writes the replies to SYNC.
type dumpSender struct {
	*base
	turn chan struct{} // admits one dump at a time, which bounds their memory and disk space
}

func newDumpSender(b *base) *dumpSender { return &dumpSender{b, make(chan struct{}, 1)} }

// sendDump implements respserver.Config.Sync.
func (d *dumpSender) sendDump(ctx context.Context, serve func(net.Conn), to io.Writer, endMark bool) error {
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var output strings.Builder
	err := d.runChild(ctx, serve, to, &output, endMark)
	details := zap.String("output", fmt.Sprintf("%.*s", maxChildOutput, strings.TrimSpace(output.String())))
	if err != nil {
		d.log.Error("the dump for SYNC has failed", zap.Error(err), details)
	} else {
		d.log.Info("the dump for SYNC was sent", details)
	}
	return err
}

// runChild runs "dsctl sync-reply". Without a backup directory its temporary files are on the journal's disk,
// of which dsctl leaves a tenth free.
func (d *dumpSender) runChild(ctx context.Context, serve func(net.Conn), to, notes io.Writer, endMark bool) error {
	if d.cfg.BackupDir != "" {
		if err := os.MkdirAll(d.cfg.BackupDir, 0o700); err != nil {
			return err
		}
	}
	cmd, release, err := childCommand(ctx, serve, "sync-reply", fmt.Sprint("--end-mark=", endMark), "--", d.cfg.BackupDir)
	if err != nil {
		return err
	}
	defer release()
	cmd.Env = append(cmd.Env, "TMPDIR="+cmp.Or(d.cfg.BackupDir, d.cfg.Data))
	cmd.Stderr = notes
	reply, err := cmd.StdoutPipe() // with cmd.Stdout, WaitDelay would cut off a slow client
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	_, copyErr := io.Copy(to, reply)
	_ = reply.Close() // this ends a child that is still writing
	err = cmd.Wait()
	return cmp.Or(copyErr, err)
}
