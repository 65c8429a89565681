package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/ops/redisconf"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestOriginOfADump(t *testing.T) {
	const written, lastWrite = 7, 50
	old, recent := DumpHeader{Created: time.Unix(99, 0)}, DumpHeader{Created: time.Unix(100, 0)}
	during, after := attributes{changed: lastWrite}, attributes{changed: lastWrite + 1}
	rewritten := attributes{modified: lastWrite + 1, changed: lastWrite + 1}
	killed := findings{recordModified: written, lastWrite: lastWrite}
	stopped, copied := killed, killed
	stopped.journal, copied.recordModified = "stopped", written+1
	salvaged := copied
	salvaged.salvage = true
	for name, c := range map[string]struct {
		volume findings
		dump   foundFile
		want   origin
	}{
		"deleted":                   {killed, foundFile{}, known},
		"killed before the rename":  {killed, foundFile{sum: "last"}, known},
		"killed after the rename":   {killed, foundFile{sum: "next", attributes: attributes{modified: 3}}, known},
		"last dump put back":        {killed, foundFile{sum: "last", attributes: rewritten}, replaced},
		"last dump in a copy":       {copied, foundFile{sum: "last", attributes: rewritten}, known},
		"seed":                      {stopped, foundFile{sum: "seed"}, seed},
		"job or release 0.4.0":      {killed, foundFile{sum: "x", header: recent, attributes: during}, concurrent},
		"restored after a stop":     {stopped, foundFile{sum: "x", header: recent, attributes: during}, replaced},
		"restored after a kill":     {killed, foundFile{sum: "x", header: recent, attributes: after}, replaced},
		"restored, and then copied": {copied, foundFile{sum: "x", header: recent, attributes: during}, replaced},
		"Redis, clock set back":     {killed, foundFile{sum: "x", header: DumpHeader{recent.Created, true}}, replaced},
		"earlier in a live copy":    {salvaged, foundFile{sum: "earlier", header: old, attributes: after}, concurrent},
		"later in a live copy":      {salvaged, foundFile{sum: "x", header: recent, attributes: after}, concurrent},
		"old backup in a live copy": {salvaged, foundFile{sum: "x", header: old}, replaced},
	} {
		r := &record{
			Dump: "last", Next: "next", NextModified: 3, SeedDump: "seed", Earlier: []checksum{"earlier"},
			UnseenFrom: 100, Journal: "stopped", Written: written,
		}
		c.volume.dump = c.dump
		if got, _ := classifyFiles(r, c.volume); got != c.want {
			t.Errorf("%s: origin %d, want %d", name, got, c.want)
		}
	}
}

func TestOriginOfADumpThatWasUnreadable(t *testing.T) {
	r := &record{Dump: unreadable, Bytes: 50, Journal: "stopped"}
	for bytes, want := range map[int64]origin{50: concurrent, 51: replaced} {
		dump := foundFile{sum: "x", attributes: attributes{bytes: bytes}}
		got, _ := classifyFiles(r, findings{dump: dump, journal: "stopped"})
		require.Equal(t, got, want)
	}
}

func TestMarkerIsThatOfEarlierReleases(t *testing.T) { require.Equal(t, markerSum, "747378079eb14194") }

func TestSchedule(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	s := schedule{savedAt: at(0)}
	expect := func(seconds, unsaved int64, starts, overdue bool) {
		t.Helper()
		s.applyRules(at(seconds), redisconf.SaveRules{{Seconds: 100, Changes: 1}, {Seconds: 1, Changes: 5}}, unsaved)
		require.Equal(t, s.mayStart(at(seconds)), starts)
		require.Equal(t, s.isOverdue(at(seconds)), overdue)
	}
	expect(99, 4, false, false)
	expect(100, 0, false, false)
	expect(100, 1, true, false)
	s.recordDump(at(110))
	s.recordAttempt(at(100), at(110), nil)
	expect(111, 5, false, false)
	expect(199, 5, false, true) // 10 s of 100
	expect(200, 5, true, true)
	s.recordDump(at(200))
	s.recordAttempt(at(201), at(201), errors.New("failed"))
	expect(205, 5, false, true)
	expect(206, 5, true, true)
	s.recordDump(at(30_000))
	s.recordAttempt(at(206), at(30_000), nil) // the machine was suspended
	expect(30_899, 5, false, false)
	expect(30_900, 5, true, false)
}

func TestTheLastAndTheLargestDumpStay(t *testing.T) {
	require.Equal(t, fmt.Sprint(selectSurplus([]lossDump{{1, 5}, {2, 900}, {3, 7}, {4, 1}})), "[{1 5} {3 7}]")
	const later = 2 * incidentMillis
	require.Equal(t, fmt.Sprint(selectSurplus([]lossDump{{1, 900}, {2, 800}, {later, 700}, {later + 1, 1}})), "[{2 800}]")
}

func TestADamagedRecordIsNotBelieved(t *testing.T) {
	dir := t.TempDir()
	v := layout{fs: host, data: dir}
	require.NoError(t, v.writeRecord(dir, record{Dump: "abc"}))
	require.Equal(t, v.readRecord().Dump, "abc")
	path := filepath.Join(dir, RecordFile)
	text := require.ReadFile(t, path)
	text[len(`{"Record":{"Dump":"`)] ^= 2
	require.NoError(t, os.WriteFile(path, text, 0o600))
	require.Equal(t, v.readRecord(), nil)
}
