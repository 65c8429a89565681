package journal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/require"
)

// writeHints returns a closed journal with 20 hints in a table, and 20 in a WAL of two blocks.
func writeHints(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, withOffline(dir, false, func(j *Journal) error {
		_, err := makeIdentity(j.db, dir, placement.Geometry{})
		for i := 0; i < 40 && err == nil; i++ {
			value := fmt.Appendf(nil, "value %d.%2000d", i, i)
			head := kv.Head{Version: kv.Version{Seq: 1}, Kind: kv.Live, Checksum: kv.Checksum(kv.Live, 0, value)}
			key := append([]byte{corePrefix}, rows.RecordKey(0, []byte{byte(i)})...)
			b := j.db.NewBatch()
			_ = b.Set(key, value, nil)
			key[1] = rows.EntryRows
			_ = b.Set(key, append(head.Append(nil), 1, 0, 1), nil)
			_ = b.Set(fmt.Appendf([]byte{corePrefix}, "%s%012d", rows.DeliveryPrefix, i), fmt.Appendf(nil, "job %d.", i), nil)
			err = b.Commit(pebble.Sync)
			if i == 19 && err == nil {
				err = j.db.Flush()
			}
		}
		return err
	}))
	return dir
}

// copyAndDamage returns a copy of a journal, in which the last file that matches a pattern is changed.
func copyAndDamage(t *testing.T, from, pattern string, damage func([]byte) []byte) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(from)))
	paths, _ := filepath.Glob(filepath.Join(dir, pattern))
	path := paths[len(paths)-1]
	require.NoError(t, os.WriteFile(path, damage(require.ReadFile(t, path)), 0o600))
	return dir
}

func concatenateRows(dir string) (all []byte, err error) {
	_, err = Inspect(dir, func(key, value []byte) error {
		all = append(append(all, key...), value...)
		return nil
	})
	return all, err
}

func salvageRows(t *testing.T, dir string, wantWhole bool) []byte {
	to := filepath.Join(dir, "new")
	whole, err := Salvage(dir, to, placement.Geometry{})
	require.NoError(t, err)
	require.Equal(t, whole, wantWhole)
	all, err := concatenateRows(to)
	require.NoError(t, err)
	return all
}

func TestFlippedBitIsCorrected(t *testing.T) {
	original := writeHints(t)
	want, err := concatenateRows(original)
	require.NoError(t, err)
	for _, pattern := range []string{"*.log", "*.sst", "MANIFEST-*", "OPTIONS-*"} {
		for trial := range require.Seeds(t, 8) {
			t.Run(fmt.Sprint(pattern, trial), func(t *testing.T) {
				random := rand.New(rand.NewPCG(1, uint64(trial)))
				dir := copyAndDamage(t, original, pattern, func(b []byte) []byte {
					// Headers, indexes and footers are rare, so they get their own trials.
					part := [][]byte{b, b[:20], b[len(b)-70:], b[max(0, len(b)-2100):]}[trial%4]
					part[random.IntN(len(part))] ^= 1 << random.IntN(8)
					return b
				})
				got, err := concatenateRows(dir)
				if err != nil {
					require.ErrorIs(t, err, ErrDamaged)
					got = salvageRows(t, dir, true)
				}
				require.Equal(t, bytes.Equal(got, want), true)
			})
		}
	}
}

func TestSalvageKeepsCommitsAfterTheDamage(t *testing.T) {
	dir := copyAndDamage(t, writeHints(t), "*.log", func(b []byte) []byte {
		return bytes.Replace(b, []byte("value 29."), []byte("destroyed"), 1)
	})
	all := salvageRows(t, dir, false)
	for i := range 40 {
		require.Equal(t, bytes.Contains(all, fmt.Appendf(nil, "value %d.", i)), i > 29)
		require.Equal(t, bytes.Contains(all, fmt.Appendf(nil, "job %d.", i)), i > 29)
	}
}

// writeGroupRows returns a closed journal with 20 group rows in a WAL. Each has two hints, and one has ended.
func writeGroupRows(t *testing.T) string {
	dir := t.TempDir()
	core := rows.Journal{Base: &step.Base{}}
	require.NoError(t, withOffline(dir, false, func(j *Journal) error {
		_, err := makeIdentity(j.db, dir, placement.Geometry{})
		for i := 0; i < 20 && err == nil; i++ {
			core.Effects = &step.Effects{}
			add := func(name string) rows.Member {
				value := fmt.Appendf(nil, "%s %d.%2000d", name, i, i)
				head := kv.Head{Version: kv.Version{Seq: 1}, Kind: kv.Live, Checksum: kv.Checksum(kv.Live, 0, value)}
				return core.AddMember(0, fmt.Append(nil, name, i), append(head.Append(nil), 1, 0, 1), value)
			}
			core.EndMember(add("ended"), 0)
			add("value")
			core.EndStep()
			large := &largeStep{core.Effects.Journal, core.Effects.JournalBytes}
			batch, failure := large.toBatch(j.db)
			err = errors.Join(failure, batch.Commit(pebble.Sync))
		}
		return err
	}))
	return dir
}

