package config

import (
	"io"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/redisconf"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestSalvageDirectiveNeedsNoValue(t *testing.T) {
	for value, want := range map[string]bool{"": true, "yes": true, "no": false} {
		program := StandaloneProgram{
			Defaults:   map[string]string{"data": t.TempDir()},
			Directives: []redisconf.Directive{{Name: "salvage", Args: strings.Fields(value)}},
		}
		settings, _, err := program.Parse(nil, io.Discard)
		require.NoError(t, err)
		require.Equal(t, settings.Salvage, want)
	}
}
