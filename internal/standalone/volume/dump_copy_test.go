package volume

import (
	"context"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/router/children"
	"github.com/distributedstorage/ds/internal/test/require"
)

const basePath = logDir + "/appendonly.aof.1.base.rdb"

// runAppendOnlyStore is runQuietStore with appendonly yes.
func runAppendOnlyStore(t *testing.T, use func(*testing.T, *model)) {
	runQuietStore(t, func(t *testing.T, m *model) {
		m.settings.AppendOnly, m.settings.Redis.AppendOnly = true, true
		m.keeper.takeOverLog()
		use(t, m)
	})
}

func expectCopyOfDump(t *testing.T, m *model) {
	t.Helper()
	durable := m.disk.cloneSynced()
	require.Equal(t, decodeDump(durable.read(dumpPath)), m.value)
	require.Equal(t, durable.read(logPath), durable.read(dumpPath)+dump.Marker)
	if m.keeper.isRewriteRecent() {
		require.Equal(t, durable.read(basePath), durable.read(logPath))
	} else { // a job that has asked for no rewrite must fail
		require.Equal(t, len(durable.list(logDir)), 0)
	}
}

func TestAppendOnlyFileFollowsEachDump(t *testing.T) {
	for _, name := range []string{"save rule", "SAVE", "SAVE through a link"} {
		for _, lacksLinks := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", without hard links: ", lacksLinks), func(t *testing.T) {
				runAppendOnlyStore(t, func(t *testing.T, m *model) {
					m.keeper.externalDump, m.disk.lacksLinks = dumpStarts[name].isLinked, lacksLinks
					for range 3 {
						m.write()
						require.NoError(t, dumpStarts[name].run(m))
						expectCopyOfDump(t, m)
					}
					require.Equal(t, len(m.disk.list(dataDir+"/"+KeptDir)), 0)
					require.Equal(t, m.keeper.DescribeLog().Rewrites, 0)
				})
			})
		}
	}
}

func TestDumpCreatesNoAppendOnlyFile(t *testing.T) {
	runQuietStore(t, func(t *testing.T, m *model) {
		require.NoError(t, m.saveQuietly())
		require.Equal(t, len(m.readRedisFiles()), 1)
	})
}

// A store that gets no write never writes another dump.
func TestAppendOnlyFileHasKeysAfterARestart(t *testing.T) {
	runAppendOnlyStore(t, func(t *testing.T, m *model) {
		m.stop()
		m.endProcess()
		m.tryStart()
		m.tick()
		expectCopyOfDump(t, m)
	})
}

func TestAppendOnlyFileFollowsNoForeignDump(t *testing.T) {
	runAppendOnlyStore(t, func(t *testing.T, m *model) {
		m.stop()
		m.endProcess()
		m.tryStart()
		m.disk.write(dumpPath, encodeDump(100))
		m.tick()
		require.Equal(t, m.disk.read(logPath), dump.Marker)
	})
}

func TestDirectoryStaysWhileAJobCopiesIt(t *testing.T) {
	runAppendOnlyStore(t, func(t *testing.T, m *model) {
		m.keeper.RequestRewrite()
		m.tick()
		m.write()
		m.keeper.fs = processFS{m.disk, func() bool {
			require.Equal(t, len(m.disk.list(logDir)), 2)
			return m.step()
		}, nil}
		require.NoError(t, m.saveQuietly())
		expectCopyOfDump(t, m)
	})
}

// No job has asked for the copy, so its end is no failed rewrite.
func TestCopyOfTheDumpGivesUpItsSpaceAtOnce(t *testing.T) {
	for name, lackRoom := range map[string]func(*testing.T, *model){
		"for writes": func(_ *testing.T, m *model) { m.disk.isFull = true },
		"for its successor": func(t *testing.T, m *model) {
			m.disk.isFull = true
			require.NoError(t, m.saveQuietly())
			m.disk.isFull = false
		},
		"for the dump": func(_ *testing.T, m *model) {
			m.settings.SaveRules = everySecond
			m.keeper.env.writeDump = func(context.Context, string, bool) (int64, error) { return 0, children.ErrNoRoom }
			m.tick()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runAppendOnlyStore(t, func(t *testing.T, m *model) {
				require.NoError(t, m.saveQuietly())
				m.tick()
				expectCopyOfDump(t, m)
				m.write()
				lackRoom(t, m)
				expectRewrite(t, m, false, false)
			})
		})
	}
}
