package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Without a final dump, the latest backup has the same contents as the file that it replaces.
func TestSharedVolumeRestoresItsLastDump(t *testing.T) {
	t.Parallel()
	v := newSharedVolume(t, "--save", "")
	v.expect(v.startStore(), "a start")
	v.send("SET k good", "SAVE", "SET k bad")
	backup := require.ReadFile(t, v.dumpPath())
	v.stop()

	v.putDump(backup[:len(backup)-3])
	v.expect(!v.startStore("--use-data", "redis") && v.hasLogged("can't be imported"), "the restore of a corrupt file fails")
	v.putDump(backup)
	v.expect(v.startStore("--use-data", "redis"), "a start")
	v.expectValue("good")

	t.Log("a setting that was left in place undoes no write")
	v.send("SET k later")
	v.process.Kill()
	v.expect(v.startStore("--use-data", "redis"), "a start")
	v.expectValue("later")

	t.Log("without the setting, the restore is refused")
	v.process.Kill()
	v.putDump(backup)
	v.expect(!v.startStore() && v.hasLogged("two data sets"), "a refusal")
}

// After a kill, only the store's own files show whether it has a key.
func TestSharedVolumeImportsIntoAnEmptyStore(t *testing.T) {
	t.Parallel()
	old := newSharedVolume(t)
	old.expect(old.startRedis(), "a start")
	old.send("SET k backup", "SAVE")
	for _, isUsed := range []bool{false, true} {
		v := newSharedVolume(t)
		v.expect(v.startStore(), "a start")
		if isUsed {
			v.send("SET k new")
		}
		v.process.Kill()
		v.putDump(require.ReadFile(t, old.dumpPath()))
		v.expect(v.startStore() != isUsed, "a refusal exactly if the store has a key")
		if !isUsed {
			v.expectValue("backup")
		}
	}
}

func TestSharedVolumeImportsADumpThatArrivedWhileItRan(t *testing.T) {
	t.Parallel()
	old := newSharedVolume(t)
	old.expect(old.startRedis(), "a start")
	old.send("SET k backup", "SAVE")
	for _, commands := range [][]string{{"PING"}, {"SET k trial", "FLUSHALL"}} {
		v := newSharedVolume(t, "--appendonly", "yes")
		v.expect(v.startStore(), "a start")
		v.send(commands...)
		v.putDump(require.ReadFile(t, old.dumpPath()))
		require.Success(t)(v.process.WaitForLog(t.Context(), "restart the store to import it"))
		v.stop()
		v.expect(v.startStore(), "a start")
		v.expectValue("backup")
		v.stop()
	}
}

func (v *sharedVolume) readPersistence(field string) string {
	return v.db.InfoMap(v.t.Context(), "persistence").Item("Persistence", field)
}

// awaitRewrite returns its status.
func (v *sharedVolume) awaitRewrite() string {
	hasEnded := func() bool { return v.readPersistence("aof_rewrite_in_progress") == "0" }
	require.Eventually(v.t, "the end of the rewrite", hasEnded)
	return v.readPersistence("aof_last_bgrewrite_status")
}

func TestSharedVolumeRewritesTheAppendOnlyFile(t *testing.T) {
	t.Parallel()
	v := newSharedVolume(t, "--save", "")
	v.expect(v.startStore(), "a start")
	require.Equal(t, v.readPersistence("aof_enabled"), "1")
	require.Equal(t, v.db.ConfigGet(t.Context(), "appendonly").Val()["appendonly"], "yes")
	obstacle := filepath.Join(v.dir, "appendonly.aof.part")
	require.NoError(t, os.MkdirAll(filepath.Join(obstacle, "file"), 0o700))
	v.send("SET k first", "CONFIG SET appendonly yes")
	require.Equal(t, v.awaitRewrite(), "err")
	require.Equal(t, v.readPersistence("aof_enabled"), "1")
	require.NoError(t, os.RemoveAll(obstacle))
	v.send("SET k copied", "BGREWRITEAOF")
	require.Equal(t, v.awaitRewrite(), "ok")
	v.send("SET k later")

	for _, name := range []string{"appendonly.aof", "appendonlydir"} {
		copied := newSharedVolume(t, "--appendonly", "yes")
		require.NoError(t, exec.Command("cp", "-r", filepath.Join(v.dir, name), copied.dir).Run())
		copied.expect(!copied.startRedis() && copied.hasLogged("Bad file format"), "Redis refuses the stale "+name)
		copied.expect(copied.startStore(), "a start")
		copied.expectValue("copied")
	}

	v.stop()
	v.directives = []string{"--appendonly", "yes"}
	v.expect(v.startRedis(), "Redis loads the file of a stop")
	v.expectValue("later")
}

