package integration

import (
	"os"
	"path/filepath"
	"testing"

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
	v.putDump(backup)
	v.expect(v.startStore("--use-data", "redis"), "a start")
	v.expectValue("later")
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
}
