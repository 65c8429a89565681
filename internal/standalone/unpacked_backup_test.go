package standalone

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/test/require"
)

// backedUpVolume is the volume of a one-container store without save rules.
type backedUpVolume struct{ sampleVolume }

func newBackedUpVolume(t *testing.T) backedUpVolume {
	require.SkipInQuickRun(t, "starts tar")
	return backedUpVolume{sampleVolume{t, t.TempDir()}}
}

func (v backedUpVolume) start(choice config.DataChoice, use func(sampleSession), flags ...string) error {
	settings := v.parse(flags...)
	settings.KeepsRedisFiles, settings.SaveRules, settings.UseData = true, nil, choice
	return v.runWith(settings, use)
}

func (v backedUpVolume) serve(use func(sampleSession)) {
	v.Helper()
	require.NoError(v, v.start(config.UseNeither, use))
}

// pack returns an archive of the volume.
func (v backedUpVolume) pack(options ...string) string {
	archive := filepath.Join(v.TempDir(), "volume.tar")
	err := exec.Command("tar", append(options, "--exclude=ballast*", "-cf", archive, "-C", v.dir, ".")...).Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 { // 1: a file has changed
		require.NoError(v, err)
	}
	return archive
}

func (v backedUpVolume) unpack(archive string) {
	require.NoError(v, exec.Command("tar", "-xf", archive, "-C", v.dir).Run())
}

// packRunning returns an archive of the running store, once its inventory is current.
func (v backedUpVolume) packRunning(s sampleSession) string {
	require.Eventually(v, "the inventory of this run", func() bool {
		inv := readInventory(&s.store.settings)
		files, _ := listNodeFiles(&s.store.settings)
		return !inv.Stopped && slices.Equal(inv.Files, files) && len(inv.listOtherMarks()) == 0
	})
	return v.pack()
}

func (s sampleSession) writeGoodKeys() { s.call("MSET", "changed", "good", "deleted", "good") }

func (s sampleSession) writeGoodKeysAndDump() {
	s.writeGoodKeys()
	s.writeDump()
}

func (s sampleSession) causeAccident() {
	s.call("SET", "changed", "bad")
	s.call("SET", "added", "bad")
	s.call("DEL", "deleted")
}

// causeLongAccident also fills several segments.
func (s sampleSession) causeLongAccident() {
	for i := range 12 { // an equal value would not be written again
		s.call("SET", "added", strings.Repeat(string(rune('a'+i)), 1<<20))
	}
	s.causeAccident()
}

func (s sampleSession) requireGoodKeys() {
	s.Helper()
	found := fmt.Sprint(s.call("GET", "changed").Text, s.call("GET", "deleted").Text, s.call("GET", "added").IsNull())
	require.Equal(s, found, "goodgoodtrue")
	require.Equal(s, s.store.Loss().Count, 0)
}

// requireRefusal returns the error of a start, which must not advise the loss of the volume.
func (v backedUpVolume) requireRefusal(choice config.DataChoice, flags ...string) error {
	v.Helper()
	err := v.start(choice, func(sampleSession) {}, flags...)
	require.ErrorContains(v, err, "does not open", "new volume")
	for _, word := range []string{"empty", "delete", "other servers"} {
		if strings.Contains(strings.ReplaceAll(err.Error(), v.dir, ""), word) {
			v.Errorf("the error has %q: %v", word, err)
		}
	}
	return err
}

func TestBackupOfStoppedStoreIsServed(t *testing.T) {
	t.Parallel()
	v, other := newBackedUpVolume(t), newBackedUpVolume(t)
	rows := filepath.Join(v.dir, config.RouterDir, config.SearchRowsFile)
	v.serve(func(s sampleSession) {
		s.writeGoodKeys()
		require.NoError(t, os.WriteFile(rows, nil, 0o600))
	})
	require.NoError(t, os.Remove(rows)) // the backup is whole without them
	archive := v.pack()
	v.serve(sampleSession.causeLongAccident)
	v.unpack(archive)
	v.serve(func(s sampleSession) {
		s.requireGoodKeys()
		s.causeAccident()
	})
	require.Equal(t, len(v.glob("kept/leftovers-*/router/OPTIONS-*")), 1)
	v.unpack(archive)
	require.NoError(t, v.start(config.UseNeither, sampleSession.requireGoodKeys, "--salvage"))

	other.serve(sampleSession.causeLongAccident)
	other.unpack(archive)
	other.serve(sampleSession.requireGoodKeys)
}

