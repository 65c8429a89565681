package integration

import (
	"context"
	"path/filepath"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// quietTransfer runs a backup or a restore at full speed and without output.
var quietTransfer = transfer.Options{Fast: true, Progress: func(int64, int64) {}, Note: func(string) {}}

// Backups run continuously during the bank workload, while servers and the router are killed. Every
// completed backup must be a point-in-time snapshot.
func TestBackupsWhileAllAreKilled(t *testing.T) {
	difftest.Need(t, "redis-check-rdb", "redis-tools")
	runScenario(t, func(s *scenario) {
		must(t, testbed.OpenAccounts(s.ctx, s.Clients()))
		ctx, stop := context.WithCancel(s.ctx)
		defer stop()
		var clients sync.WaitGroup
		for seed := range 4 {
			clients.Go(func() { testbed.MoveMoney(ctx, s.Clients(), seed) })
		}
		path, made := filepath.Join(t.TempDir(), "b.rdb"), make(chan struct{})
		clients.Go(func() {
			defer close(made)
			for ctx.Err() == nil {
				_, err := transfer.Backup(ctx, transfer.Address{Host: s.Clients()}, path, transfer.Options{Progress: func(int64, int64) {}, Note: func(string) {}})
				if err != nil {
					t.Log(err)
					continue
				}
				if err := testbed.CheckBackup(path); err != nil {
					t.Error(err)
				}
				select {
				case made <- struct{}{}:
				case <-ctx.Done():
				}
			}
		})
		for i := range s.Servers {
			s.Servers[i].Kill()
			<-made
			<-made // this backup began after the kill
			s.start(i)
			s.awaitInSync()
		}
		s.Router.Kill()
		s.startRouter()
		<-made
		<-made
		stop()
		clients.Wait()

		five := embedtest.New(t, embed.RouterConfig{NumberOfServers: 5})
		to := transfer.Address{Host: five.Router().ClientsAddr()}
		_, err := transfer.Restore(s.ctx, to, path, false, quietTransfer)
		must(t, err)
		_, err = transfer.Backup(s.ctx, to, path, quietTransfer)
		must(t, err)
		must(t, testbed.CheckBackup(path))
	})
}
