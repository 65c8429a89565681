// Package volume keeps Redis' files in the volume of a one-container store in step with the store's data, and
// chooses the data set that a start serves.
//
// The store's own directories are the truth. The dump follows them by the save rules, and at a stop. While the store
// runs, the append-only file ends with a marker that Redis refuses to load; the latest dump
// (dump_copy.go) or rewrite (rewrite.go) precedes the marker. A stop replaces the file by a copy of the final dump
// (append_only.go). Redis 7's directory exists only after a rewrite that a client has requested.
//
// A record has the checksums of the files that the store knows. It names a file before that is renamed into place,
// so that no crash makes it look like a restored one. Prepare compares the volume with the record (start.go), decides
// (origin.go), and replaces the store by an imported one (swap.go). A Keeper then writes the files (schedule.go).
// Both reach the host and the store only through environment.go and Importer, so TestVolumeHistories runs them on a
// simulated disk.
//
// Rejected: a real append-only file, which doubles every write; file times in place of checksums, which a
// copy changes.
//
// # The files at a start
//
// docs/container.md has the table of outcomes. A file that the record does not name counts as put in place
// during the stop, and is imported or refused. Times decide only what contents can't:
//
//   - The store's own last file was put back if its time has changed, and that of the record has not.
//   - A job has written a dump just before a kill if the journal was written after that file. If a copy has changed
//     the times, the start is refused.
//
// A store without keys leaves a foreign dump out of the record, so that the next start imports it (waiting_dump.go).
//
// # Automatic dumps
//
//   - They take a tenth of the time, but pause for at most 15 minutes. The status warns of an overdue dump, and
//     rdb_changes_since_last_save counts the records that it lacks.
//   - They give way to all other dumps, ignore --backup-dir, do not count for the alert BackupLate, and
//     leave a mounted or linked file alone.
//   - Of the dumps from before a loss (loss_dumps.go), the last, the largest, and the largest of the last
//     one's 24 hours are kept. before-decline.rdb is the candidate while the store shrinks.
package volume
