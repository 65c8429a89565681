package hostfs

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// SyncDir makes durable which files a folder has, and under which names.
func SyncDir(fs vfs.FS, dir string) error {
	_, err := SyncNames(fs, dir)
	return err
}

// SyncNames is SyncDir, and tells whether it had an effect: some file systems can't sync a folder.
func SyncNames(fs vfs.FS, dir string) (kept bool, err error) {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return false, err
	}
	if f, ok := d.(folder); ok {
		kept, err = f.sync()
	} else {
		err = d.Sync()
		kept = err == nil
	}
	return kept, errors.Join(err, d.Close())
}
