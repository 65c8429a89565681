package integration

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// sharedVolume is a directory on which Redis and the one-container store take turns, with the same
// directives.
type sharedVolume struct {
	t          *testing.T
	dir        string
	directives []string
	process    *testbed.Program // the latest one
	db         *redis.Client
}

func newSharedVolume(t *testing.T, directives ...string) *sharedVolume {
	return &sharedVolume{t: t, dir: t.TempDir(), directives: directives}
}

// start reports whether the program serves.
func (v *sharedVolume) start(binary string, args ...string) bool {
	address := testbed.FreePort()
	place := []string{"--dir", v.dir, "--bind", "127.0.0.1", "--port", strconv.Itoa(int(address.Port()))}
	v.process = &testbed.Program{Name: binary, Binary: binary, Args: slices.Concat(place, v.directives, args)}
	require.NoError(v.t, v.process.Start())
	v.t.Cleanup(v.process.Close)
	db := redis.NewClient(&redis.Options{Addr: address.String(), MaxRetries: -1, ReadTimeout: waitTimeout})
	v.t.Cleanup(func() { _ = db.Close() })
	v.db = db
	_, err := v.process.WaitForLog(v.t.Context(), "Ready to accept connections")
	if v.process.Running() {
		require.NoError(v.t, err)
	}
	return err == nil
}

func (v *sharedVolume) startRedis() bool {
	return v.start(difftest.Need(v.t, "redis-server", "redis-server"))
}

func (v *sharedVolume) startStore(args ...string) bool {
	program := filepath.Join(v.t.TempDir(), "redis-server")
	require.NoError(v.t, os.Symlink(binaries.Dsctl, program))
	args = append(args, "--ops", testbed.FreePort().String(), "--table-budget", "8MiB", "--final-dump-seconds", "600")
	return v.start(program, append(args, "--databases", "2")...) // a dump scans each database
}

func (v *sharedVolume) expect(condition bool, what string) {
	v.t.Helper()
	if !condition {
		v.t.Fatalf("expected: %s\n%s", what, v.process.Tail(20))
	}
}

func (v *sharedVolume) hasLogged(text string) bool {
	return strings.Contains(v.process.Tail(200), text)
}

func (v *sharedVolume) send(commands ...string) {
	v.t.Helper()
	sendCommands(v.t, v.db.Options().Addr, commands...)
}

func (v *sharedVolume) stop() { require.NoError(v.t, v.process.Stop()) }

func (v *sharedVolume) dumpPath() string { return filepath.Join(v.dir, "dump.rdb") }

func (v *sharedVolume) putDump(contents []byte) {
	require.NoError(v.t, os.WriteFile(v.dumpPath(), contents, 0o600))
}

func (v *sharedVolume) listKept(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(v.dir, "kept", pattern))
	return paths
}

func (v *sharedVolume) expectValue(want string) {
	v.t.Helper()
	got, err := v.db.Get(v.t.Context(), "k").Result()
	if err != redis.Nil {
		require.NoError(v.t, err)
	}
	v.expect(got == want, "the value "+strconv.Quote(want)+", not "+strconv.Quote(got))
}
