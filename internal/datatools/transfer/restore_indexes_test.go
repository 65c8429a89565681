package transfer_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// defineIndexes empties a store, and gives it search indexes: names and definitions in turn.
func defineIndexes(t *testing.T, db *redis.Client, pairs ...any) {
	conn, ctx := db.Conn(), t.Context()
	defer conn.Close()
	require.NoError(t, conn.FlushAll(ctx).Err())
	require.NoError(t, conn.Do(ctx, "DS", "ANYSIZE").Err())
	require.NoError(t, conn.HSet(ctx, command.IndexesKey, pairs...).Err())
}

func TestIndexesReturnWithABackup(t *testing.T) {
	t.Parallel()
	c, ctx := startStore(t, embed.RouterConfig{}), t.Context()
	db, path := connect(t, c), filepath.Join(t.TempDir(), "b.rdb")
	restore := func(a transfer.Address, p transfer.Policy, o transfer.Options) string {
		defineIndexes(t, db, "both", "store's", "new", "store's")
		from, err := transfer.OpenFile(ctx, path, o.Filter)
		require.NoError(t, err)
		defer from.Close()
		res, err := transfer.RestoreFrom(ctx, a, from, p, o)
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(res.Keys, res.Indexes, db.HGetAll(ctx, command.IndexesKey).Val())
	}
	const merged, untouched = "1 1 map[both:store's new:store's old:file's]", " map[both:store's new:store's]"
	withoutFeed := addressWithoutFeed(t, c)
	run(t, db, "ACL SETUSER "+withoutFeed.User+" -exists")
	for _, a := range []transfer.Address{addressOf(c), withoutFeed} {
		defineIndexes(t, db, "old", "file's", "both", "file's")
		run(t, db, "SET k v")
		res, err := transfer.Backup(ctx, a, path, quiet())
		require.NoError(t, err)
		require.Equal(t, res.Keys, 1)
		require.Equal(t, restore(addressOf(c), transfer.Policy{}, quiet()), merged)
	}
	require.Equal(t, restore(addressOf(c), transfer.Policy{Mode: transfer.KeepExisting}, quiet()), merged)
	require.Equal(t, restore(addressOf(c), transfer.Policy{Mode: transfer.ReplaceExisting}, quiet()), "1 2 map[both:file's new:store's old:file's]")
	require.Equal(t, restore(addressOf(c), transfer.Policy{ToDB: new(1)}, quiet()), "1 0"+untouched)
	dry, some := quiet(), quiet()
	dry.DryRun, some.Filter = true, dump.Filter{Patterns: [][]byte{[]byte("k*")}}
	require.Equal(t, restore(addressOf(c), transfer.Policy{}, dry), "1 1"+untouched)
	require.Equal(t, restore(addressOf(c), transfer.Policy{}, some), "1 0"+untouched)

	_, err := transfer.Restore(ctx, addressOf(c), path, false, quiet())
	require.Equal(t, strings.Contains(fmt.Sprint(err), `has keys already, such as "k"`), true)

	run(t, db, "ACL SETUSER limited on >pw ~* +@all -ds|anysize")
	limited := addressOf(c)
	limited.User, limited.Password = "limited", "pw"
	refusal := restore(limited, transfer.Policy{}, quiet())
	require.Equal(t, strings.Contains(refusal, "needs +ds|anysize") && strings.HasSuffix(refusal, "Nothing was restored"), true)

	// Only a restore that writes a definition needs that permission, and none needs another DS command.
	require.Equal(t, restore(limited, transfer.Policy{ToDB: new(1)}, quiet()), "1 0"+untouched)
	defineIndexes(t, db, "old", "file's", "both", "store's")
	res, err := transfer.Restore(ctx, limited, path, false, quiet())
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(res.Keys, res.Indexes), "1 0")
	run(t, db, "ACL SETUSER limited -ds +ds|anysize")
	require.Equal(t, restore(limited, transfer.Policy{}, quiet()), merged)
}

func TestImportNamesTheIndexesThatItLeavesBehind(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{})
	// The auxiliary data of the module ft_index0 has two indexes, and the beginning of the first, "dumped".
	const base = "REDIS0003\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x18\x02\x01" + "\x02\x02\x05\x07dumped\x00\x02\x00\x02\x01\x05\x02f\x00" +
		"\x05\x05HASH\x00\x00\xff"
	log := []byte(base)
	for _, line := range []string{
		"FT._CREATEIFNX kept ON HASH SCHEMA f TEXT", "ft.create gone SCHEMA f TAG", "HSET doc f v", "FT._ALIASADDIFNX alias kept",
		"FT.SYNUPDATE kept 1 a b", "FT._ALTERIFNX kept SCHEMA ADD g TAG", "_FT._DROPINDEXIFX gone _FORCEKEEPDOCS", "HSET doc g w",
	} {
		log = respcodec.AppendCommand(log, strings.Fields(line)...)
	}
	collectNotes := func(load func(context.Context, transfer.Options) error) (notes string) {
		o := quiet()
		o.Note = func(text string) { notes += text + "\n" }
		require.NoError(t, load(t.Context(), o))
		require.Equal(t, strings.Count(notes, "left behind"), 1)
		return notes
	}
	notes := collectNotes(func(ctx context.Context, o transfer.Options) error {
		_, err := transfer.Restore(ctx, addressOf(c), require.WriteTempFile(t, base), false, o)
		return err
	})
	require.Equal(t, strings.Contains(notes, `("dumped", and 1 more)`), true)
	notes = collectNotes(func(ctx context.Context, o transfer.Options) error {
		_, err := transfer.Replay(ctx, addressOf(c), []string{require.WriteTempFile(t, string(log))}, o)
		return err
	})
	require.Equal(t, strings.Contains(notes, `("dumped", "kept", and 1 more)`), true)
	require.Equal(t, connect(t, c).HLen(t.Context(), "doc").Val(), 2)
}
