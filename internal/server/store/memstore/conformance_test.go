package memstore_test

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

type volume struct {
	*memstore.Volume
	open *memstore.Store
}

func (v *volume) Open(t testing.TB) replica.Store {
	t.Helper()
	s, err := v.Volume.Open()
	require.NoError(t, err)
	v.open = s
	return s
}

func (v *volume) Crash(t testing.TB, unsynced bool) storetest.CrashVolume {
	t.Helper()
	if !unsynced {
		return &volume{Volume: v.Snapshot()}
	}
	branch := v.open.Clone()
	require.Success(t)(branch.Sync())
	return &volume{Volume: branch.Volume().Snapshot()}
}

func fresh(testing.TB) storetest.Volume { return &volume{Volume: memstore.NewVolume(kv.ID{7})} }

func TestConformance(t *testing.T) { storetest.Run(t, fresh) }

func TestCrashes(t *testing.T) {
	storetest.RunCrashes(t, func(t testing.TB) storetest.CrashVolume { return fresh(t).(storetest.CrashVolume) })
}
