//go:build !race

package valuelog_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// syncHookFS calls afterSync once a segment's data is on the disk, before the sync returns.
type syncHookFS struct {
	vfs.FS
	afterSync func()
}

type syncHookFile struct {
	vfs.File
	fs *syncHookFS
}

func (h *syncHookFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := h.FS.OpenReadWrite(name, c, o...)
	return syncHookFile{f, h}, err
}

func (f syncHookFile) SyncData() error {
	err := f.File.SyncData()
	if hook := f.fs.afterSync; hook != nil {
		f.fs.afterSync = nil
		hook()
	}
	return err
}

// A sync does not cover a batch that is applied while it runs, neither in its result nor in the headers of
// later frames. The next sync does.
func TestWritesDuringSync(t *testing.T) {
	c, recorded := newCrashRecorder(1)
	c.arm(false)
	fs := &syncHookFS{FS: recorded}
	s := open(t, fs)
	defer s.Close()
	history := map[replica.LSN]storetest.State{}
	write := func() {
		n := uint64(len(history) + 1)
		lsn := apply(t, s, live(fmt.Sprint(n), noise(1100, byte(n)), n)) // it spans three sectors
		history[lsn] = storetest.Check(t, s)
	}
	for _, writesAfter := range []int{0, 2} {
		write()
		fs.afterSync = write
		synced, err := s.Sync()
		require.NoError(t, err)
		require.Equal(t, synced, s.LSN()-1)
		for range writesAfter {
			write()
		}
		for range 10 {
			checkCut(t, &cut{"after the sync", crashfs.Scatter(c.mem, "volume", 1+c.rng.IntN(3), c.rng), synced}, true, history, ampleSpace)
		}
		require.Success(t)(s.Sync())
		checkCut(t, &cut{"after the next sync", crashfs.Synced(c.mem), s.LSN()}, true, history, ampleSpace)
	}
}

// Long keys give a checkpoint several chunks, between which the store applies writes and starts new segments.
// Recovery must replay those writes, so compaction must also spare their segments.
func TestWritesDuringCheckpoint(t *testing.T) {
	const longKeys, keyBytes = 200, 8 << 10
	checkpoints := require.Seeds(t, 5)
	mem, rng := vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 1))
	var chunks, overlapped int // overlapped counts the checkpoints during which the log was rotated
	var active, activeAtFirstHeads string
	s := open(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch {
		case op.Kind == errorfs.OpFileWriteAt && op.Path == "volume/heads.new":
			chunks++
			if chunks == 2 { // the first has only metadata
				activeAtFirstHeads = active
			}
		case op.Kind == errorfs.OpRename && op.Path == "volume/heads.new":
			if chunks > 2 && active != activeAtFirstHeads {
				overlapped++
			}
			chunks = 0
		}
		return nil
	})))
	defer s.Close()
	for n := range longKeys {
		apply(t, s, live(fmt.Sprint(n, strings.Repeat("k", keyBytes)), nil, 1))
	}
	overlapped = 0
	for i := uint64(2); overlapped < checkpoints; i++ {
		if i > 400*uint64(max(checkpoints, 5)) {
			t.Fatalf("the log was rotated during %d checkpoints: too few to prove anything", overlapped)
		}
		before := overlapped
		var batch []replica.Write
		for _, n := range rng.Perm(200)[:8] { // in partitions before and after the checkpoint's cursor
			batch = append(batch, live(fmt.Sprint(n), noise(1+rng.IntN(3000), byte(i)), i))
		}
		apply(t, s, batch...)
		active, _ = s.Locate(0, batch[0].Key)
		if rng.IntN(10) == 0 {
			require.Success(t)(s.Remove(0, batch[0].Key))
		}
		if overlapped > before || i%10 == 0 {
			synced, err := s.Sync()
			require.NoError(t, err)
			history := map[replica.LSN]storetest.State{synced: storetest.Check(t, s)}
			checkCut(t, &cut{fmt.Sprint("after write ", i), crashfs.Synced(mem), synced}, true, history, ampleSpace)
		}
	}
}
