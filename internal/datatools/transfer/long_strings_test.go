package transfer_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

var full = flag.Bool("full", false, "move strings of 300 MB")

// longBytes exceeds the default MaxValue of package embed.
const longBytes = 5_000_000

// describeStrings returns the length, digest and expiry of each key.
func describeStrings(t *testing.T, db *redis.Client, keys ...string) (text string) {
	ctx := t.Context()
	require.Equal(t, db.DBSize(ctx).Val(), int64(len(keys)))
	for _, key := range keys {
		digest, err := db.Do(ctx, "DIGEST", key).Text()
		require.NoError(t, err)
		text += fmt.Sprintln(key, db.StrLen(ctx, key).Val(), digest, db.Do(ctx, "PEXPIRETIME", key).Val())
	}
	return text
}

func describeString(key, value string, expiry int64) string {
	return fmt.Sprintf("%s %d %016x %d\n", key, len(value), xxh3.HashString(value), expiry)
}

// One string is random, and the other has few bits and ends with zeros.
//
//test:large
func TestLongStringsSurviveBackupAndExport(t *testing.T) {
	t.Parallel()
	size, denseBytes := longBytes, 100_000
	if *full {
		size, denseBytes = 300_000_000, 300_000_000
	}
	ctx, store := t.Context(), startStore(t, embed.RouterConfig{})
	db, part, random := connect(t, store), make([]byte, 100_000), rand.NewChaCha8([32]byte{})
	for offset := size - denseBytes; offset < size; offset += len(part) {
		require.Success(t)(random.Read(part))
		require.NoError(t, db.SetRange(ctx, "dense", int64(offset), string(part)).Err())
	}
	run(t, db, "SETBIT sparse 7 1", "SETRANGE sparse 1048574 across", fmt.Sprintf("SETBIT sparse %d 0", size*8-1),
		"PEXPIREAT sparse 4102444800000")
	want := describeStrings(t, db, "dense", "sparse")

	path := filepath.Join(t.TempDir(), "b.rdb")
	require.Success(t)(transfer.Backup(ctx, addressOf(store), path, quiet()))
	export := func(newWriter func(io.Writer) dump.Writer) string {
		f, err := os.CreateTemp(t.TempDir(), "export")
		require.NoError(t, err)
		defer f.Close()
		require.NoError(t, transfer.Export(ctx, path, newWriter(f), quiet()))
		return f.Name()
	}
	for _, file := range []string{path, export(dump.NewJSON)} {
		run(t, db, "FLUSHALL")
		require.Success(t)(transfer.Restore(ctx, addressOf(store), file, false, quiet()))
		require.Equal(t, describeStrings(t, db, "dense", "sparse"), want)
	}
	run(t, db, "SETBIT sparse 20000000 1")
	require.Success(t)(transfer.Replay(ctx, addressOf(store), []string{export(dump.NewCommands)}, quiet()))
	require.Equal(t, describeStrings(t, db, "dense", "sparse"), want)
}

// These strings exceed the transaction budget.
//
//test:large
func TestBackupWithoutFeedReadsALongString(t *testing.T) {
	t.Parallel()
	ctx, store := t.Context(), startStore(t, embed.RouterConfig{TransactionBudget: 12 << 20})
	db, text := connect(t, store), strings.Repeat("x", 200_000)
	run(t, db, "SETRANGE long 1000 "+text, "SETBIT long 79999999 0", "SETRANGE damaged 9000000 "+text+"<corrupt>"+text)
	corruptEverywhere(t, store, "<corrupt>")
	db = connect(t, store)
	require.ErrorContains(t, db.MGet(ctx, "long").Err(), "--transaction-budget")
	path, o, changed := filepath.Join(t.TempDir(), "b.rdb.zst"), quiet(), false
	o.Progress = func(int64, int64) {
		if !changed {
			run(t, db, "SETRANGE long 5000000 later")
		}
		changed = true
	}
	res, err := transfer.Backup(ctx, addressWithoutFeed(t, store), path, o)
	require.NoError(t, err)
	fromFeed, err := transfer.Backup(ctx, addressOf(store), path+"2", quiet())
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(res.Keys, res.Damaged), "1 [{0 damaged [] corrupt}]")
	require.Equal(t, fmt.Sprint(fromFeed.Keys, fromFeed.Damaged), fmt.Sprint(res.Keys, res.Damaged))
	run(t, db, "DEL damaged")
	want := describeStrings(t, db, "long")
	run(t, db, "FLUSHALL", "CONFIG SET maxmemory 3mb") // the zeros need no room
	require.Success(t)(transfer.Restore(ctx, addressOf(store), path, false, quiet()))
	require.Equal(t, describeStrings(t, db, "long"), want)
}