func TestSalvageKeepsGroupRowsAfterTheDamage(t *testing.T) {
	dir := copyAndDamage(t, writeGroupRows(t), "*.log", func(b []byte) []byte {
		return bytes.Replace(b, []byte("value 2."), []byte("damaged."), 1)
	})
	all := salvageRows(t, dir, false)
	require.Equal(t, bytes.Contains(all, []byte("ended")), false)
	for i := range 20 {
		require.Equal(t, bytes.Contains(all, fmt.Appendf(nil, "value %d.", i)), i > 2)
	}
}

func TestOfflineToolsSeeTheHintsOfGroupRows(t *testing.T) {
	dir := writeGroupRows(t)
	countKinds := func() map[byte]int {
		kinds := map[byte]int{}
		_, err := Inspect(dir, func(key, _ []byte) error { kinds[key[0]]++; return nil })
		require.NoError(t, err)
		return kinds
	}
	require.Equal(t, fmt.Sprint(countKinds()), fmt.Sprint(map[byte]int{rows.EntryRows: 20, rows.ValueRows: 20}))
	require.NoError(t, DropHints(dir))
	require.Equal(t, len(countKinds()), 0)
}

// TestSalvageKeepsALargeCommit has a batch that Pebble does not copy to a memtable.
func TestSalvageKeepsALargeCommit(t *testing.T) {
	dir, job := t.TempDir(), bytes.Repeat([]byte("job."), minMemTable/4)
	j, err := Open(dir, Options{GrowBallast: true})
	require.NoError(t, err)
	require.NoError(t, j.db.Set(fmt.Appendf([]byte{corePrefix}, "%s%012d", rows.DeliveryPrefix, 1), job, pebble.Sync))
	require.NoError(t, j.Close())
	manifests, _ := filepath.Glob(filepath.Join(dir, "MANIFEST-*"))
	require.NoError(t, os.Remove(manifests[0]))
	require.Equal(t, bytes.Contains(salvageRows(t, dir, false), job), true)
}

func TestDamageInANewJournalIsNoTornWrite(t *testing.T) {
	dir := t.TempDir()
	j, err := Open(dir, Options{GrowBallast: true})
	require.NoError(t, err)
	for i := range 20 {
		require.NoError(t, j.db.Set([]byte{corePrefix, byte(i)}, fmt.Appendf(nil, "value %d.", i), pebble.Sync))
	}
	defer j.Close() // the copy lacks the WAL's trailer, as after a kill
	damaged := copyAndDamage(t, dir, "*.log", func(b []byte) []byte {
		return bytes.Replace(b, []byte("value 10."), []byte("destroyed"), 1)
	})
	require.ErrorIs(t, CheckLogs(damaged), ErrDamaged)
}

func TestTornWriteIsNoDamage(t *testing.T) {
	original := writeHints(t)
	for _, pattern := range []string{"*.log", "MANIFEST-*"} {
		shortened := copyAndDamage(t, original, pattern, func(b []byte) []byte { return b[:len(b)-30] })
		require.NoError(t, CheckLogs(shortened))
		extended := copyAndDamage(t, original, pattern, func(b []byte) []byte { return append(b[:len(b)-30], make([]byte, 1024)...) })
		require.NoError(t, CheckLogs(extended))
	}
	wals, _ := filepath.Glob(filepath.Join(original, "*.log"))
	for _, path := range wals { // Open deletes the flushed ones before it creates the next
		require.NoError(t, os.Remove(path))
	}
	require.NoError(t, CheckLogs(original))
}

// A crash during an opening duplicates one kind of file, and must not pass for a copy over another journal.
func TestOnlyACopyOverAnotherJournalHasTwoRuns(t *testing.T) {
	const marker, options = "marker.manifest.000009.MANIFEST-000099", "OPTIONS-000099"
	for _, added := range [][]string{nil, {marker}, {options}, {marker, options}} {
		dir := t.TempDir()
		require.NoError(t, withOffline(dir, false, func(*Journal) error { return nil }))
		for _, name := range added {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		}
		require.Equal(t, HasTwoRuns(dir), len(added) == 2)
	}
}
