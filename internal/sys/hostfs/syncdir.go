package hostfs

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// SyncDir makes a directory's entries durable.
func SyncDir(fs vfs.FS, dir string) error {
	_, err := TrySyncDir(fs, dir)
	return err
}

// TrySyncDir is like SyncDir, and also reports whether the sync took effect. Some file systems cannot sync
// a directory.
func TrySyncDir(fs vfs.FS, dir string) (synced bool, err error) {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return false, err
	}
	if f, ok := d.(directory); ok {
		synced, err = f.sync()
	} else {
		err = d.Sync()
		synced = err == nil
	}
	return synced, errors.Join(err, d.Close())
}
