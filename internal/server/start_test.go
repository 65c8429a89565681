package server

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A volume opens on a full disk, and the server refuses writes until there is free space. The log messages
// about it are rate limited.
func TestStartsOnAFullDisk(t *testing.T) {
	const maxLines = 6 // per cause and minute
	var full atomic.Bool
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpFilePreallocate {
			return syscall.ENOSPC
		}
		return nil
	}))
	r := newRouter(t)
	cfg := Config{Server: config.Server{Router: r.listen.Addr().String(), Number: 1, Data: "volume"}, FS: disk}
	first := New(cfg)
	require.NoError(t, first.Start(context.Background()))
	first.TurnOff()

	full.Store(true)
	logs, seen := observer.New(zap.InfoLevel)
	cfg.Log = zap.New(logs)
	second := New(cfg)
	require.NoError(t, second.Start(context.Background()))
	require.Eventually(t, "low capacity", func() bool {
		second.storeMu.Lock()
		defer second.storeMu.Unlock()
		return second.store.Capacity().Accepts == wire.CapacityFull
	})
	second.TurnOff()
	if n := seen.Filter(func(e observer.LoggedEntry) bool { return strings.Contains(e.Message, "no space left") }).Len(); n == 0 || n > maxLines {
		t.Errorf("%d log lines report the full disk, of %d in total", n, seen.Len())
	}
}
