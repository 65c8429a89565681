package main

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/ops/transfer"
	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// movers are the clients that move money.
const movers = 4

// backUp makes backups while clients move money. In each that ends the sum is right, and Redis' own tool
// accepts it.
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
	for seed := range movers {
		clients.Go(func() { testbed.MoveMoney(ctx, t.stack.Clients, seed) })
	}
	path := filepath.Join(dir, "b.rdb")
	for ctx.Err() == nil {
		o := transfer.Options{Progress: func(int64, int64) {}, Note: func(string) {}}
		if res, err := transfer.Backup(ctx, transfer.Address{Host: t.stack.Clients}, path, o); err != nil {
			t.progress.tell("no backup: %v", err)
			_ = wait(ctx, time.Second)
		} else if err := testbed.CheckBackup(path); err != nil {
			t.torn = append(t.torn, check.Finding{Rule: check.Moment, Key: res.Moment.String(), Reason: err.Error()})
		} else {
			t.account.Backups++
		}
	}
	return nil
}
