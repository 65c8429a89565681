package integration

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/migrate"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sampledata"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// checkOversizedData reads, backs up, exports, restores, copies and deletes what the scripts of release 0.3.0
// have stored above --max-key and --max-value. The second store has the default settings.
func (s *scenario) checkOversizedData() {
	data, db := sampledata.Oversized(), sampleDatabase(s.T, s.Clients())
	data.Check(s, db)

	path := filepath.Join(s.TempDir(), "backup.rdb.zst")
	_, err := transfer.Backup(s.ctx, transfer.Address{Host: s.Clients()}, path, quietTransfer)
	require.NoError(s.T, err)
	var exported bytes.Buffer
	require.NoError(s.T, transfer.Export(s.ctx, path, dump.NewJSON(&exported), quietTransfer))
	for _, key := range data.Keys {
		if !bytes.Contains(exported.Bytes(), []byte(`"`+key+`"`)) {
			s.Errorf("the export lacks the key of %d bytes", len(key))
		}
	}

	address := embedtest.New(s.T, embed.RouterConfig{Deadline: waitTimeout / 4, AwayAfter: waitTimeout}).Addr()
	second := sampleDatabase(s.T, address)
	_, err = transfer.Restore(s.ctx, transfer.Address{Host: address}, path, false, quietTransfer)
	require.NoError(s.T, err)
	data.Check(s, second)
	sampledata.AllTypes("hinted").Check(s, second)
	if err := second.Set(s.ctx, data.Keys[0], "v", 0).Err(); err == nil || !strings.Contains(err.Error(), "--max-key") {
		s.Errorf("a client's write of a long key after the restore: %v", err)
	}

	require.NoError(s.T, second.FlushAll(s.ctx).Err())
	s.copyTo(address)
	data.Check(s, second)
	data.Delete(s, db)
}

// copyTo migrates the store to another one, and verifies the result.
func (s *scenario) copyTo(address string) {
	m := migrate.New(migrate.Config{
		Source: migrate.Endpoint{Addr: s.leader().Flag("--clients")}, Store: migrate.Endpoint{Addr: address},
		Fast: true, Timeout: waitTimeout, Note: func(string) {},
	})
	plan, err := m.Check(s.ctx)
	require.NoError(s.T, err)
	stop, cutOver := context.WithCancel(s.ctx)
	defer cutOver()
	go func() {
		defer cutOver()
		_ = testbed.Until(stop, waitTimeout, "the keys are copied", func(context.Context) (bool, string) { return m.Status().Lag > 0, "" })
	}()
	result, err := m.Copy(s.ctx, stop)
	require.NoError(s.T, err)
	verification, err := m.Verify(s.ctx)
	require.NoError(s.T, err)
	if problems := slices.Concat(plan.Problems, result.Problems); len(problems) > 0 || verification.Differs() {
		s.Errorf("the migration reports %q and %v", problems, verification)
	}
}
