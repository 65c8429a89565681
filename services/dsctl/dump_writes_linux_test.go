package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"go.uber.org/zap/zaptest"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/standalone"
	"github.com/distributedstorage/ds/internal/standalone/volume"
	"github.com/distributedstorage/ds/internal/test/require"
)

// runOneContainerStore runs a store that keeps Redis' files in dir, and stops it cleanly after use.
func runOneContainerStore(t *testing.T, dir string, use func(*redis.Client), moreFlags ...string) {
	require.SkipInQuickRun(t, "starts dsctl for its dumps")
	flags := slices.Concat([]string{
		"--data", dir, "--backup-dir", dir, "--clients=127.0.0.1:0", "--servers=127.0.0.1:0", "--ops=",
		"--databases=1", "--final-dump-seconds=600",
	}, smallStore, moreFlags)
	settings, _, err := config.StandaloneProgram{KeepsRedisFiles: true}.Parse(flags, io.Discard)
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	address, ended := make(chan string), make(chan error, 1)
	go func() {
		defer close(address)
		ended <- standalone.Run(ctx, settings, zaptest.NewLogger(t), func(ctx context.Context, s *standalone.Store) error {
			s.AwaitInSync(ctx)
			address <- s.ClientsAddr()
			return nil
		})
	}()
	defer func() {
		stop()
		require.NoError(t, <-ended)
	}()
	addr, started := <-address
	if !started {
		t.Fatal("the store has not started")
	}
	db := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: time.Minute})
	defer db.Close()
	use(db)
}

// holdDump calls start, and returns once the dump that it causes is written, but not yet recorded.
func holdDump(t *testing.T, dir string, start func()) (release io.Closer) {
	path := filepath.Join(dir, holdPipe)
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	start()
	require.Eventually(t, "the end of the dump's process", func() bool {
		pipe, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails until the pipe has a reader
		release = pipe
		return err == nil
	})
	require.NoError(t, os.Remove(path))
	return release
}

// A client flushes and writes after a dump's snapshot, before the store records that dump. These changes
// count as unsaved, so the stop writes another dump, and keeps the one from before the flush.
func TestWritesDuringADumpAreUnsaved(t *testing.T) {
	for name, command := range map[string][]any{"BGSAVE": {"BGSAVE"}, "save rule": {"CONFIG", "SET", "save", "1 1"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, dir := t.Context(), t.TempDir()
			runOneContainerStore(t, dir, func(db *redis.Client) {
				require.NoError(t, db.Set(ctx, "k", "before", 0).Err())
				release := holdDump(t, dir, func() { require.NoError(t, db.Do(ctx, command...).Err()) })
				defer release.Close()
				written := time.Now().Unix()
				require.NoError(t, errors.Join(
					db.ConfigSet(ctx, "save", "3600 1").Err(), db.FlushAll(ctx).Err(), db.Set(ctx, "k", "during", 0).Err(),
					release.Close(),
				))
				require.Eventually(t, "the record of the dump", func() bool { return db.LastSave(ctx).Val() > 0 })
				require.Equal(t, db.InfoMap(ctx, "persistence").Item("Persistence", "rdb_changes_since_last_save"), "2")
				if saved := db.LastSave(ctx).Val(); name == "save rule" && saved >= written {
					t.Errorf("LASTSAVE is %d, but the dump lacks a write at %d", saved, written)
				}
			})
			kept, _ := filepath.Glob(filepath.Join(dir, volume.KeptDir, "before-loss-*"))
			require.Equal(t, len(kept), 1)
			for path, value := range map[string]string{kept[0]: "before", filepath.Join(dir, "dump.rdb"): "during"} {
				if out, notes, _ := dsctl("", "export", path); !strings.Contains(out, value) {
					t.Errorf("%s lacks the value %q: %s%s", path, value, out, notes)
				}
			}
		})
	}
}