func TestSharedVolumeCopiesEachDumpToTheAppendOnlyFile(t *testing.T) {
	t.Parallel()
	v := newSharedVolume(t, "--appendonly", "yes")
	v.expect(v.startStore(), "a start")
	v.send("SET k backup", "SAVE")
	backup := filepath.Join(t.TempDir(), "backup.rdb")
	require.NoError(t, exec.Command("cp", v.dumpPath(), backup).Run())
	v.send("SET k copied", "SAVE", "SET k later")
	_, err := os.Stat(filepath.Join(v.dir, "appendonlydir"))
	require.ErrorIs(t, err, os.ErrNotExist)
	copied := newSharedVolume(t, "--appendonly", "yes")
	require.NoError(t, exec.Command("cp", filepath.Join(v.dir, "appendonly.aof"), copied.dir).Run())
	copied.expect(!copied.startRedis() && copied.hasLogged("Bad file format"), "Redis refuses the stale file")
	copied.expect(copied.startStore(), "a start")
	copied.expectValue("copied")

	t.Log("a restore that overwrites the dump in place leaves the marker")
	v.process.Kill()
	require.NoError(t, exec.Command("cp", backup, v.dumpPath()).Run())
	v.expect(!v.startRedis() && v.hasLogged("Bad file format"), "Redis refuses to start")
	v.expect(!v.startStore() && v.hasLogged("two data sets"), "a refusal")
	v.expect(v.startStore("--use-data", "redis"), "a start")
	v.expectValue("backup")
}

func TestSharedVolumeKeepsTheDumpReadableForJobs(t *testing.T) {
	t.Parallel()
	v := newSharedVolume(t, "--save", "")
	v.expect(v.startStore(), "a start")
	v.send("SAVE")
	require.NoError(t, os.Chmod(v.dumpPath(), 0o644))
	v.send("SAVE")
	info, err := os.Stat(v.dumpPath())
	require.NoError(t, err)
	require.Equal(t, info.Mode().Perm(), 0o644)
}

func TestSharedVolumeNamesTheRepairOfAnAppendOnlyFile(t *testing.T) {
	t.Parallel()
	v := newSharedVolume(t, "--appendonly", "yes")
	afterPowerLoss := "*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n\x00\x00\x00\x00"
	require.NoError(t, os.WriteFile(filepath.Join(v.dir, "appendonly.aof"), []byte(afterPowerLoss), 0o600))
	v.expect(!v.startStore() && v.hasLogged("redis-check-aof --fix"), "a refusal with a remedy")
	entries, err := os.ReadDir(v.dir)
	v.expect(err == nil && len(entries) == 1, "no new file")
}

func TestSharedVolumeDoesNotStartEmptyBesideData(t *testing.T) {
	t.Parallel()
	for name, contents := range map[string]string{
		"dump-summary.dfs": "REDIS0009", "backup.rdb": "REDIS0009", "appendonly.aof": dump.Marker,
	} {
		v := newSharedVolume(t, "--save", "")
		require.NoError(t, os.WriteFile(filepath.Join(v.dir, name), []byte(contents), 0o600))
		v.expect(!v.startStore() && v.hasLogged(name) && v.hasLogged("DS_USE_DATA=store"), "a refusal that names "+name)
		entries, err := os.ReadDir(v.dir)
		v.expect(err == nil && len(entries) == 1, "no new file")

		v.expect(v.startStore("--use-data", "store"), "an empty start")
		v.send("SET k new")
		v.stop()
		v.expect(v.startStore(), "a start of the existing store beside "+name)
		v.expectValue("new")
		v.stop()
	}
}
