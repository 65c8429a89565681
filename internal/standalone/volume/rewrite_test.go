package volume

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/ops/redisconf"
	"github.com/distributedstorage/ds/internal/router/children"
	"github.com/distributedstorage/ds/internal/test/require"
)

// runQuietStore runs a model's store with one key. It has no crashes, and only the writes and failures of the test.
func runQuietStore(t *testing.T, use func(*testing.T, *model)) {
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(firstDay))
		m := newModel(0)
		m.tryStart()
		m.keeper.env.writeDump = func(_ context.Context, file string, _ bool) (int64, error) {
			m.disk.writeDurably(file, encodeDump(m.value))
			return 1, nil
		}
		m.write()
		use(t, m)
	})
}

func TestStopRightAfterAppendOnlyIsEnabled(t *testing.T) {
	for name, stop := range map[string]func(*model) error{
		"signal":        func(m *model) error { m.stop(); return nil },
		"SHUTDOWN SAVE": func(m *model) error { return m.keeper.RunFinalSave(context.Background(), nil) },
	} {
		t.Run(name, func(t *testing.T) {
			runQuietStore(t, func(t *testing.T, m *model) {
				m.settings.AppendOnly = true
				require.NoError(t, stop(m))
				require.Equal(t, m.disk.read(logPath), encodeDump(m.value))
			})
		})
	}
}

// expectRewrite runs a tick, and checks whether the volume and INFO have a rewrite, and the status of the latest one.
func expectRewrite(t *testing.T, m *model, exists, failed bool) {
	t.Helper()
	m.tick()
	status := m.keeper.DescribeLog()
	require.Equal(t, m.disk.read(logPath) != dump.Marker, exists)
	require.Equal(t, len(m.disk.list(logDir)) > 0, exists && m.keeper.isRewriteRecent())
	require.Equal(t, status.Bytes > 0, exists)
	require.Equal(t, status.Failed, failed)
	require.Equal(t, len(m.disk.list(dataDir+"/"+KeptDir)), 0)
}

func TestRewriteLeavesItsSpaceToClients(t *testing.T) {
	runQuietStore(t, func(t *testing.T, m *model) {
		m.keeper.RequestRewrite()
		expectRewrite(t, m, true, false)
		m.disk.isFull = true
		expectRewrite(t, m, false, true) // a job may be about to copy it

		m.disk.isFull = false
		m.keeper.RequestRewrite()
		expectRewrite(t, m, true, false)
		<-time.After(2 * time.Hour)
		expectRewrite(t, m, true, false)
		m.disk.isFull = true
		expectRewrite(t, m, false, false)
	})
}

func TestOldRewriteLeavesItsSpaceToTheDump(t *testing.T) {
	runQuietStore(t, func(t *testing.T, m *model) {
		m.keeper.RequestRewrite()
		expectRewrite(t, m, true, false)
		m.settings.SaveRules = redisconf.SaveRules{{Seconds: 1, Changes: 1}}
		m.keeper.env.writeDump = func(context.Context, string, bool) (int64, error) { return 0, children.ErrNoRoom }
		expectRewrite(t, m, true, false)
		expectRewrite(t, m, true, false)
		<-time.After(2 * time.Hour)
		expectRewrite(t, m, false, false)
	})
}

// A rewrite that has begun lacks later writes, so it can't serve a job that asks after them.
func TestRequestDuringARewriteGetsAnother(t *testing.T) {
	for name, request := range map[string]func(*model){
		"BGREWRITEAOF":              func(m *model) { m.keeper.RequestRewrite() },
		"CONFIG SET appendonly yes": func(m *model) { m.settings.AppendOnlyRequests++ },
	} {
		t.Run(name, func(t *testing.T) {
			runQuietStore(t, func(t *testing.T, m *model) {
				m.duringNextDump(func(context.Context) error {
					m.write()
					request(m)
					return nil
				})
				request(m)
				m.tick()
				require.Equal(t, m.keeper.DescribeLog().Rewriting, true)
				m.tick()
				require.Equal(t, m.keeper.DescribeLog().Rewriting, false)
				require.Equal(t, decodeDump(m.disk.read(logPath)), m.value)
			})
		})
	}
}

// A job that copies the directory must get the keys of its own rewrite, or fail.
func TestDirectoryOfAnEarlierRewriteIsDeleted(t *testing.T) {
	for name, outdate := range map[string]func(*model){
		"after an hour": func(*model) { <-time.After(time.Hour) },
		"after a restart": func(m *model) {
			m.endProcess()
			m.tryStart()
		},
		"after a failed rewrite": func(m *model) {
			m.keeper.env.writeDump = func(context.Context, string, bool) (int64, error) { return 0, children.ErrNoRoom }
			m.keeper.RequestRewrite()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runQuietStore(t, func(t *testing.T, m *model) {
				m.keeper.RequestRewrite()
				expectRewrite(t, m, true, false)
				rewritten := m.disk.read(basePath)
				m.write()
				outdate(m)
				m.tick()
				require.Equal(t, len(m.disk.list(logDir)), 0)
				require.Equal(t, m.disk.read(logPath), rewritten)
				require.Equal(t, len(m.disk.list(dataDir+"/"+KeptDir)), 0)
			})
		})
	}
}

func TestAppendOnlyFileHasKeysWithoutSaveRules(t *testing.T) {
	runAppendOnlyStore(t, func(t *testing.T, m *model) {
		expectRewritesAfter := func(wait time.Duration, want int64) {
			t.Helper()
			<-time.After(wait)
			m.tick()
			require.Equal(t, m.keeper.DescribeLog().Rewrites, want)
		}
		for rewrites := range int64(2) {
			m.write()
			expectRewritesAfter(time.Minute, rewrites)
			expectRewritesAfter(time.Hour, rewrites+1)
			require.Equal(t, decodeDump(m.disk.read(logPath)), m.value)
			require.Equal(t, len(m.readRedisFiles()), 1)
		}
		expectRewritesAfter(time.Hour, 2) // nothing has changed
		m.settings.AppendOnly = false
		m.write()
		expectRewritesAfter(time.Hour, 2)
	})
}
