package stories

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Redisson keeps a filter in a bitmap that scripts change. It moves one with DUMP and RESTORE.
func TestBitmapFilterOfAScript(t *testing.T) {
	t.Parallel()
	const add = `local new = 0
		for _, bit in ipairs(ARGV) do new = new + 1 - redis.call('setbit', KEYS[1], bit, 1) end
		return new`
	c := start(t)
	ctx, db := testContext(t), rawClient(t, c)
	addTo := func(key string) any {
		added, err := db.Eval(ctx, add, []string{key}, 7, 200_000_000, 280_000_000).Result()
		check(t, err)
		return added
	}
	require.Equal(t, addTo("seen"), any(int64(3)))
	payload, err := db.Dump(ctx, "seen").Result()
	check(t, err)
	check(t, db.Restore(ctx, "moved", 0, payload).Err())
	c.KillRouter()
	c.StartRouter()
	c.AwaitInSync()
	db = rawClient(t, c)
	require.Equal(t, addTo("moved"), any(int64(0)))
	require.Equal(t, db.BitCount(ctx, "moved", nil).Val(), 3)
}
