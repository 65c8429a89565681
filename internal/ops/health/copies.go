package health

import "strings"

// OffSite is the newest copy of the data that may have left the machine.
type OffSite struct {
	Kind OffSiteKind `json:"kind"`
	At   int64       `json:"at"` // Unix milliseconds; 0 = there is no copy
	Late bool        `json:"late"`
}

// OffSiteKind says what the store knows of such a copy.
type OffSiteKind string

// The kinds. Only the last two are known to be off-site.
const (
	OffSiteUnknown   OffSiteKind = "unknown" // the store has not read its settings yet
	OffSiteNone      OffSiteKind = "none"
	OffSiteDirectory OffSiteKind = "directory" // an archive in a directory, which may be on any machine
	OffSiteBucket    OffSiteKind = "bucket"    // an archive in a bucket
	OffSiteBackup    OffSiteKind = "backup"    // see the setting offsite-backup-time
)

const (
	// backupLateMillis is the age from which a backup is late, as in the alert BackupLate.
	backupLateMillis = 26 * 3600_000
	// maxClockLeadSeconds is how far the clock of a backup job may be ahead.
	maxClockLeadSeconds = 3600
)

// CheckOffSite returns the off-site copy, and warns if that is a late backup. Call it after AddStandby and AddArchive.
// backupSeconds is the setting offsite-backup-time, and a local archive is one on the store's disk.
func (r *Report) CheckOffSite(backupSeconds int64, isArchiveLocal bool) OffSite {
	found := r.findOffSite(backupSeconds, isArchiveLocal)
	makesCopies := r.Standby == nil // otherwise the primary does
	if makesCopies && found.Kind == OffSiteBackup && found.Late {
		r.Warn(CodeBackupLate, "The off-site backup is late", "The last one is "+Span((r.Now-found.At)/1000)+
			" old. Check the job that makes it. If that job was removed, run \"CONFIG SET offsite-backup-time 0\".")
	}
	return found
}

// findOffSite prefers a copy that is known to be off-site, and of two the newer one.
func (r *Report) findOffSite(backupSeconds int64, isArchiveLocal bool) OffSite {
	found := OffSite{Kind: OffSiteNone}
	if backupSeconds > 0 && backupSeconds <= r.Now/1000+maxClockLeadSeconds {
		found = OffSite{OffSiteBackup, backupSeconds * 1000, r.Now-backupSeconds*1000 > backupLateMillis}
	}
	switch a := r.Archive; {
	case a == nil || a.Newest <= found.At || isArchiveLocal:
	case strings.HasPrefix(a.Location, "s3://"):
		found = OffSite{OffSiteBucket, a.Newest, a.Late || a.Failed}
	case found.Kind == OffSiteNone:
		found = OffSite{OffSiteDirectory, a.Newest, a.Late || a.Failed}
	}
	return found
}

// Saves is the outcome of the latest dump, and of the latest BGREWRITEAOF.
type Saves struct {
	DumpName                  string
	DumpFailed, RewriteFailed bool
}

// CheckSaves warns of failures, unless the warning of an overdue dump names them already.
func (r *Report) CheckSaves(s Saves) {
	if s.RewriteFailed {
		r.Warn(CodeRewriteFailed, "The last rewrite has failed", "The store has every write, but a copy of the "+
			"append-only file does not. Fix the cause, which is in the log, and run BGREWRITEAOF.")
	}
	if s.DumpFailed && !r.Has(CodeDumpOverdue) {
		r.Warn(CodeDumpFailed, "The last dump has failed", "The store has every write, but "+s.DumpName+
			" was not renewed. Fix the cause, which is in the log, and run BGSAVE.")
	}
}
