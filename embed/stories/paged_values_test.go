package stories

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A paged value has pagedElements elements of pagedElementBytes.
const pagedElements, pagedElementBytes = 300, 1000

var pagedElement = `"` + strings.Repeat("x", pagedElementBytes-len(`"",`)) + `"`

// writePagedDocument writes an array, and edits it so that it becomes paged.
func writePagedDocument(t *testing.T, db *redis.Client, key string) {
	t.Helper()
	ctx := testContext(t)
	_, err := db.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Do(ctx, "JSON.SET", key, "$", "["+strings.Repeat(pagedElement+",", pagedElements-2)+pagedElement+"]")
		p.Do(ctx, "JSON.ARRAPPEND", key, "$", pagedElement)
		return nil
	})
	check(t, err)
}

// writePagedString writes a string, and edits it so that it becomes paged.
func writePagedString(t *testing.T, db *redis.Client, key string) {
	t.Helper()
	ctx := testContext(t)
	_, err := db.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Set(ctx, key, strings.Repeat("x", pagedElements*pagedElementBytes-1), 0)
		p.Append(ctx, key, "x")
		return nil
	})
	check(t, err)
}

// Eviction frees the pages of documents and strings, and takes only as many keys as it must.
func TestCacheOfPagedValues(t *testing.T) {
	t.Parallel()
	c := start(t)
	db, ctx := rawClient(t, c), testContext(t)
	const fitting = 10
	const maxMemory = fitting * pagedElements * pagedElementBytes
	check(t, db.ConfigSet(ctx, "maxmemory", fmt.Sprint(maxMemory)).Err())
	check(t, db.ConfigSet(ctx, "maxmemory-policy", "allkeys-lru").Err())
	for i := range fitting {
		writePagedDocument(t, db, fmt.Sprint("document:", i))
		writePagedString(t, db, fmt.Sprint("string:", i))
	}
	c.Await("the store is below its limit", func(ctx context.Context) error {
		keys, held := db.DBSize(ctx).Val(), infoInt(t, ctx, db, "memory", "used_memory")
		if held > maxMemory || keys > fitting {
			return fmt.Errorf("it holds %d bytes in %d keys", held, keys)
		}
		return nil
	})
	if keys := db.DBSize(ctx).Val(); keys < fitting/2 {
		t.Errorf("the store keeps %d keys, and has room for %d", keys, fitting)
	}
}

// Full servers refuse the edits that lengthen a paged value, and accept all that remove data.
//
//test:large
func TestPagedValuesShrinkOnFullServers(t *testing.T) {
	t.Parallel()
	c := embedtest.Idle(t, embed.RouterConfig{})
	c.LimitMemory(4 << 20)
	c.StartAll()
	db, ctx := rawClient(t, c), testContext(t)
	writePagedDocument(t, db, "document")
	writePagedString(t, db, "string")
	check(t, db.Do(ctx, "JSON.SET", "flat", "$", "["+strings.Repeat(pagedElement+",", pagedElements-1)+pagedElement+"]").Err())
	fill(t, ctx, db)
	awaitFull(c, true)

	for _, command := range [][]any{{"JSON.ARRAPPEND", "document", "$", pagedElement}, {"APPEND", "string", pagedElement}} {
		err := db.Do(ctx, command...).Err()
		if !redis.HasErrorPrefix(err, "OOM") {
			t.Errorf("%s: %v", command[0], err)
		}
	}
	for _, key := range []string{"document", "flat"} {
		for range pagedElements / 10 {
			check(t, db.Do(ctx, "JSON.DEL", key, "$[5]").Err())
			check(t, db.Do(ctx, "JSON.ARRPOP", key, "$").Err())
		}
		require.Equal(t, db.Do(ctx, "JSON.ARRLEN", key).Val(), any(int64(pagedElements*8/10)))
		check(t, db.Do(ctx, "JSON.DEL", key).Err())
	}
	require.Equal(t, db.StrLen(ctx, "string").Val(), pagedElements*pagedElementBytes)
	require.Equal(t, db.Del(ctx, "document", "flat", "string").Val(), 1)
}
