package transfer

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestBackupRemovesLeftovers(t *testing.T) {
	dir := t.TempDir()
	files := []struct {
		name  string
		age   time.Duration
		stays bool
	}{
		{"dsctl-backup-1.part", 20 * time.Hour, false},
		{"dsctl-backup-2.part", time.Hour, true},
		{"download.3.part", 20 * time.Hour, true},
		{"dsctl-backup-4.rdb", 20 * time.Hour, true},
	}
	for _, f := range files {
		path, at := filepath.Join(dir, f.name), time.Now().Add(-f.age)
		require.NoError(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, at, at)))
	}
	// Leftovers are removed before the backup connects, so no router is needed.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, _ = Backup(ctx, Address{Host: "127.0.0.1:0"}, filepath.Join(dir, "new.rdb"), Options{})
	for _, f := range files {
		if _, err := os.Stat(filepath.Join(dir, f.name)); (err == nil) != f.stays {
			t.Errorf("%s: %v", f.name, err)
		}
	}
}
