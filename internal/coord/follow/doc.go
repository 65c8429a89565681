// Package follow decides what an applier sends to move a standby from one restore point to a later one. The
// archiver and the simulator both use it. A batch is:
//
//  1. step.SetRole with status.Applying, the PointAt of the old point, and Epoch of the new one. PointAt is 0 for
//     a reload.
//  2. The actions of Prepare, each after the reply to the previous one. Take the numbers of the databases from the
//     reply to step 1, because an earlier applier's swap may end until then.
//  3. The action of ForRecord for the newest record of each key and page, in any order and all at once.
//  4. After all replies, and only if none was an error: step.SetRole with status.AtPoint.
//
// After any failure, the applier repeats the batch from the old point, to the same or a later one. If a
// step.ApplyRenew has found no intact value, it reloads the standby instead.
//
// The standby assigns its own versions. That is safe because the feed never has an older record of a key in a later
// segment, except for a tombstone of a key that is absent anyway. The simulator checks that.
//
// The archive is the redo log of a batch: the journal records only that one is in progress. Rejected: one
// transaction for each batch, because a batch after a gap has no bound.
//
// A key's expiry crosses between the sites on the wall clock. Those of hash fields are inside pages, and stay on the
// primary's expiry clock.
package follow
