package integration

import (
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
)

// quietTransfer runs a backup or a restore at full speed and without output.
var quietTransfer = transfer.Options{Fast: true, Progress: func(int64, int64) {}, Note: func(string) {}}

// Backups run continuously during the bank workload, while servers and the router are killed. Every
// completed backup must be a point-in-time snapshot.
func TestBackupsWhileAllAreKilled(t *testing.T) {
	difftest.Need(t, "redis-check-rdb", "redis-tools")
	t.Parallel()
	s, path := startStore(t, binaries, 1), filepath.Join(t.TempDir(), "b.rdb")
	s.underLoad(robustness.Scenario{BackupPath: path}, func(s *scenario) {
		// The second backup begins after the call.
		awaitBackup := func() { require.NoError(t, robustness.AwaitProgress(s.ctx, 2, s.run.Backups)) }
		repeat(t, 1, func() {
			for i, p := range s.Servers {
				p.Kill()
				awaitBackup()
				s.start(i)
				s.awaitInSync()
			}
			s.Router.Kill()
			s.startRouter()
			awaitBackup()
		})
	})

	five := embedtest.New(t, embed.RouterConfig{NumberOfServers: 5})
	to := transfer.Address{Host: five.Router().ClientsAddr()}
	_, err := transfer.Restore(s.ctx, to, path, false, quietTransfer)
	require.NoError(t, err)
	_, err = transfer.Backup(s.ctx, to, path, quietTransfer)
	require.NoError(t, err)
	require.NoError(t, s.run.Bank.CheckBackup(path))
}
