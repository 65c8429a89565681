package journal

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/router/journal/pebblefile"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// Salvage writes what is readable of the journal in from to the new directory to. It reports whether that is
// the whole journal, which it is after flipped bits.
//
// Otherwise the result is a new journal with the given geometry, which must adopt the servers. It has the
// latest readable users, settings and code, and the transactions and unconfirmed jobs from after the damage.
func Salvage(from, to string, geometry placement.Geometry) (whole bool, _ error) {
	corrected := to + ".corrected"
	defer os.RemoveAll(corrected)
	if err := copyCorrected(from, corrected); err != nil {
		return false, err
	}
	_, err := Inspect(corrected, func(_, _ []byte) error { return nil })
	if err == nil {
		return true, os.Rename(corrected, to)
	}
	return false, withOffline(to, false, func(j *Journal) error { return j.scavenge(corrected, geometry) })
}

// copyCorrected durably copies the files that Open can't create again, and corrects flipped bits in the copy.
func copyCorrected(from, to string) error {
	names, err := hostfs.FS.List(from)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		hasRows := strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".log")
		return !hasRows && !strings.HasPrefix(name, "MANIFEST-") && !strings.HasPrefix(name, "marker.")
	})
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	for _, name := range names {
		if err := vfs.Copy(hostfs.FS, filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	if err := pebblefile.Correct(to); err != nil {
		return err
	}
	return hostfs.SyncDir(hostfs.FS, to)
}

// IsBallast reports whether a file of a journal only reserves space.
func IsBallast(name string) bool { return strings.HasPrefix(name, "ballast") }

// DeleteBallast frees the reserved space of a journal that is set aside.
func DeleteBallast(dir string) {
	names, _ := hostfs.FS.List(dir)
	for _, name := range names {
		if IsBallast(name) {
			_ = os.Remove(filepath.Join(dir, name)) // it only takes space
		}
	}
}

// scavenge fills an empty journal from the files in dir. A hint from before a gap is dropped: the gap may
// have cleared it, and it would then revive a deleted key.
func (j *Journal) scavenge(dir string, geometry placement.Geometry) error {
	first, end := []byte{ownPrefix}, []byte{endPrefix}
	latest := latestRows{points: map[string]pebblefile.Operation{}}
	err := pebblefile.Scavenge(dir, latest.observe, func(batch []byte, afterGap bool) error {
		if afterGap {
			if err := j.db.DeleteRange(first, end, pebble.NoSync); err != nil {
				return err
			}
		}
		// Pebble keeps the bytes of a large batch, and panics if it already has a sequence number.
		batch = bytes.Clone(batch)
		batchrepr.SetSeqNum(batch, 0)
		b := j.db.NewBatch()
		if err := b.SetRepr(batch); err != nil {
			return err
		}
		return b.Commit(pebble.NoSync)
	})
	if err == nil {
		err = j.separateGroups()
	}
	if err != nil {
		return err
	}
	b := j.db.NewBatch()
	_ = b.DeleteRange(first, end, nil)
	id := Identity{Format: singleFormat, Cluster: newID(), Journal: newID(), Router: firstRouter, Geometry: geometry}
	_ = b.Set(identityKey, id.append(nil), nil)
	latest.write(b)
	err = j.Load(func(key, value []byte) error {
		if bytes.HasPrefix(key, rows.DeliveryPrefix) {
			return b.Set(append([]byte{corePrefix}, key...), value, nil)
		}
		row := rows.ReadRow(key, nil)
		if row.Kind != rows.RowHint && row.Kind != rows.RowRecord || row.Partition >= kv.Partitions {
			return nil
		}
		hint := rows.Stored(j.readCoreRow).Hint(row.DB, row.Key)
		if hint.Acked != 0 || !hint.Whole().Exists() {
			return nil
		}
		return b.Set(append([]byte{corePrefix}, key...), value, nil)
	})
	if err != nil {
		return errors.Join(err, b.Close())
	}
	return b.Commit(pebble.Sync)
}

// separateGroups gives the hints in group rows their own rows.
func (j *Journal) separateGroups() error {
	separate := rows.Ungroup(func(key, value []byte) error {
		return j.db.Set(append([]byte{corePrefix}, key...), value, pebble.NoSync)
	})
	return j.Load(func(key, value []byte) error {
		if key[0] != rows.GroupRows {
			return nil
		}
		return separate(key, value)
	})
}

// latestRows finds the latest settings and code among operations that come in any order.
type latestRows struct {
	points map[string]pebblefile.Operation
	ranges []pebblefile.Operation
}

func (l *latestRows) observe(op pebblefile.Operation) {
	if !isSettingOrCode(op.Key) {
		return
	}
	op.Key, op.Value = bytes.Clone(op.Key), bytes.Clone(op.Value)
	if op.Kind == pebble.InternalKeyKindRangeDelete {
		l.ranges = append(l.ranges, op)
	} else if op.Sequence >= l.points[string(op.Key)].Sequence {
		l.points[string(op.Key)] = op
	}
}

func (l *latestRows) write(b *pebble.Batch) {
	for key, op := range l.points {
		isSet := op.Kind == pebble.InternalKeyKindSet || op.Kind == pebble.InternalKeyKindSetWithDelete
		deleted := slices.ContainsFunc(l.ranges, func(r pebblefile.Operation) bool {
			return r.Sequence > op.Sequence && string(r.Key) <= key && key < string(r.Value)
		})
		if isSet && !deleted {
			_ = b.Set(op.Key, op.Value, nil)
		}
	}
}
