package config

import (
	"io"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/redisconf"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestSalvageDirectiveNeedsNoValue(t *testing.T) {
	for value, want := range map[string]bool{"": true, "--port 7000": true, "yes": true, "no": false} {
		var in redisconf.Reader
		require.NoError(t, in.ReadArgs("command line", strings.Fields("--salvage "+value)))
		program := StandaloneProgram{
			Defaults:   map[string]string{"data": t.TempDir()},
			Directives: in.Directives,
		}
		settings, _, err := program.Parse(nil, io.Discard)
		require.NoError(t, err)
		require.Equal(t, settings.Salvage, want)
	}
}
