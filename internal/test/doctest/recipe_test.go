package doctest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestFollowFindsMistakes(t *testing.T) {
	for console, want := range map[string]string{
		"east$ echo 2027-01-01T00:00:00Z 1.5s\n2028-02-02T10:00:00.5Z 20ms": "",
		"east$ echo a b c\na …": "",
		"east$ echo 999\n1000":  "but the page shows",
		"east$ echo more":       "but the page shows",
		"east$ false":           "exit status 1",
		"north$ true":           "no site",
		"$ true":                "lacks a site's prompt",
	} {
		page := filepath.Join(t.TempDir(), "page.md")
		require.NoError(t, os.WriteFile(page, []byte("# Recipe\n1. Type:\n```console\n"+console+"\n```\n"), 0o600))
		recipes, err := ReadRecipes(page)
		if err == nil {
			err = Reader{Sites: map[string]Shell{"east": {}}, Logf: t.Logf}.Follow(t.Context(), recipes["Recipe"])
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", console, err, want)
		}
	}
}

func TestFollowRunsTheStepsAfterTheLastCommand(t *testing.T) {
	recipes, err := ReadRecipes(require.WriteTempFile(t, "# Recipe\n1. Type:\n```console\neast$ true\n```\n2. Move the clients.\n"))
	require.NoError(t, err)
	moved := false
	reader := Reader{Sites: map[string]Shell{"east": {}}, Actions: map[string]func(){"Move": func() { moved = true }}, Logf: t.Logf}
	require.NoError(t, reader.Follow(t.Context(), recipes["Recipe"]))
	require.Equal(t, moved, true)
}