func TestOtherBackupsOfferTheirDump(t *testing.T) {
	t.Parallel()
	for name, packAndContinue := range map[string]func(backedUpVolume) string{
		"of the same run": func(v backedUpVolume) (archive string) {
			v.serve(func(s sampleSession) {
				archive = v.packRunning(s)
				s.causeLongAccident()
			})
			return archive
		},
		"without an inventory": func(v backedUpVolume) string {
			defer v.serve(sampleSession.causeAccident)
			return v.pack("--exclude=" + inventoryDir)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newBackedUpVolume(t)
			v.serve(func(s sampleSession) {
				s.writeGoodKeysAndDump()
				s.call("CONFIG", "SET", "requirepass", samplePassword)
			})
			v.unpack(packAndContinue(v))
			require.ErrorContains(t, v.requireRefusal(config.UseNeither), "--use-data redis", "2 keys, written at 20")
			require.ErrorIs(t, v.requireRefusal(config.UseNeither, "--salvage"), errMixed)
			require.NoError(t, v.start(config.UseRedis, func(s sampleSession) {
				s.requireGoodKeys()
				require.Equal(t, s.store.RequiresPassword(), true)
				s.call("SET", "later", "kept")
			}))
			require.NoError(t, v.start(config.UseRedis, func(s sampleSession) { require.Equal(t, s.call("GET", "later").Text, "kept") }))
		})
	}
}

func TestLeftoverDumpIsNotTakenForTheBackup(t *testing.T) {
	t.Parallel()
	v := newBackedUpVolume(t)
	var archive string
	v.serve(func(s sampleSession) { archive = v.packRunning(s) })
	v.serve(func(s sampleSession) {
		s.causeAccident()
		s.writeDump()
	})
	v.unpack(archive)
	require.Equal(t, strings.Contains(v.requireRefusal(config.UseRedis).Error(), "--use-data"), false)
}

// TestSalvageWarnsOfLeftovers has the files of one run of a release without an inventory. They look like damage.
func TestSalvageWarnsOfLeftovers(t *testing.T) {
	t.Parallel()
	v := newBackedUpVolume(t)
	var archive string
	v.serve(func(s sampleSession) {
		archive = v.packRunning(s)
		s.causeLongAccident()
	})
	v.unpack(archive)
	require.NoError(t, os.RemoveAll(filepath.Join(v.dir, serverDir(0), inventoryDir)))
	require.ErrorContains(t, v.requireRefusal(config.UseNeither), "a salvage may serve later data")
	core, logs := observer.New(zap.WarnLevel)
	require.NoError(t, salvageVolume(t.Context(), v.parse("--salvage", "--requirepass=secret"), zap.New(core)))
	require.Equal(t, logs.FilterMessageSnippet("later than the backup").Len(), 1)
}

// TestMirrorWithEarlierFilesIsSalvaged copies a running volume over an earlier copy, as rsync does by default.
func TestMirrorWithEarlierFilesIsSalvaged(t *testing.T) {
	t.Parallel()
	v, mirror := newBackedUpVolume(t), newBackedUpVolume(t)
	v.serve(func(sampleSession) {})
	mirror.unpack(v.pack())
	v.serve(func(s sampleSession) {
		s.call("SET", "key", "value")
		mirror.unpack(v.packRunning(s))
	})
	require.NoError(t, os.WriteFile(mirror.glob("server-0/format")[0], []byte("damaged"), 0o600))
	require.NoError(t, mirror.start(config.UseNeither, func(s sampleSession) {
		require.Equal(t, s.call("GET", "key").Text, "value")
	}, "--salvage"))
}

func TestDamagedVolumeOffersItsDump(t *testing.T) {
	t.Parallel()
	v := newBackedUpVolume(t)
	v.serve(sampleSession.writeGoodKeysAndDump)
	for _, path := range append(v.glob("router/MANIFEST-*"), v.glob("server-0/heads")...) {
		require.NoError(t, os.Remove(path))
	}
	require.ErrorContains(t, v.requireRefusal(config.UseNeither), "--salvage yes", "--use-data redis", "2 keys")
	require.NoError(t, v.start(config.UseRedis, sampleSession.requireGoodKeys))

	// A setting that was left in place must not undo the writes since the dump.
	require.NoError(t, os.Remove(v.glob("server-0/heads")[0]))
	require.Equal(t, strings.Contains(v.requireRefusal(config.UseRedis).Error(), "--use-data"), false)
}

func TestServerOfAnotherStoreIsRefused(t *testing.T) {
	t.Parallel()
	v, other := newBackedUpVolume(t), newBackedUpVolume(t)
	v.serve(sampleSession.writeGoodKeys)
	other.serve(sampleSession.causeAccident)
	require.NoError(t, os.RemoveAll(v.glob("server-0")[0]))
	require.NoError(t, os.Rename(other.glob("server-0")[0], filepath.Join(v.dir, "server-0")))
	require.ErrorIs(t, v.requireRefusal(config.UseNeither), errServerForeign)
	require.ErrorIs(t, v.start(config.UseNeither, func(sampleSession) {}, "--salvage"), errServerForeign)
}
