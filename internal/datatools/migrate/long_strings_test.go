package migrate_test

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The default MaxValue of package embed is 4 MiB.
func TestLongStringsAreCopied(t *testing.T) { withEachMethod(t, testLongStringsAreCopied) }

func testLongStringsAreCopied(t *testing.T, by method) {
	source, store := startRedis(t), startStore(t, embed.RouterConfig{})
	source.do(0, "SETRANGE sparse 0 first")
	source.do(0, "SETRANGE sparse 3145726 across")
	source.do(0, "SETBIT sparse 40000000 0")
	source.do(0, "EXPIREAT sparse 4102444800")
	source.do(1, "SETBIT last 40000000 1")
	m := newMigration(t, source.addr, store.addr, by).start().awaitSync()
	source.do(0, "SETBIT sparse 50000000 1")
	require.NoError(t, source.db(1).Set(t.Context(), "whole", strings.Repeat("\x00", 5<<20)+"end", 0).Err())
	m.cutOver()
	assertSame(t, source.contents(storeDatabases), store.contents(storeDatabases))

	store.do(0, "SETBIT sparse 20000000 1")
	v, err := m.Verify(t.Context())
	require.NoError(t, err)
	require.Equal(t, v.Equal, 2)
	require.Equal(t, v.Differences["with a different value"].Keys, 1)
}

func TestCheckNamesTheRemedyForALongString(t *testing.T) {
	t.Parallel()
	source, store := startRedis(t), startStore(t, embed.RouterConfig{MaxValue: 1 << 20})
	source.do(0, "SETBIT long 40000000 1")
	assertTexts(t, newMigration(t, source.addr, store.addr).check().Problems, "need --max-value=auto")
}
