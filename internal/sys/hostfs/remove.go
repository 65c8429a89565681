package hostfs

import (
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// removeStepBytes is how much of a file RemoveGradually frees with one system call.
const removeStepBytes = 4 << 20

// RemoveGradually deletes a file that has no other link. On the host's file system it frees the blocks in
// small steps: the syncs of other files wait while the disk discards blocks, which takes tens of milliseconds
// for a large file. The name is removed first, so a crash leaves no truncated file.
func RemoveGradually(fs vfs.FS, name string) error {
	if fs != FS {
		return fs.Remove(name)
	}
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return fs.Remove(name)
	}
	defer f.Close() // frees what is left, also if a step fails
	info, statErr := f.Stat()
	if err := fs.Remove(name); err != nil || statErr != nil {
		return err
	}
	for size := info.Size() - removeStepBytes; size > 0; size -= removeStepBytes {
		if f.Truncate(size) != nil {
			break
		}
	}
	return nil
}
