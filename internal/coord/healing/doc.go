// Package healing implements the background repair of replicas.
//
// Early correction (hinted handoff, early_correction.go) replays hints to a server that has reconnected, in
// pages if there are many (early_correction_bulk.go). Anti-entropy compares the digests of all replicas in
// periodic sweeps (sweep.go), and jobs repair the partitions that differ (repair_job.go). A nearly empty
// replica is first refilled page by page (refill.go). Settled tombstones are garbage-collected
// (tombstone_gc.go). When all replicas are equal, the store has converged (converge.go).
package healing
