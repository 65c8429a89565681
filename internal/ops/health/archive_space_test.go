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
	var r Report
	a := Archive{Oldest: archiveEpoch - 7*day*1000, Retention: &ArchiveRetention{Seconds: 7 * day, From: archiveEpoch, Former: 90 * day}}
	require.Equal(t, a.DescribeExpiry(), "")
	a.Oldest -= 3 * day * 1000
	r.AddArchive(&ArchiveStatus{Archive: a})
	require.Equal(t, r.Warnings[0].About, "At 2027-01-15T08:00:00Z, the retention becomes 7d, and the restore points from "+
		"2027-01-05T08:00:00Z to 2027-01-08T08:00:00Z expire. To keep them, set DS_ARCHIVE_KEEP=90d before then.")
}
