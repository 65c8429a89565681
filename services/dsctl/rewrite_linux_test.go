package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
)

func awaitRewrite(t *testing.T, db *redis.Client) (status string) {
	t.Helper()
	require.Eventually(t, "the end of the rewrite", func() bool {
		return readPersistence(t, db, "aof_rewrite_in_progress") == "0"
	})
	return readPersistence(t, db, "aof_last_bgrewrite_status")
}

func TestFailedRewriteIsReported(t *testing.T) {
	t.Parallel()
	unused := require.Listen(t)
	require.NoError(t, unused.Close())
	dir, ops := t.TempDir(), unused.Addr().String()
	shows := func(route, text string) bool {
		client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		response, err := client.Get("http://" + ops + route)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return strings.Contains(string(body), text)
	}
	runOneContainerStore(t, dir, func(db *redis.Client) {
		obstacle := filepath.Join(dir, "appendonly.aof.part")
		require.NoError(t, os.MkdirAll(filepath.Join(obstacle, "file"), 0o700))
		for _, status := range []string{"err", "ok"} {
			require.NoError(t, db.BgRewriteAOF(t.Context()).Err())
			require.Equal(t, awaitRewrite(t, db), status)
			require.Equal(t, readPersistence(t, db, "rdb_last_bgsave_status"), "ok")
			require.Equal(t, shows("/metrics", "\nds_dump_failed 1\n"), status == "err")
			require.Equal(t, shows("/metrics", "\nds_dump_failures_total 1\n"), true)
			require.Eventually(t, "the status page", func() bool {
				return shows("/status", "The last rewrite has failed") == (status == "err")
			})
			require.NoError(t, os.RemoveAll(obstacle))
		}
	}, "--ops="+ops)
}

// This is how Redis' manual backs up the append-only files.
func TestPauseOfRewritesRenewsTheAppendOnlyFile(t *testing.T) {
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	runOneContainerStore(t, dir, func(db *redis.Client) {
		const percentage = "auto-aof-rewrite-percentage"
		get := func(name string) string { return db.ConfigGet(ctx, name).Val()[name] }
		backUp := func(value string) {
			require.Equal(t, get("appendonly"), "yes")
			require.Equal(t, readPersistence(t, db, "aof_enabled"), "1")
			for _, field := range []string{"pending_rewrite", "buffer_length", "pending_bio_fsync", "delayed_fsync"} {
				require.Equal(t, readPersistence(t, db, "aof_"+field), "0")
			}
			require.NoError(t, db.Set(ctx, "k", value, 0).Err())
			previous := get(percentage)
			require.NoError(t, db.ConfigSet(ctx, percentage, "0").Err())
			require.Equal(t, awaitRewrite(t, db), "ok")
			base := filepath.Join(dir, get("appenddirname"), get("appendfilename")+".1.base.rdb")
			require.Equal(t, strings.Contains(string(require.ReadFile(t, base)), value), true)
			require.NoError(t, db.ConfigSet(ctx, percentage, previous).Err())
		}
		backUp("first night")
		require.NoError(t, db.ConfigSet(ctx, "appendonly", "yes").Err())
		require.Equal(t, awaitRewrite(t, db), "ok")
		backUp("second night")
		require.NoError(t, db.ConfigSet(ctx, "appendonly", "no").Err())
		require.Equal(t, readPersistence(t, db, "aof_enabled"), "0")
		require.NoError(t, db.ConfigSet(ctx, percentage, "0").Err())
		require.Equal(t, awaitRewrite(t, db), "ok")
		require.Equal(t, readPersistence(t, db, "aof_rewrites"), "3")
	})
}
