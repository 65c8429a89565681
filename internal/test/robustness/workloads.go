package robustness

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// registers is the workload of single keys, whose history the run records.
type registers struct{ run *Run }

func (w registers) options(address string) load.Options {
	o := w.run.Registers
	o.Address = address
	return o
}

func (w registers) Prepare(_ context.Context, address string) error {
	return load.Fill(w.options(address), w.run.Recorder)
}

func (w registers) Run(ctx context.Context, address string) {
	load.Run(ctx, w.options(address), w.run.Recorder)
}

func (w registers) Completed() int64 { return w.run.Recorder.Acknowledged() }

func (w registers) Check(ctx context.Context, _ string) ([]check.Finding, error) {
	final, err := w.run.Store.ReadReplicas(ctx, load.Touched(w.run.Operations), w.run.Recorder)
	if err != nil {
		return nil, err
	}
	return check.Run(w.run.Recorder.Operations(), final, check.Options{Replicas: testbed.Replicas}), nil
}

// Backups is a workload that backs the store up again and again, while more clients move the bank's money.
// A backup may fail, but one that succeeds must hold all the money.
type Backups struct {
	run  *Run
	made atomic.Int64
	torn []check.Finding
}

// Prepare creates the directory of the file.
func (b *Backups) Prepare(context.Context, string) error {
	return os.MkdirAll(filepath.Dir(b.run.BackupPath), 0o700)
}

// Run makes and checks backups until ctx is done.
func (b *Backups) Run(ctx context.Context, address string) {
	defer load.Background(ctx, func(ctx context.Context) { b.run.Bank.MoveMoney(ctx, address, 4, 10*time.Millisecond) })()
	quiet := transfer.Options{Progress: func(int64, int64) {}, Note: func(string) {}}
	for ctx.Err() == nil {
		result, err := transfer.Backup(ctx, transfer.Address{Host: address}, b.run.BackupPath, quiet)
		if err != nil {
			if load.Sleep(ctx, time.Second/2) { // otherwise the end of the run has interrupted it
				b.run.Logf("a backup failed: %v", err)
			}
			continue
		}
		if err := b.run.Bank.CheckBackup(b.run.BackupPath); err != nil {
			b.torn = append(b.torn, check.Finding{Rule: check.PointInTime, Key: result.Moment.String(), Reason: err.Error()})
		}
		b.made.Add(1)
	}
}

// Completed returns the number of backups that have succeeded.
func (b *Backups) Completed() int64 { return b.made.Load() }

// Check returns a finding for each backup that was wrong.
func (b *Backups) Check(context.Context, string) ([]check.Finding, error) { return b.torn, nil }
