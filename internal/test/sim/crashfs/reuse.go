package crashfs

import "github.com/cockroachdb/pebble/v2/vfs"

// TwoStepReuse implements ReuseForWrite as a rename and an open. MemFS's own method takes its clone lock
// twice, and deadlocks if a clone starts in between.
type TwoStepReuse struct{ *vfs.MemFS }

// ReuseForWrite implements vfs.FS.
func (t TwoStepReuse) ReuseForWrite(old, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := t.Rename(old, to); err != nil {
		return nil, err
	}
	return t.OpenReadWrite(to, category)
}
