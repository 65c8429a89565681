package journal

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	routers "github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/sys/diskformat"
	"github.com/distributedstorage/ds/internal/test/require"
)

func wantFormat(t *testing.T, fs vfs.FS, f diskformat.Format) {
	t.Helper()
	if has, err := diskformat.Router.HasMarker(fs, "j", f); !has {
		t.Errorf("the volume does not have format %d: %v", f.Number, err)
	}
}

func TestLevelRaisesFormat(t *testing.T) {
	fs := vfs.NewMem()
	for level := kv.LevelCollections; level <= kv.NewestLevel; level++ {
		j := openMem(t, fs)
		_, until := watch(j)
		var s script
		s.set(1, string(rows.LevelKey(level)), "")
		s.RaisedLevel = level
		s.send(j)
		until(1)
		wantFormat(t, fs, levelFormat(level))
		s.set(2, string(rows.LayoutKey), "")
		s.LayoutChanged = true
		s.send(j)
		until(2)
		wantFormat(t, fs, levelFormat(level))
		closeNow(t, j)
		closeNow(t, openMem(t, fs))
		wantFormat(t, fs, levelFormat(level))
	}
}

func TestFollowerRaisesFormatWithLevel(t *testing.T) {
	fs := vfs.NewMem()
	j := openMem(t, fs)
	defer closeNow(t, j)
	apply := func(key, value []byte) {
		batch := j.db.NewBatch()
		defer batch.Close()
		_ = batch.Set(append([]byte{corePrefix}, key...), value, nil)
		require.NoError(t, j.Write(&routers.Write{Applied: []routers.Applied{{Step: routers.SplitStep(batch.Repr(), 3).Collect()}}}))
	}
	apply([]byte("value"), rows.LevelKey(kv.NewestLevel))
	wantFormat(t, fs, groupFormat)
	for level := kv.LevelCollections; level <= kv.NewestLevel; level++ {
		apply(rows.LevelKey(level), nil)
		wantFormat(t, fs, levelFormat(level))
	}
}

// A member that has lost its volume learns the level from a snapshot.
func TestSnapshotRaisesFormatWithLevel(t *testing.T) {
	fs := vfs.NewMem()
	from, to := newHintRun(t, vfs.NewMem()), newHintRun(t, fs)
	from.setRow(string(rows.LevelKey(kv.NewestLevel)), "")
	from.commitBatch(0)
	installSnapshot(t, from, to)
	require.Equal(t, to.j.Level(), kv.NewestLevel)
	wantFormat(t, fs, levelFormat(kv.NewestLevel))
}
