package config

import (
	"io"
	"testing"
)

// --max-memory and DS_MAX_MEMORY are aliases of --memory-limit and DS_MEMORY_LIMIT.
func TestMemoryLimitAliases(t *testing.T) {
	for name, c := range map[string]struct {
		args           []string
		newEnv, oldEnv string
	}{
		"flag":                  {args: []string{"--memory-limit", "64MiB"}},
		"old flag":              {args: []string{"--max-memory", "64MiB"}},
		"old flag with =":       {args: []string{"--max-memory=64MiB"}},
		"variable":              {newEnv: "64MiB"},
		"old variable":          {oldEnv: "64MiB"},
		"the new variable wins": {newEnv: "64MiB", oldEnv: "1GiB"},
		"a flag wins":           {args: []string{"--max-memory=64MiB"}, newEnv: "1GiB"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("DS_MEMORY_LIMIT", c.newEnv)
			t.Setenv("DS_MAX_MEMORY", c.oldEnv)
			s, _, err := ParseServer(append(c.args, "--router=127.0.0.1:7400", "--number=0", "--data", t.TempDir()), "test", io.Discard)
			if err != nil || s.Memory != 64<<20 || s.Unknown != "" {
				t.Errorf("memory %d, unknown variables %q, error %v", s.Memory, s.Unknown, err)
			}
		})
	}
}
