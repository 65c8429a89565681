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

	Files *FileRoom `json:"files,omitempty"` // nil if the disk has no known limit on inodes
}

// FileRoom is like ArchiveDisk's Room and Reserve, in inodes.
type FileRoom struct {
	Room    int64 `json:"room"`
	Reserve int64 `json:"reserve"`
}

// MinFileBytes is the space that the shortest file takes on most disks.
const MinFileBytes = 4096

// steadyGrowthMillis is the age from which an archive's growth is more than that of a single burst.
const steadyGrowthMillis = 3600_000

// IsDiskLow reports whether the archive is paused for lack of space, or will be soon.
func (a *Archive) IsDiskLow() bool {
	if a.Disk == nil {
		return false
	}
	return a.Disk.Paused || a.lacksBytes() || a.lacksInodes()
}

func (a *Archive) lacksBytes() bool { return a.isLow(a.Disk.Room, a.Disk.Reserve, a.Growth) }

func (a *Archive) lacksInodes() bool {
	files := a.Disk.Files
	return files != nil && a.isLow(files.Room, files.Reserve, a.FileGrowth)
}

// isLow judges one resource of the disk. A paused archive does not grow.
func (a *Archive) isLow(room, reserve, dailyGrowth int64) bool {
	fillsInADay := a.hasSteadyGrowth() && room < dailyGrowth && !a.Disk.Paused
	return room < reserve/2 || fillsInADay
}

func (a *Archive) hasSteadyGrowth() bool { return a.Newest-a.Oldest >= steadyGrowthMillis }

// projectGrowth returns the files and bytes that the archive will add before retention deletes as many. It keeps an
// expired point for a day, and the segments since the base of that point. Without retention, a week counts.
func (a *Archive) projectGrowth() (files, bytes float64, period string) {
	const week = 7
	if a.Retention.Seconds == 0 {
		return week * float64(a.FileGrowth), week * float64(a.Growth), "another week"
	}
	days := float64(a.Retention.Seconds) / (24 * 3600)
	days += 1 + min(days, 1)
	files, bytes = days*float64(a.FileGrowth)-float64(a.Files), days*float64(a.Growth)-float64(a.Bytes)
	return files, bytes, "a retention of " + FormatPeriod(a.Retention.Seconds)
}

// findShortage returns what the disk lacks for that growth, or "". A paused archive gets no newer point, so none of
// its points expires. A burst adds at most a file each second, but any number of bytes.
func (a *Archive) findShortage() string {
	if a.Disk == nil || a.Retention == nil {
		return ""
	}
	files, bytes, period := a.projectGrowth()
	if room := a.Disk.Files; room != nil && files > float64(room.Room) {
		return Grouped(int64(files)-room.Room) + " inodes for " + period
	}
	bytes += files * MinFileBytes
	if a.hasSteadyGrowth() && bytes > float64(a.Disk.Room) {
		return Grouped((int64(bytes)-a.Disk.Room)/1e6+1) + " MB for " + period
	}
	return ""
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
	state, remedy := "is nearly full", "Free or add space on that disk, or archive to another location."
	if a.Disk != nil && a.lacksInodes() {
		state, remedy = "has too few inodes left", "The archive takes a file for each second with writes. "+
			"Delete other files on that disk, or archive to a bucket or to a disk with more inodes."
	}
	switch shortage := a.findShortage(); {
	case a.Disk != nil && a.Disk.Paused:
		r.Add(Problem{CodeArchivePaused, Needy, "The archive is paused", "Its disk " + state + ", so new writes are not backed up. " + remedy})
	case a.IsDiskLow():
		r.Warn(CodeArchiveDiskLow, "The archive's disk is running full", "The archive will pause before it fills the disk. "+remedy)
	case shortage != "":
		r.Warn(CodeArchiveTooLarge, "The archive will outgrow its disk", "At the present rate of writes, that disk lacks "+shortage+
			". The archive will then pause. Shorten DS_ARCHIVE_KEEP, use a larger disk, or archive to a bucket.")
	}
	expiry := a.DescribeExpiry(r.Now)
	if expiry != "" {
		r.Warn(CodeArchiveExpiring, "Restore points are about to expire", expiry)
	}
}
