package integration

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// The store's own files are intact, so a start needs no setting, and has all keys.
func TestFlippedBitInRedisFiles(t *testing.T) {
	t.Parallel()
	original := newSharedVolume(t, "--appendonly", "yes")
	original.expect(original.startStore(), "the first start")
	const fill = "for i = 2, 20000 do redis.call('SET', 'user:' .. i, i) end return redis.call('SET', 'k', 'v')"
	require.NoError(t, original.db.Eval(t.Context(), fill, nil).Err())
	original.stop()
	for _, name := range []string{"dump.rdb", "appendonly.aof", "redis-files.json"} {
		for trial := range require.Seeds(t, 1) {
			t.Run(fmt.Sprint(name, ",", trial), func(t *testing.T) {
				t.Parallel()
				v := newSharedVolume(t, original.directives...)
				require.NoError(t, os.CopyFS(v.dir, os.DirFS(original.dir)))
				path := filepath.Join(v.dir, name)
				data := require.ReadFile(t, path)
				bit := rand.New(rand.NewPCG(uint64(trial), 0)).IntN(8 * len(data))
				data[bit/8] ^= 1 << (bit % 8)
				require.NoError(t, os.WriteFile(path, data, 0o600))
				v.expect(v.startStore(), "a start")
				v.expectValue("v")
				require.Equal(t, v.db.DBSize(t.Context()).Val(), 20_000)
			})
		}
	}
}
