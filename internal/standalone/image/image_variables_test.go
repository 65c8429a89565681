package image

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/redisconf"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestPasswordsOfOtherImagesAreAppliedOrRefused(t *testing.T) {
	const applied = "requirepass [word]"
	for _, c := range []struct{ name, value, want string }{
		{"REDIS_PASSWORD", "word", applied},
		{"KEYDB_PASSWORD", "word", applied},
		{"KEYDB_PASSWORD_FILE", require.WriteTempFile(t, "word\n"), applied},
		{"KEYDB_PASSWORD_FILE", "/nonexistent", "KEYDB_PASSWORD_FILE: "},
		{"KEYDB_EXTRA_FLAGS", "--requirepass word", applied},
		{"KEYDB_OVERRIDES_FILE", require.WriteTempFile(t, "requirepass word"), applied},
		{"KEYDB_ACL_FILE", "/users", "aclfile [/users]"},
		{"DFLY_requirepass", "word", applied},
		{"DFLY_PASSWORD", "word", applied},
		{"DFLY_aclfile", "/users", "aclfile [/users]"},
		{"DFLY_flagfile", "/flags", "may have a password"},
		{"DFLY_tls", "true", "configure TLS"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			got := fmt.Sprint(readDirectives(nil))
			if !strings.Contains(got, c.want) {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestArgumentsOfRedisStackReachTheModule(t *testing.T) {
	t.Setenv("REDISEARCH_ARGS", "DEFAULT_DIALECT 2")
	t.Setenv("REDISBLOOM_ARGS", "ERROR_RATE 0.001")
	directives, err := readDirectives(nil)
	require.NoError(t, err)
	flags := redisconf.Translate(directives, func(string) bool { return true }).Flags
	require.Equal(t, flags["search-default-dialect"].Text, "2")
	require.Equal(t, flags["bf-error-rate"].Text, "0.001")
}

func TestVariableTurnsAppendOnlyOffWithoutBitnamisVolume(t *testing.T) {
	for value, isChosen := range map[string]bool{"": false, "yes": false, "no": true} {
		t.Setenv("REDIS_AOF_ENABLED", value)
		directives, err := readDirectives(nil)
		require.NoError(t, err)
		p, _ := redisconf.CutPersistence(directives)
		require.Equal(t, p.IsAppendOnlyChosen, isChosen)
		require.Equal(t, p.AppendOnly, false)
	}
}