func TestReplaySplitsLongValues(t *testing.T) {
	t.Parallel()
	long := "a" + strings.Repeat("\x00", longBytes) + "z"
	compressed := "\x00\xc3\x80\x00\x00\xea\x62\x80\x00\x50\x91\x01\x00\x00" + strings.Repeat("\xe0\xff\x00", 20_000)
	var log []byte
	for _, words := range [][]string{
		{"SET", "set", long, "PXAT", "4102444800000"},
		{"MULTI"}, {"SET", "append", "old"}, {"APPEND", "append", long}, {"APPEND", "append", "new"}, {"EXEC"},
		{"SETRANGE", "range", "2000000", "erased"}, {"SETRANGE", "range", "2", long},
		{"MSET", "twice", long, "mset", long, "twice", "short"},
		{"RESTORE", "restore", "4102444800000", seal(9, compressed), "ABSTTL"},
		{"SET", "twice", long},
	} {
		log = respcodec.AppendCommand(log, words...)
	}
	truncated := require.WriteTempFile(t, string(log[:len(log)-10]))
	store := startStore(t, embed.RouterConfig{})
	require.Success(t)(transfer.Replay(t.Context(), addressOf(store), []string{truncated}, quiet()))
	require.Equal(t, describeStrings(t, connect(t, store), "set", "append", "range", "twice", "mset", "restore"),
		describeString("set", long, 4102444800000)+describeString("append", "old"+long+"new", -1)+
			describeString("range", "\x00\x00"+long, -1)+describeString("twice", "short", -1)+describeString("mset", long, -1)+
			describeString("restore", strings.Repeat("\x00", 1+20_000*264), 4102444800000))
}

func TestExplicitLimitRefusesLongStrings(t *testing.T) {
	t.Parallel()
	const size = 40 << 20
	ctx, to := t.Context(), addressOf(startStore(t, embed.RouterConfig{MaxValue: 4 << 20}))
	var file bytes.Buffer
	w := dump.NewRDB(&file, 9, "")
	require.NoError(t, w.Write(&dump.Record{Key: []byte("long"), Size: size, Value: bytes.NewReader(make([]byte, size))}))
	require.NoError(t, w.Close())
	_, err := transfer.Restore(ctx, to, require.WriteTempFile(t, file.String()), false, quiet())
	require.ErrorContains(t, err, `"long" has 41943040 bytes`, "need --max-value=auto", "Nothing was restored")
	_, err = transfer.Replay(ctx, to, []string{require.WriteTempFile(t, encodeLog("SETBIT long 40000000 1"))}, quiet())
	require.ErrorContains(t, err, "SETBIT long", "need --max-value=auto")
}

// These values are read and written in parts. They are mostly zeros, which keeps the test quick.
func TestValuesInPartsSurviveEveryFormat(t *testing.T) {
	t.Parallel()
	ctx, store := t.Context(), startStore(t, embed.RouterConfig{Databases: 1, TransactionBudget: 12 << 20})
	db := connect(t, store)
	run(t, db, "SETBIT sparse 7 1", "SETRANGE sparse 1048574 across", "SETBIT sparse 79999999 0",
		"PEXPIREAT sparse 4102444800000", "BF.INSERT filter CAPACITY 3 EXPANSION 30000 ITEMS a b c d",
		"XADD stream 1-0 f v", "XCFGSET stream IDMP-DURATION 3600", "XADD stream IDMP p m * f v")
	require.ErrorContains(t, db.MGet(ctx, "sparse").Err(), "--transaction-budget") // so a backup needs a snapshot
	describe := func() string {
		return fmt.Sprint(db.Do(ctx, "DIGEST", "sparse"), db.Do(ctx, "PEXPIRETIME", "sparse"),
			db.Do(ctx, "BF.MEXISTS", "filter", "a", "b", "c", "d", "e"), db.Do(ctx, "BF.CARD", "filter"),
			db.Do(ctx, "XADD", "stream", "IDMP", "p", "m", "*", "f", "v"), db.XLen(ctx, "stream"))
	}
	want, dir := describe(), t.TempDir()
	fromFeed, fromSnapshots := filepath.Join(dir, "feed"), filepath.Join(dir, "snapshots")
	exported := filepath.Join(dir, "exported")
	require.Success(t)(transfer.Backup(ctx, addressOf(store), fromFeed, quiet()))
	require.Success(t)(transfer.Backup(ctx, addressWithoutFeed(t, store), fromSnapshots, quiet()))
	from, err := transfer.OpenFile(ctx, fromSnapshots, quiet().Filter)
	require.NoError(t, err)
	defer from.Close()
	require.Success(t)(transfer.ExportRDB(ctx, from, exported, quiet()))
	run(t, db, "FLUSHALL")
	require.Success(t)(transfer.Restore(ctx, addressOf(store), exported, false, quiet()))
	require.Equal(t, describe(), want)

	var commands strings.Builder
	require.NoError(t, transfer.Export(ctx, fromFeed, dump.NewCommands(&commands), quiet()))
	run(t, db, "SETBIT sparse 20000000 1", "BF.ADD filter e") // the commands replace these
	files := []string{require.WriteTempFile(t, commands.String())}
	require.Success(t)(transfer.Replay(ctx, addressOf(store), files, quiet()))
	require.Equal(t, describe(), want)
}
