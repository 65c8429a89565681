package main

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// transferClients is the number of clients that run the bank workload.
const transferClients = 4

// backUp takes backups repeatedly during the bank workload. Every completed backup must have the right
// total and pass redis-check-rdb.
func (t *trial) backUp(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "chaos-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := testbed.OpenAccounts(ctx, t.stack.Clients); err != nil {
		return err
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	for seed := range transferClients {
		clients.Go(func() { testbed.MoveMoney(ctx, t.stack.Clients, seed) })
	}
	path := filepath.Join(dir, "b.rdb")
	for ctx.Err() == nil {
		o := transfer.Options{Progress: func(int64, int64) {}, Note: func(string) {}}
		if res, err := transfer.Backup(ctx, transfer.Address{Host: t.stack.Clients}, path, o); err != nil {
			t.progress.printEvent("backup failed: %v", err)
			_ = wait(ctx, time.Second)
		} else if err := testbed.CheckBackup(path); err != nil {
			t.torn = append(t.torn, check.Finding{Rule: check.PointInTime, Key: res.Moment.String(), Reason: err.Error()})
		} else {
			t.result.Backups++
		}
	}
	return nil
}
