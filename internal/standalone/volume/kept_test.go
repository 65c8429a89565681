package volume

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/test/require"
)

func newIdleKeeper(t *testing.T) *Keeper {
	var settings config.Standalone
	settings.Data, settings.Redis.Dump = t.TempDir(), "dump.rdb"
	k := NewKeeper(&settings, zap.NewNop())
	k.Adopt(&State{layout: locateFiles(host, &settings)}, nil)
	return k
}

func TestGradualDeletionKeepsAnEarlierDump(t *testing.T) {
	for _, c := range []struct {
		keys []int64 // of consecutive dumps
		want string  // the keys of the kept ones
	}{
		{[]int64{100, 80, 60, 40, 39}, "100"},
		{[]int64{100, 95, 91, 87, 70, 55, 45}, "91"},
		{[]int64{100, 10, 10}, "100"},
		{[]int64{100, 95, 100, 92}, ""},
		{[]int64{100, 70, 100, 100}, ""},
	} {
		k := newIdleKeeper(t)
		for _, keys := range c.keys {
			require.NoError(t, k.keepPrevious(t.Context(), keys))
			require.NoError(t, k.replaceFile(k.dump, strings.NewReader(fmt.Sprint(keys)), 0))
			k.record.Dump, k.record.Keys, k.record.Own = k.sumFiles(k.dump), keys, true
		}
		var kept []string
		paths, _ := filepath.Glob(filepath.Join(k.kept, "*"))
		for _, path := range paths {
			kept = append(kept, string(require.ReadFile(t, path)))
		}
		require.Equal(t, strings.Join(kept, " "), c.want)
	}
}

func TestOverwritingTheDumpSparesTheOriginal(t *testing.T) {
	k := newIdleKeeper(t)
	require.NoError(t, os.WriteFile(k.dump, []byte("original"), 0o600))
	k.record = record{Dump: k.sumFiles(k.dump), Imported: true}
	require.NoError(t, k.keepOriginalDump())
	require.NoError(t, os.WriteFile(k.dump, []byte("backup"), 0o600))
	require.Equal(t, string(require.ReadFile(t, k.locateOriginal(k.dump, k.record.Dump))), "original")
}

// A link to a link would show the next dump too.
func TestLinkedDumpIsKeptAsACopy(t *testing.T) {
	k, target := newIdleKeeper(t), filepath.Join(t.TempDir(), "target")
	require.NoError(t, os.WriteFile(target, []byte("before"), 0o600))
	require.NoError(t, os.Symlink(target, k.dump))
	k.record = record{Dump: k.sumFiles(k.dump), Keys: 9, Own: true}
	require.NoError(t, k.keepPrevious(t.Context(), 0))
	require.NoError(t, os.WriteFile(target, []byte("after"), 0o600))
	require.Equal(t, string(require.ReadFile(t, filepath.Join(k.kept, k.listNames(k.kept)[0]))), "before")
}
