package children

import (
	"context"
	"math"
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestOnlyAnAutomaticDumpIsEstimated(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	free := int64(measureDisk(dir).AvailBytes)
	require.Equal(t, guardClients(dir, free).checkEstimate(1, free), ErrNoRoom)
	require.NoError(t, guardLastBytes(dir).check())
}

func TestGuardEndsARunningDump(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	job := dumpJob{guard: dumpGuard{dir: t.TempDir(), diskBytes: math.MaxInt64}, giveWay: func() {}}
	NewDumper(Env{}).watchJob(ctx, job, cancel)
	require.Equal(t, context.Cause(ctx), ErrNoRoom)
}

func TestAutomaticDumpLeavesRoomForTheCode(t *testing.T) {
	for limit, reserve := range map[int64]int64{0: 0, 32: 2, 64: 4, 96: 8, 128: 16, 256: 16, 4096: 16} { // in MiB
		require.Equal(t, countMemoryReserve(limit<<20)>>20, reserve)
	}
}
