package transfer

import (
	"context"
	"fmt"
	"path/filepath"
)

// BackupAutomatic is like Backup, for a dump that no user has asked for. It fails rather than pause writes or
// leave out a damaged key, and the router does not count it as a backup.
func BackupAutomatic(ctx context.Context, a Address, path string, o Options) (res Result, err error) {
	var s contents
	err = withRetries(ctx, a, o, "backup", func() (err error) {
		s, res, err = captureSnapshot(ctx, a, filepath.Dir(path), o)
		return err
	})
	if err != nil {
		return res, err
	}
	defer s.close()
	if len(res.Damaged) > 0 {
		return res, fmt.Errorf("the dump would lack damaged keys (%d): dsctl damaged lists them", len(res.Damaged))
	}
	res.Keys, res.Bytes, err = saveDump(ctx, s, path, path)
	return res, err
}
