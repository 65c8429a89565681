package health

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestArchiveDiskWarnsBeforeThePause(t *testing.T) {
	for _, c := range []struct {
		room, growth, age int64
		warnings          int
	}{
		{50, 0, 0, 0}, {49, 0, 0, 1}, {500, 501, steadyGrowthMillis, 1}, {500, 500, steadyGrowthMillis, 0}, {500, 501, 1000, 0},
	} {
		var r Report
		r.AddArchive(&ArchiveStatus{Archive: Archive{Newest: c.age, Growth: c.growth, Disk: &ArchiveDisk{Room: c.room, Reserve: 100}}})
		if len(r.Warnings) != c.warnings {
			t.Errorf("%+v: %v", c, r.Warnings)
		}
	}
}

func TestStatusSaysWhichPointsWillExpire(t *testing.T) {
	const day = 24 * 3600
	r := Report{Now: archiveEpoch - 5*3600_000}
	a := Archive{Oldest: archiveEpoch - 7*day*1000, Retention: &ArchiveRetention{Seconds: 7 * day, From: archiveEpoch, Former: 90 * day}}
	require.Equal(t, a.DescribeExpiry(r.Now), "")
	a.Oldest -= 3 * day * 1000
	r.AddArchive(&ArchiveStatus{Archive: a})
	require.Equal(t, r.Warnings[0].About, "In 5 hours, the retention becomes 7d, and the oldest 3 days "+
		"of restore points expire. To keep them, set DS_ARCHIVE_KEEP=90d before then.")
}

func TestArchiveWarnsOnceItsRetentionCannotFit(t *testing.T) {
	const day, busy = 24 * 3600, 86_400
	for _, c := range []struct {
		name                        string
		days, age                   int64
		files, fileGrowth, fileRoom int64
		growth, room                int64
		want                        string
	}{
		{"a new one on 10 GiB", 7, 10, 10, busy, 653_000, 0, 8e9, "124,590 inodes for a retention of 7d"},
		{"a shorter retention", 5, 10, 10, busy, 653_000, 0, 8e9, ""},
		{"an idle store", 7, 10, 10, busy / 20, 653_000, 0, 8e9, ""},
		{"one that has its size", 7, 9 * day, 9 * busy, busy, 2 * busy, 0, 8e9, ""},
		{"an old one that becomes busy", 7, 9 * day, 9 * busy / 20, busy, 600_000, 0, 8e9, "138,720 inodes for a retention of 7d"},
		{"large values", 7, day, 1, 1, 653_000, 1e9, 8e9, "1,001 MB for a retention of 7d"},
		{"a first burst of them", 7, 10, 1, 1, 653_000, 1e9, 8e9, ""},
		{"a block for each file", 7, day, 0, busy, 1e9, 0, 3e9, "186 MB for a retention of 7d"},
		{"no retention", 0, day, 10, busy, 653_000, 0, 8e9, ""},
		{"no retention, a day later", 0, day, 10, busy, 600_000, 0, 8e9, "4,800 inodes for another week"},
	} {
		a := Archive{
			Newest: c.age * 1000, Files: c.files, FileGrowth: c.fileGrowth, Growth: c.growth,
			Retention: &ArchiveRetention{Seconds: c.days * day}, Disk: &ArchiveDisk{Room: c.room, Files: &FileRoom{Room: c.fileRoom}},
		}
		var r Report
		r.AddArchive(&ArchiveStatus{Archive: a})
		if got := a.findShortage(); got != c.want || r.Has(CodeArchiveTooLarge) != (c.want != "") {
			t.Errorf("%s: the disk lacks %q, want %q: %v", c.name, got, c.want, r.Warnings)
		}
	}
}
