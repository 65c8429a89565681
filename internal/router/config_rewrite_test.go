package router

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/test/require"
)

// configuredRouter is a router that is restarted with a redis.conf.
type configuredRouter struct {
	*Router
	t     *testing.T
	fs    vfs.FS
	path  string
	flags []string
}

func startConfigured(t *testing.T, text string, flags ...string) *configuredRouter {
	r := &configuredRouter{t: t, fs: vfs.NewMem(), path: require.WriteTempFile(t, text), flags: flags}
	r.restart()
	return r
}

func (r *configuredRouter) restart() {
	r.t.Helper()
	if r.Router != nil {
		r.TurnOff()
	}
	args := []string{"--config", r.path, "--data", r.t.TempDir(), "--clients", "127.0.0.1:0", "--servers", "127.0.0.1:0"}
	settings, _, err := config.ParseRouter(append(args, r.flags...), "", io.Discard)
	require.NoError(r.t, err)
	settings.Data = "data"
	r.Router = startReal(r.t, Config{Router: settings, FS: r.fs})
}

// send sends commands that must succeed.
func (r *configuredRouter) send(password string, lines ...string) {
	r.t.Helper()
	for _, line := range lines {
		require.Equal(r.t, runCommand(r.t, r.Router, password, line), "OK")
	}
}

func (r *configuredRouter) expect(password, line, part string) {
	r.t.Helper()
	if reply := runCommand(r.t, r.Router, password, line); !strings.Contains(reply, part) {
		r.t.Errorf("%s: the reply %q lacks %q", line, reply, part)
	}
}

func (r *configuredRouter) expectFile(want string) {
	r.t.Helper()
	require.Equal(r.t, string(require.ReadFile(r.t, r.path)), want)
}

func TestRewriteChangesOnlyItsDirectives(t *testing.T) {
	include := "include " + filepath.ToSlash(require.WriteTempFile(t, "timeout 500\n")) + "\n"
	const kept = "# maxmemory 1\nrename-command KEYS \"\"\n"
	r := startConfigured(t, "timeout 400\n"+include+"MAXMEMORY 1gb\nlua-time-limit 9000\n"+kept+"hz 10")
	require.NoError(t, os.Chmod(r.path, 0o644))
	r.send("", "CONFIG SET timeout 700 maxmemory 2kb busy-reply-threshold 0 backup-time 7", "CONFIG REWRITE", "CONFIG REWRITE")
	r.expectFile(include + "maxmemory 2048\nbusy-reply-threshold 0\n" + kept + "hz 10\ntimeout 700\n")
	info, err := os.Stat(r.path)
	require.NoError(t, err)
	require.Equal(t, info.Mode().Perm(), 0o644)

	r.fs = vfs.NewMem() // another store has only the file
	r.restart()
	r.expect("", "CONFIG GET timeout maxmemory lua-time-limit", "map[lua-time-limit:0 maxmemory:2048 timeout:700]")
}

func TestRewriteHidesAPasswordFromOtherUsers(t *testing.T) {
	r := startConfigured(t, "timeout 400\n")
	require.NoError(t, os.Chmod(r.path, 0o664))
	r.send("", "CONFIG SET requirepass secret")
	r.send("secret", "CONFIG REWRITE")
	r.expectFile("timeout 400\nrequirepass secret\n")
	info, err := os.Stat(r.path)
	require.NoError(t, err)
	require.Equal(t, info.Mode().Perm(), 0o660)
}

func TestChangeAfterRewriteSurvivesRestart(t *testing.T) {
	for _, flags := range [][]string{nil, {"--idle-timeout", "400", "--requirepass", "first"}} {
		r := startConfigured(t, "timeout 400\nrequirepass first\n", flags...)
		r.send("first", "CONFIG SET timeout 500 requirepass second")
		r.send("second", "CONFIG REWRITE", "CONFIG SET timeout 600 requirepass third")
		r.expectFile("timeout 500\nrequirepass second\n")
		r.restart()
		r.expect("third", "CONFIG GET timeout", "map[timeout:600]")

		r.send("third", "CONFIG REWRITE", "CONFIG SET timeout 400", "CONFIG REWRITE")
		r.restart()
		r.send("third", "CONFIG SET requirepass third", "CONFIG REWRITE") // the journal has only its hash
		r.expectFile("timeout 400\nrequirepass third\n")
	}
}

func TestChangeSurvivesTheReturnOfTheEarlierFile(t *testing.T) {
	r := startConfigured(t, "timeout 400\n")
	r.send("", "CONFIG SET timeout 500", "CONFIG REWRITE")
	require.NoError(t, os.WriteFile(r.path, []byte("timeout 400\n"), 0o600))
	r.restart()
	r.expect("", "CONFIG GET timeout", ":500")
}

func TestRewriteRemovesThePassword(t *testing.T) {
	r := startConfigured(t, "requirepass first\n")
	db := redis.NewClient(&redis.Options{Addr: r.ClientsAddr(), Password: "first", PoolSize: 1, ReadTimeout: testTimeout})
	defer db.Close()
	require.NoError(t, db.ConfigSet(t.Context(), "requirepass", "").Err())
	require.NoError(t, db.ConfigRewrite(t.Context()).Err())
	r.expectFile("")
	r.restart()
	require.Equal(t, r.RequiresPassword(), false)
}

func TestRewriteOmitsWhatWouldPreventTheStart(t *testing.T) {
	password := require.WriteTempFile(t, "first")
	users := require.WriteTempFile(t, "user default on >first ~* &* +@all -keys\n")
	for _, flags := range [][]string{{"--requirepass-file", password}, {"--users-file", users}} {
		r := startConfigured(t, "", flags...)
		r.send("first", "CONFIG SET timeout 500 requirepass second busy-reply-threshold 999999999999")
		r.expect("second", "CONFIG REWRITE", "except busy-reply-threshold (a start would refuse its value), requirepass (")
		r.expectFile("timeout 500\n")
		r.restart()
		r.expect("second", "CONFIG GET timeout", ":500")
	}
}

func TestRewriteFailsWithoutAFile(t *testing.T) {
	r := startConfigured(t, "")
	require.NoError(t, os.Remove(r.path))
	r.expect("", "CONFIG REWRITE", "no such file or directory. CONFIG SET has already stored each change")
	r.Router = startReal(t, testConfig(vfs.NewMem()))
	r.expect("", "CONFIG REWRITE", "ERR The server is running without a config file. CONFIG SET has already stored")
}

func TestJournalHasNoPassword(t *testing.T) {
	r := startConfigured(t, "requirepass hunter1\n")
	r.send("hunter1", "CONFIG SET requirepass hunter2")
	r.send("hunter2", "CONFIG REWRITE", "CONFIG SET requirepass hunter3")
	for range 2 {
		rows, err := r.currentJournal().Settings()
		require.NoError(t, err)
		for name, row := range rows {
			if strings.Contains(row, "hunter") {
				t.Errorf("the row %s is %q", name, row)
			}
		}
		r.restart()
		r.expect("hunter3", "PING", "PONG")
		r.expect("hunter2", "PING", "WRONGPASS")
		require.Equal(t, strings.Join(r.front.port.Load().ChangedSettings(), " "), "requirepass")
	}
}
