package config

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// The port for servers may be reachable from other hosts only if a secret protects it.
func TestAddressForServers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	for _, c := range []struct{ servers, file, want string }{
		{"", "", "127.0.0.1:7400"}, {"", file, ":7400"}, {":1", file, ":1"},
		{"127.0.0.1:1", "", "127.0.0.1:1"}, {"[::1]:1", "", "[::1]:1"}, {"localhost:1", "", "localhost:1"},
		{":1", "", ""}, {"0.0.0.0:1", "", ""}, {"[::]:1", "", ""}, {"10.1.2.3:1", "", ""}, {"host:1", "", ""},
	} {
		r, err := router(t, "--servers="+c.servers, "--secret-file="+c.file)
		if c.want == "" {
			wantErrors(t, err, []string{"--servers (DS_SERVERS): other hosts may reach " + c.servers})
		} else if err != nil || r.Servers != c.want || r.SecretFile != c.file {
			t.Errorf("%+v is %q with %q, %v", c, r.Servers, r.SecretFile, err)
		}
	}
}

func TestSecretsFromFiles(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	password, empty, short := file("password", "word\n"), file("empty", ""), file("short", "short")
	if r, err := router(t, "--requirepass-file", password); err != nil || r.Password != "word" {
		t.Errorf("the password is %q, %v", r.Password, err)
	}
	r, err := router(t, `--requirepass="word"`)
	if err != nil || r.Password != `"word"` || !strings.Contains(r.Warnings, "is enclosed in quotes") {
		t.Errorf("a password in quotes is %q, with warnings %q, %v", r.Password, r.Warnings, err)
	}
	both := file("both", "0123456789abcdef\nrequirepass inside\n")
	for given, want := range map[string]string{"": "inside", "flag": "flag"} {
		if r, err := router(t, "--secret-file", both, "--requirepass="+given); err != nil || r.Password != want {
			t.Errorf("with --requirepass=%s the password is %q, %v", given, r.Password, err)
		}
	}
	_, err = router(t, "--requirepass-file", password, "--requirepass=other", "--secret-file", short)
	wantErrors(t, err, []string{"is shorter than 16 bytes", "conflicts with --requirepass"})
	_, err = router(t, "--requirepass-file", empty, "--secret-file", password+"/file")
	wantErrors(t, err, []string{"--secret-file (DS_SECRET_FILE): ", "--requirepass-file (DS_REQUIREPASS_FILE): " + empty + " is empty"})

	server := []string{"--router=router:7400", "--number=2", "--data=" + dir}
	later := filepath.Join(dir, "later")
	if s, _, err := ParseServer(append(server, "--secret-file="+later), "test", &bytes.Buffer{}); err != nil || s.SecretFile != later {
		t.Errorf("a secret that will be there later: %+v, %v", s, err)
	}
	_, _, err = ParseServer(append(server, "--secret-file="+short), "test", &bytes.Buffer{})
	wantErrors(t, err, []string{"--secret-file (DS_SECRET_FILE): " + short + " is shorter than 16 bytes"})
}
