package integration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sampledata"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const configuredPassword, changedPassword = "configured", "changed"

// Each sample in testdata/passwords has the volume of a store in one container, whose password a client has changed.
// The journal has the hash of that password. The server's memo has a function library, and records that the store
// needs a password. Never regenerate the sample of a published release: if this test fails, existing data is exposed
// or cannot be opened.
func TestSampleOfAPassword(t *testing.T) {
	t.Parallel()
	if *sampleRelease != "" {
		writePasswordSample(t, filepath.Join("testdata", "passwords", *sampleRelease+".tar.xz"))
	}
	files, _ := filepath.Glob("testdata/passwords/*.tar.xz")
	if len(files) == 0 {
		t.Fatal("there is no sample")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".tar.xz"), func(t *testing.T) {
			t.Parallel()
			checkChangedPassword(t, file)
			checkMemo(t, file)
		})
	}
}

func checkChangedPassword(t *testing.T, file string) {
	dir := t.TempDir()
	runTar(t, "-xJf", file, "-C", dir)
	p := startWithPassword(t, binaries, dir)
	require.ErrorContains(t, logIn(t, p, configuredPassword).Ping(t.Context()).Err(), "WRONGPASS")
	sampledata.AllTypes("protected").Check(t, logIn(t, p, changedPassword))
	require.NoError(t, p.Stop())
}

// checkMemo starts the sample without its journal.
func checkMemo(t *testing.T, file string) {
	dir := t.TempDir()
	runTar(t, "-xJf", file, "-C", dir)
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "data", config.RouterDir)))
	open := defineOneProcess(t, binaries, dir, "--adopt", "true")
	require.NoError(t, open.Start())
	require.Success(t)(open.WaitForLog(t.Context(), "this store needed a password"))
	open.Close()

	p := startWithPassword(t, binaries, dir, "--adopt", "true")
	db := logIn(t, p, configuredPassword)
	require.Equal(t, db.FCall(t.Context(), "remembered", nil).Val(), any("yes"))
	sampledata.AllTypes("protected").Check(t, db)
	require.NoError(t, p.Stop())
}

func writePasswordSample(t *testing.T, file string) {
	if _, err := os.Stat(file); err == nil {
		t.Fatalf("%s exists", file)
	}
	dir := t.TempDir()
	p := startWithPassword(t, binariesOf(lastRelease(t)), dir)
	db := logIn(t, p, configuredPassword)
	sampledata.AllTypes("protected").Write(t, db)
	const library = "#!lua name=memo\nredis.register_function('remembered', function() return 'yes' end)"
	require.NoError(t, db.FunctionLoad(t.Context(), library).Err())
	require.NoError(t, db.ConfigSet(t.Context(), "requirepass", changedPassword).Err())
	require.NoError(t, p.Stop())
	packSample(t, file, dir)
}

func startWithPassword(t *testing.T, b testbed.Binaries, dir string, flags ...string) *testbed.Program {
	t.Helper()
	p := defineOneProcess(t, b, dir, append(flags, "--requirepass", configuredPassword, "--table-budget", "8MiB")...)
	require.NoError(t, p.Start())
	require.Success(t)(p.WaitForLog(t.Context(), "Ready to accept connections"))
	return p
}

func logIn(t *testing.T, p *testbed.Program, password string) *redis.Client {
	db := redis.NewClient(&redis.Options{Addr: p.Flag("--clients"), Password: password, ReadTimeout: waitTimeout})
	t.Cleanup(func() { db.Close() })
	return db
}
