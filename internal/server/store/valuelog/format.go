package valuelog

import (
	"slices"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/sys/diskformat"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// collectionsFormat is the format of a volume that has held a collection. The volume keeps it when the
// collections are deleted, because they remain in the log.
var collectionsFormat = diskformat.Server.Formats[2]

// HasCollections reports whether the volume has ever held a collection or a page.
func (s *Store) HasCollections() bool { return s.meta.collections }

// upgradeMarker durably raises the volume's format, freeing disk space for that if necessary.
func (s *Store) upgradeMarker(f diskformat.Format) error {
	err := diskformat.Server.UpgradeMarker(s.fs, s.dir, f)
	if hostfs.IsFull(err) && s.log.pool.deleteSpare() {
		err = diskformat.Server.UpgradeMarker(s.fs, s.dir, f)
	}
	return err
}

// markForBatch raises the volume's format before its first collection, and reports whether the batch may be
// written. An error other than a full disk fails the store.
func (s *Store) markForBatch(batch []replica.Write) bool {
	if s.meta.collections || !slices.ContainsFunc(batch, func(w replica.Write) bool { return w.Head.OfCollection(w.DB) }) {
		return true
	}
	err := s.upgradeMarker(collectionsFormat)
	if err != nil && !hostfs.IsFull(err) {
		_ = s.fail(err) // the caller checks s.err
	}
	s.meta.collections = err == nil
	return s.meta.collections
}
