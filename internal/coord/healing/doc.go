// Package healing owns what makes copies equal again.
//
// Early correction (early_correction.go; others call it hint replay) sends a server that is back what it is
// owed, in pages where that is much (early_correction_bulk.go). The sweep (sweep.go; anti-entropy) compares all
// copies by their digests, and jobs (repair_job.go) repair the partitions that differ. A copy that has lost
// nearly everything is filled page by page first (refill.go). Deletes that every copy knows of are
// forgotten (tombstone_gc.go). When all copies are equal, the store has converged (converge.go).
package healing
