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
