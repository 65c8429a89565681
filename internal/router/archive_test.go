package router

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

// installDsctl makes a shell script the router's dsctl.
func installDsctl(t *testing.T, script string) {
	require.SkipInQuickRun(t, "starts a shell")
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "dsctl"), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestArchiveAlarmSurvivesARestart(t *testing.T) {
	var ahead atomic.Int64
	cfg, began := testConfig(vfs.NewMem()), time.Now()
	cfg.Wall = func() time.Time { return began.Add(time.Duration(ahead.Load())) }
	r := startReal(t, cfg)
	isLate := func() bool {
		var report health.Report
		require.Eventually(t, "a whole report", func() bool { report = r.Report(t.Context(), false); return report.Backup != nil })
		return slices.ContainsFunc(report.Problems, func(p health.Problem) bool { return p.Say == "The archive is late" })
	}
	restart := func() {
		r.TurnOff()
		r = startReal(t, cfg)
	}
	require.Equal(t, runCommand(t, r, "", "DS ARCHIVE REPORT {}"), "ERR invalid report: it has no location")
	require.Equal(t, runCommand(t, r, "", fmt.Sprintf(`DS ARCHIVE REPORT {"location":"s3://b","newest":%d}`, began.UnixMilli())), "OK")
	restart()
	require.Equal(t, isLate(), false)
	ahead.Store(int64(time.Minute))
	require.Equal(t, isLate(), true)
	restart()
	require.Equal(t, strings.Contains(runCommand(t, r, "", "DS ARCHIVE STATUS"), `"late":true`), true)
	require.Equal(t, runCommand(t, r, "", "DS ARCHIVE FORGET"), "OK")
	restart()
	require.Equal(t, runCommand(t, r, "", "DS ARCHIVE STATUS"), "redis: nil")
}

// An archiver fails if it is stopped while the bucket is unreachable, because its spool is not uploaded.
func TestStoppedArchiverIsNotRestarted(t *testing.T) {
	dir := t.TempDir()
	installDsctl(t, fmt.Sprintf("until [ -e %q/stopped ]; do sleep 0.05; done; exit 2", dir))
	cfg := testConfig(vfs.NewMem())
	core, logs := observer.New(zap.WarnLevel)
	cfg.Archive, cfg.Log = "s3://b", zap.New(core)
	r := startReal(t, cfg)
	require.Eventually(t, "the watch", func() bool { return runCommand(t, r, "", "DS ARCHIVE STATUS") != "redis: nil" })
	require.Equal(t, runCommand(t, r, "", "DS ARCHIVE FORGET"), "OK")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "stopped"), nil, 0o600))
	require.Eventually(t, "the exit", func() bool { return logs.FilterMessageSnippet("the archive").Len() > 0 })
	require.Equal(t, logs.FilterMessageSnippet("the archive was stopped").Len(), 1)
	require.Equal(t, runCommand(t, r, "", "DS ARCHIVE STATUS"), "redis: nil")
}

func TestOnlyForgettingAnArchiveWaitsForTheDisk(t *testing.T) {
	d := newFaultyDisk("")
	r := startReal(t, testConfig(d))
	d.broken.Store(true)
	defer d.broken.Store(false)
	require.Equal(t, runCommand(t, r, "", `DS ARCHIVE REPORT {"location":"s3://b"}`), "OK")
	require.Equal(t, runCommand(t, r, "", "DS ARCHIVE FORGET"), "EOF")
}
