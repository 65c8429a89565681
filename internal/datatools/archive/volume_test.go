package archive

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

//test:large
func TestLateMount(t *testing.T) {
	t.Parallel()
	s, dir, spare := newSite(t), t.TempDir(), t.TempDir()
	toggleMount := func() {
		aside := filepath.Join(t.TempDir(), "aside")
		require.NoError(t, os.Rename(dir, aside))
		require.NoError(t, os.Rename(spare, dir))
		spare = aside
	}
	s.cfg.Store = objectstore.NewDirectory(dir)
	require.NoError(t, s.start().await("base is complete").stop())

	toggleMount()
	p := s.start()
	s.awaitReport("the cause", func(r health.Archive) bool { return strings.Contains(r.Error, "mount its volume") })
	s.do("SET", "a", 1)
	toggleMount()
	p.await("restore points resume")
	require.Equal(t, listKeys(t, latest(t, s.cfg.Store)), "0:a")
	require.Equal(t, latest(t, s.cfg.Store).Base(), 2)
	require.NoError(t, p.stop())

	toggleMount()
	_, err := Open(t.Context(), s.cfg.Store)
	require.ErrorIs(t, err, ErrNoArchive)
	p = s.start().await("mount its volume")
	require.NoError(t, Stop(t.Context(), s.cfg.Router, longLimit))
	require.NoError(t, p.wait())

	// The router has forgotten the archive, so a new one begins under the mount point.
	p = s.start().await("base is complete")
	s.do("SET", "b", 1)
	toggleMount()
	require.NoError(t, p.await("is opened again").await("restore points resume").stop())
	require.Equal(t, listKeys(t, latest(t, s.cfg.Store)), "0:a 0:b")
}

//test:large
func TestFullDiskPausesTheArchive(t *testing.T) {
	t.Parallel()
	checkPause(t, func(room int64) *health.ArchiveDisk { return &health.ArchiveDisk{Room: room} })
}

//test:large
func TestLackOfInodesPausesTheArchive(t *testing.T) {
	t.Parallel()
	checkPause(t, func(room int64) *health.ArchiveDisk {
		return &health.ArchiveDisk{Room: 1 << 40, Files: &health.FileRoom{Room: room}}
	})
}

func checkPause(t *testing.T, describeDisk func(room int64) *health.ArchiveDisk) {
	s := newSite(t)
	var room atomic.Int64
	room.Store(1 << 30)
	s.cfg.Store = objectstore.NewDirectory(t.TempDir())
	s.cfg.measureDisk = func(string) *health.ArchiveDisk { return describeDisk(room.Load()) }
	p := s.start().await("base is complete")
	room.Store(0)
	s.awaitReport("the pause", func(r health.Archive) bool { return r.IsDiskLow() && r.Bytes > 0 })
	s.do("SET", "a", 1)
	require.Equal(t, IsBehind(t.Context(), s.cfg.Router, longLimit, 3*reportInterval, s.cfg.Store.String()), true)
	require.Equal(t, listKeys(t, latest(t, s.cfg.Store)), "")
	room.Store(1 << 30)
	s.awaitReport("its end", func(r health.Archive) bool { return !r.IsDiskLow() && r.Error == "" })
	require.NoError(t, p.stop())
	require.Equal(t, listKeys(t, latest(t, s.cfg.Store)), "0:a")
}
