package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/router/journal/blocksum"
	"github.com/distributedstorage/ds/internal/router/journal/pebblefile"
	"github.com/distributedstorage/ds/internal/sys/diskformat"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// This file reads and edits the journal of a router that is not running. The caller holds the volume's lock.

// ErrDamaged means that a journal's files are corrupt or incomplete.
var ErrDamaged = errors.New("its files are damaged")

// CheckLogs detects the damage that Open would take for a torn write, and so make permanent.
func CheckLogs(dir string) error { return wrapDamage(dir, pebblefile.CheckLogs(dir)) }

// MeasureLongestLog returns the bytes of the longest WAL, or 0 if none can be listed.
func MeasureLongestLog(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && strings.HasSuffix(e.Name(), logSuffix) {
			bytes = max(bytes, info.Size())
		}
	}
	return bytes
}

// HasTwoRuns reports whether a directory has the files of two openings of a journal, as after a copy over another.
func HasTwoRuns(dir string) bool { return pebblefile.HasTwoRuns(dir) }

func wrapDamage(dir string, err error) error {
	if err == nil || errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("journal %s: %w (%w)", dir, ErrDamaged, err)
}

// withOffline calls use with a journal that has no ballast and no committer.
func withOffline(dir string, readOnly bool, use func(*Journal) error) error {
	j := newJournal(&volume{dir: dir, fs: blocksum.FS(hostfs.FS), memTable: minMemTable})
	defer j.cancel()
	options := j.options()
	options.ReadOnly = readOnly
	options.EventListener.DataCorruption = func(pebble.DataCorruptionInfo) {} // the read returns the error
	return j.runUntilFailure(func() (err error) {
		j.db, err = pebble.Open(dir, options)
		if err != nil {
			return err
		}
		err = use(j)
		return errors.Join(err, j.db.Close())
	})
}

// Inspect verifies a journal without changing it, and passes the core's rows to row, as rows.Ungroup does.
func Inspect(dir string, row func(key, value []byte) error) (id Identity, err error) {
	err = diskformat.Router.Check(hostfs.FS, dir)
	if errors.Is(err, diskformat.ErrDamaged) {
		return id, wrapDamage(dir, err)
	}
	if err != nil {
		return id, fmt.Errorf("journal %s: %w", dir, err)
	}
	if err := CheckLogs(dir); err != nil {
		return id, err
	}
	err = withOffline(dir, true, func(j *Journal) error {
		if err := j.db.CheckLevels(nil); err != nil { // it also reads the blocks of deleted rows
			return err
		}
		value, closer, err := j.db.Get(identityKey)
		if err != nil {
			return err
		}
		defer closer.Close()
		id, err = decodeIdentity(value)
		if err != nil {
			return err
		}
		return j.Load(rows.Ungroup(row))
	})
	return id, wrapDamage(dir, err)
}

// DropHints deletes all hints and their values.
func DropHints(dir string) error {
	return withOffline(dir, false, func(j *Journal) error {
		b := j.db.NewBatch()
		for _, kind := range []byte{rows.EntryRows, rows.ValueRows} {
			_ = b.DeleteRange([]byte{corePrefix, kind}, append([]byte{corePrefix, kind}, rows.FirstOf(kv.Partitions)...), nil)
		}
		_ = b.DeleteRange(groupsFrom, groupsTo, nil)
		return b.Commit(pebble.Sync)
	})
}

// EditSettings lets edit change the stored users and settings.
func EditSettings(dir string, edit func(settings map[string]string)) error {
	return withOffline(dir, false, func(j *Journal) error {
		settings, err := j.Settings()
		if err != nil {
			return err
		}
		edit(settings)
		b := j.db.NewBatch()
		_ = b.DeleteRange(settingsFrom, settingsTo, nil)
		for name, value := range settings {
			_ = b.Set(append(settingsFrom[:2:2], name...), []byte(value), nil)
		}
		return b.Commit(pebble.Sync)
	})
}

// CopySettingsAndCode copies the users, settings, function libraries and scripts to another journal.
func CopySettingsAndCode(from, to string) error { return copyOwnRows(from, to, isSettingOrCode) }

// CopySettings copies the users and settings to another journal.
func CopySettings(from, to string) error { return copyOwnRows(from, to, isSetting) }

func copyOwnRows(from, to string, selects func(key []byte) bool) error {
	found := map[string][]byte{}
	err := withOffline(from, true, func(j *Journal) error {
		it, err := j.db.NewIter(&pebble.IterOptions{UpperBound: []byte{corePrefix}})
		if err != nil {
			return err
		}
		for ok := it.First(); ok; ok = it.Next() {
			if selects(it.Key()) {
				found[string(it.Key())] = bytes.Clone(it.Value())
			}
		}
		return it.Close()
	})
	if err != nil {
		return err
	}
	return withOffline(to, false, func(j *Journal) error {
		b := j.db.NewBatch()
		_ = b.DeleteRange(settingsFrom, settingsTo, nil)
		for key, value := range found {
			_ = b.Set([]byte(key), value, nil)
		}
		return b.Commit(pebble.Sync)
	})
}

func isSettingOrCode(key []byte) bool { return isSetting(key) || bytes.HasPrefix(key, codeFrom) }

func isSetting(key []byte) bool {
	return bytes.HasPrefix(key, settingsFrom) || bytes.Equal(key, settingsInEffectKey)
}
