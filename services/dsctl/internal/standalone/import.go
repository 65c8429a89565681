package standalone

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// Redis' data is loaded into a private store in importingDir. Its renaming to importedDir commits the import,
// and the nodes' directories then move into place. So no client sees a part of the keys, even after a crash.
const importingDir, importedDir = ".importing", ".imported"

// importData imports the data of a Redis, if the directory has no store yet.
func importData(ctx context.Context, s config.Standalone, log *zap.Logger) error {
	in := func(name string) string { return filepath.Join(s.Data, name) }
	if !exists(in(importedDir)) {
		if exists(in(config.RouterDir)) || exists(in(serverDir(0))) {
			warnOfNewerFiles(&s, log)
			return nil
		}
		from, err := chooseSource(&s)
		if err != nil || !exists(from.name) {
			return err
		}
		if err = os.RemoveAll(in(importingDir)); err == nil {
			err = loadPrivately(ctx, s, from, in(importingDir), log.With(zap.String("file", from.name)))
		}
		if err == nil {
			err = os.Rename(in(importingDir), in(importedDir))
		}
		if err != nil {
			_ = os.RemoveAll(in(importingDir))
			return fmt.Errorf("%s can't be imported: %w\n  %s", from.name, err, from.remedy)
		}
	}
	return moveEntries(in(importedDir), s.Data)
}

// moveEntries durably moves the contents of a directory to its parent, and removes it.
func moveEntries(from, parent string) error {
	entries, err := os.ReadDir(from)
	if err == nil {
		err = hostfs.SyncDir(hostfs.FS, parent)
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		err = os.Rename(filepath.Join(from, entries[i].Name()), filepath.Join(parent, entries[i].Name()))
	}
	if err == nil {
		err = hostfs.SyncDir(hostfs.FS, parent)
	}
	if err != nil {
		return err
	}
	return os.Remove(from)
}
