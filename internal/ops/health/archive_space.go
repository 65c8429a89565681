package health

import "fmt"

// ArchiveRetention is how long an archive keeps its restore points. Periods are in seconds; 0 = forever.
type ArchiveRetention struct {
	Seconds int64 `json:"seconds"`
	// From is the time at which that period replaces a longer one, Former. It is 0 once the period applies.
	From   int64 `json:"from,omitempty"`
	Former int64 `json:"former,omitempty"`
}

// ArchiveDisk is the space on the disk of an archive in a directory.
type ArchiveDisk struct {
	Room    int64 `json:"room"`    // bytes by which the archive may grow before it pauses
	Reserve int64 `json:"reserve"` // bytes that it leaves free
	Paused  bool  `json:"paused,omitempty"`
}

// steadyGrowthMillis is the age from which an archive's growth is more than that of a single burst.
const steadyGrowthMillis = 3600_000

// IsDiskLow reports whether the archive is paused for lack of space, or will be soon.
func (a *Archive) IsDiskLow() bool {
	if a.Disk == nil {
		return false
	}
	fillsInADay := a.Newest-a.Oldest >= steadyGrowthMillis && a.Disk.Room < a.Growth
	return a.Disk.Paused || a.Disk.Room < a.Disk.Reserve/2 || fillsInADay
}

// DescribeExpiry says which restore points a shorter period is about to give up, or returns "".
func (a *Archive) DescribeExpiry(now int64) string {
	r := a.Retention
	if r == nil || r.From == 0 || a.Oldest == 0 {
		return ""
	}
	limit := r.From - r.Seconds*1000
	if limit <= a.Oldest {
		return ""
	}
	remedy := "DS_ARCHIVE_KEEP=" + FormatPeriod(r.Former)
	if r.Former == 0 { // which also stands for a period that was not recorded
		remedy = "a longer DS_ARCHIVE_KEEP"
	}
	return fmt.Sprintf("In %s, the retention becomes %s, and the oldest %s of restore points expire. "+
		"To keep them, set %s before then.",
		Span((r.From-now)/1000), FormatPeriod(r.Seconds), Span((limit-a.Oldest)/1000), remedy)
}

// FormatPeriod returns a retention period in the form that DS_ARCHIVE_KEEP takes.
func FormatPeriod(seconds int64) string {
	const hour, day = 3600, 24 * 3600
	switch {
	case seconds == 0:
		return "0"
	case seconds%day == 0:
		return fmt.Sprint(seconds/day, "d")
	case seconds%hour == 0:
		return fmt.Sprint(seconds/hour, "h")
	}
	return fmt.Sprint(seconds, "s")
}

// addArchiveSpace reports a disk that is running full, and restore points that are about to expire.
func (r *Report) addArchiveSpace(a *Archive) {
	const remedy = "Free or add space on that disk, or archive to another location."
	switch {
	case !a.IsDiskLow():
	case a.Disk.Paused:
		r.Add(Problem{Needy, "The archive is paused", "Its disk is nearly full, so new writes are not backed up. " + remedy})
	default:
		r.Warn("The archive's disk is running full", "The archive will pause before it fills the disk. "+remedy)
	}
	expiry := a.DescribeExpiry(r.Now)
	if expiry != "" {
		r.Warn("Restore points are about to expire", expiry)
	}
}
