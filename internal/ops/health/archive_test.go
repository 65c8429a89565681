package health

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

const archiveEpoch = 1_800_000_000_000

// archiveRun drives a watch as a router does.
type archiveRun struct {
	ArchiveWatch
	now   int64
	row   string
	saves int
}

// pass lets seconds go by, and returns in how many the archive was late. A nil newest is a dead archiver.
func (r *archiveRun) pass(seconds int, newest func(now int64) int64) (late int) {
	for range seconds {
		if r.now += 1000; newest != nil {
			r.Report(Archive{Location: "s3://b", Newest: newest(r.now)}, r.now)
		}
		if row, due := r.TakeRow(r.now); due {
			r.row, r.saves = row, r.saves+1
		}
		if s := r.Status(r.now); s != nil && s.Late {
			late++
		}
	}
	return late
}

func (r *archiveRun) restart(downSeconds int64) {
	r.now += downSeconds * 1000
	r.ArchiveWatch = RestoreArchiveWatch(r.row, r.now)
}

func currentPoint(now int64) int64 { return now }

func TestArchiveIsLateAfterAMinute(t *testing.T) {
	for name, newest := range map[string]func(int64) int64{
		"dead":      nil,
		"stuck":     func(int64) int64 { return archiveEpoch },
		"restarted": func(int64) int64 { return 0 },
		"lagging":   func(now int64) int64 { return archiveEpoch + (now-archiveEpoch)/1000 - 60 },
	} {
		t.Run(name, func(t *testing.T) {
			r := archiveRun{now: archiveEpoch - 300_000}
			require.Equal(t, r.pass(300, currentPoint), 0)
			require.Equal(t, r.saves, 20)
			require.Equal(t, r.pass(60, newest), 1)
			require.Equal(t, r.Status(r.now).Newest, archiveEpoch)
			r.restart(2)
			require.Equal(t, r.pass(30, newest), 30)
			require.Equal(t, r.pass(1, currentPoint), 0)
		})
	}
}

func TestArchiveWithoutAFirstPointIsLate(t *testing.T) {
	r := archiveRun{now: archiveEpoch}
	require.Equal(t, r.pass(100, nil)+r.saves, 0)
	r.Expect("s3://b", "", r.now)
	require.Equal(t, r.pass(30, func(int64) int64 { return 0 }), 0)
	r.restart(0)
	require.Equal(t, r.pass(30, nil), 1)

	r.Expect("s3://b", "access denied", r.now)
	report := Report{Now: r.now}
	report.AddArchive(r.Status(r.now))
	require.Equal(t, report.About, "It has no restore point yet. The archiver reports: access denied.")

	r.Forget()
	require.Equal(t, r.pass(1, nil), 0)
	r.restart(0)
	require.Equal(t, r.Status(r.now), nil)
}

// An archiver exits if it needs the operator, so the status does not wait for the alarm.
func TestFailedArchiverNeedsAttentionAtOnce(t *testing.T) {
	r := archiveRun{now: archiveEpoch}
	countProblems := func() int {
		report := Report{Now: r.now}
		report.AddArchive(r.Status(r.now))
		return len(report.Problems)
	}
	r.pass(1, currentPoint)
	r.Report(Archive{Location: "s3://b", Newest: r.now, Error: "an upload timed out"}, r.now)
	require.Equal(t, countProblems(), 0)

	r.Expect("s3://b", "access denied", r.now)
	require.Equal(t, countProblems(), 1)
	r.Report(Archive{Location: "s3://b", Error: "access denied"}, r.now) // the next attempt
	require.Equal(t, countProblems(), 1)
	require.Equal(t, r.Status(r.now).Late, false)

	r.pass(1, currentPoint)
	require.Equal(t, countProblems(), 0)
}

// A volume from a copy has the status of the old archive, and its router is given a new location.
func TestExpectReplacesOnlyAnotherLocation(t *testing.T) {
	for location, want := range map[string]Archive{
		"s3://b":     {Location: "s3://b", Newest: archiveEpoch + 1000, Error: "access denied"},
		"s3://b/":    {Location: "s3://b", Newest: archiveEpoch + 1000, Error: "access denied"},
		"s3://b/.":   {Location: "s3://b", Newest: archiveEpoch + 1000, Error: "access denied"},
		"s3://b/new": {Location: "s3://b/new", Error: "access denied"},
	} {
		r := archiveRun{now: archiveEpoch}
		r.pass(1, currentPoint)
		r.restart(100)
		r.Expect(location, "", r.now)
		require.Equal(t, r.Status(r.now).Location, want.Location)
		r.Expect(location, "access denied", r.now)
		require.Equal(t, r.Status(r.now).Encode(), want.Encode())
		require.Equal(t, r.pass(20, nil), 1)
	}
}

func TestFirstBasePostponesTheAlarm(t *testing.T) {
	for name, c := range map[string]struct {
		reports  int // seconds
		failure  string
		lateFrom int
	}{
		"endless": {4000, "", 3600},
		"dead":    {300, "", 360},
		"failing": {4000, "access denied", 60},
	} {
		t.Run(name, func(t *testing.T) {
			r := archiveRun{now: archiveEpoch}
			r.Expect("s3://b", "", r.now)
			for second := 1; second <= 4000; second++ {
				if second <= c.reports {
					r.Report(Archive{Location: "s3://b", Base: true, Error: c.failure}, r.now+1000)
				}
				require.Equal(t, r.pass(1, nil) == 1, second >= c.lateFrom)
				if second == 200 {
					r.restart(0)
				}
			}
		})
	}
}

func TestArchiverHasTimeAfterARestart(t *testing.T) {
	r := archiveRun{now: archiveEpoch}
	for seconds := range 20 {
		r.pass(16+seconds, currentPoint)
		r.restart(5)
		require.Equal(t, r.pass(40, nil), 0)
	}
	r.pass(1, currentPoint)
	r.restart(3600)
	require.Equal(t, r.pass(20, nil), 1)
}

func TestClockStepDoesNotPostponeTheArchiveAlarm(t *testing.T) {
	r := archiveRun{now: archiveEpoch}
	r.pass(1, currentPoint)
	r.now -= 3600_000
	require.Equal(t, r.pass(61, nil), 1)
}

func TestArchiveReportIsBounded(t *testing.T) {
	long := Archive{Location: "a\x1b[2J\nb", Error: strings.Repeat("<", 1<<17), Gaps: make([]Gap, 9999), Flushes: make([]int64, 9999)}
	long.Flushes[9998] = 7
	got, err := ParseArchive([]byte(long.Encode()))
	require.NoError(t, err)
	require.Equal(t, got.Location, "a [2J b")
	require.Equal(t, got.Truncated && len(got.Gaps) == MaxArchiveMarks && got.Flushes[MaxArchiveMarks-1] == 7, true)
	for text, want := range map[string]string{
		`{`: "unexpected end", `null`: "no location", long.Error: "longer than",
		`{"location":"a","newest":-1}`: "out of range", `{"location":"a","flushes":[9000000000000000000]}`: "out of range",
	} {
		_, err := ParseArchive([]byte(text))
		require.ErrorContains(t, err, want)
	}
}
