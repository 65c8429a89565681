package journal

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	routers "github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/sys/diskformat"
)

// This file maintains the format file, which tells earlier releases to refuse the volume.

// levelFormat returns the format of a volume that has the level's rows.LevelKey. Only the format file names it;
// the identity still tells a single router's volume from a group member's.
func levelFormat(level kv.FormatLevel) diskformat.Format {
	return diskformat.Router.Numbered(level.Traits().RouterFormat)
}

// Level returns the store's format level, as far as this volume knows.
func (j *Journal) Level() kv.FormatLevel { return kv.FormatLevel(j.level.Load()) }

// markFormat records in the volume's format file which releases can read its rows.
func (j *Journal) markFormat() error {
	level, err := j.readLevel()
	rebalanced, failed := j.hasCoreRow(rows.LayoutKey)
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	switch {
	case level > kv.LevelStrings:
		j.level.Store(uint32(level))
		return diskformat.Router.WriteMarker(j.fs, j.dir, levelFormat(level))
	case rebalanced:
		return j.markGroupFormat()
	}
	return diskformat.Router.WriteMarker(j.fs, j.dir, j.Identity().Format)
}

// ReadLevel returns the format level of a journal that is not open.
func ReadLevel(dir string) (level kv.FormatLevel, err error) {
	err = withOffline(dir, true, func(j *Journal) (err error) {
		level, err = j.readLevel()
		return err
	})
	return level, wrapDamage(dir, err)
}

// readLevel returns the highest level that has a row.
func (j *Journal) readLevel() (kv.FormatLevel, error) {
	for level := kv.NewestLevel; level > kv.LevelStrings; level-- {
		found, err := j.hasCoreRow(rows.LevelKey(level))
		if found || err != nil {
			return level, err
		}
	}
	return kv.LevelStrings, nil
}

func (j *Journal) hasCoreRow(key []byte) (bool, error) {
	_, closer, err := j.db.Get(append([]byte{corePrefix}, key...))
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		return false, nil
	case err != nil:
		return false, err
	}
	return true, closer.Close()
}

// markGroupFormat raises the format file to groupFormat.
func (j *Journal) markGroupFormat() error {
	if j.Level() > kv.LevelStrings {
		return nil
	}
	return diskformat.Router.WriteMarker(j.fs, j.dir, groupFormat)
}

// markBeforeCommit raises the format file of a single router before the group's rows are written.
func (j *Journal) markBeforeCommit(t *group) error {
	switch {
	case t.raisedLevel > j.Level() && j.propose == nil:
		j.level.Store(uint32(t.raisedLevel))
		return diskformat.Router.UpgradeMarker(j.fs, j.dir, levelFormat(t.raisedLevel))
	case t.layoutChanged && j.identity.Format == singleFormat:
		return j.markGroupFormat()
	}
	return nil
}

// applyAndMarkLocked applies a step on a group member, and raises the format file if the step has a
// rows.LevelKey. After a crash in between, an earlier release still refuses to lead, because it does
// not know that row.
func (j *Journal) applyAndMarkLocked(a *routers.Applied, step []byte) error {
	raises := j.Level() < kv.NewestLevel && bytes.Contains(step, []byte(rows.LevelPrefix)) // or a client's value does
	if err := j.storeStepLocked(a, step); err != nil || !raises {
		return err
	}
	return j.markFormat()
}
