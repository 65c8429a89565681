package transfer_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Values of every shape pass through both kinds of backup and both exports, and return unchanged.
func TestDrawnValuesSurviveEveryFormat(t *testing.T) {
	t.Parallel()
	ctx, store := t.Context(), startStore(t, embed.RouterConfig{Databases: 1})
	db, random := connect(t, store), rand.New(rand.NewPCG(1, 0))
	for key := range require.Seeds(t, 5*len(draw.AllShapes)) {
		for _, words := range draw.Value(random, fmt.Sprint(key), draw.AllShapes) {
			require.NoError(t, db.Do(ctx, words...).Err())
		}
	}
	want, dir := readDrawnValues(t, db), t.TempDir()
	fromFeed, fromSnapshots := filepath.Join(dir, "feed"), filepath.Join(dir, "snapshots")
	require.Success(t)(transfer.Backup(ctx, addressOf(store), fromFeed, quiet()))
	require.Success(t)(transfer.Backup(ctx, addressWithoutFeed(t, store), fromSnapshots, quiet()))
	var lines, commands strings.Builder
	require.NoError(t, transfer.Export(ctx, fromFeed, dump.NewJSON(&lines), quiet()))
	require.NoError(t, transfer.Export(ctx, fromFeed, dump.NewCommands(&commands), quiet()))

	for name, path := range map[string]string{"RDB": fromSnapshots, "JSON": require.WriteTempFile(t, lines.String())} {
		run(t, db, "FLUSHALL")
		require.Success(t)(transfer.Restore(ctx, addressOf(store), path, false, quiet()))
		assertSameKeys(t, name, want, readDrawnValues(t, db))
	}
	run(t, db, "FLUSHALL")
	require.Success(t)(transfer.Replay(ctx, addressOf(store), []string{require.WriteTempFile(t, commands.String())}, quiet()))
	assertSameKeys(t, "commands", want, readDrawnValues(t, db))
}

// readDrawnValues is readAllKeys with the expiries of the first fields of each hash.
func readDrawnValues(t *testing.T, db *redis.Client) map[string]string {
	all := readAllKeys(t, db)
	for name, value := range all {
		if strings.HasPrefix(value, "hash ") {
			expiries, err := db.HPExpireTime(t.Context(), strings.TrimPrefix(name, "0 "), "0", "1", "2").Result()
			require.NoError(t, err)
			all[name] = fmt.Sprint(expiries, value)
		}
	}
	return all
}
