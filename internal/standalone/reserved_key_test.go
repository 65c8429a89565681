package standalone

import (
	"testing"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/standalone/volume"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Below format level 3 the name of the reserved key is like any other. The upgrade hides a user's key of that name, but
// keeps it, and DS ANYSIZE allows renaming it.
func TestUpgradeKeepsAKeyWithTheReservedName(t *testing.T) {
	const key = command.IndexesKey
	v := sampleVolume{t, t.TempDir()}
	settings := v.parse()
	settings.Core.Recreated, settings.Core.FormerLevel = true, kv.LevelDocuments
	from := volume.Source{Name: require.WriteTempFile(t, `{"key":"`+key+`","value":"a"}`)}
	require.NoError(t, loadPrivately(t.Context(), settings, from, v.dir, zap.NewNop()))
	require.NoError(t, v.run(func(s sampleSession) {
		s.call("APPEND", key, "b")
		s.call("SWAPDB", "0", "1")
		require.Equal(t, s.call("EXISTS", key).N, 0)
		s.call("SWAPDB", "0", "1")
		require.Equal(t, s.call("DBSIZE").N, 1)
		require.Equal(t, s.call("RANDOMKEY").Text, key)

		s.call("DS", "FORMAT", "UPGRADE")
		require.Equal(t, s.call("DBSIZE").N, 0)
		require.Equal(t, s.call("GET", key).Text, "ab")
		reply, err := s.conn.Ask("DEL", key)
		require.NoError(t, err)
		require.Equal(t, reply.Text, command.ErrReservedKey)
		s.call("DS", "ANYSIZE")
		s.call("RENAME", key, "mine")
		require.Equal(t, s.call("GET", "mine").Text, "ab")
	}))
}
