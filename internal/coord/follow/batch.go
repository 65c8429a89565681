package follow

import (
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
)

// Epoch returns the epoch of a cut's changes.Cut.Last. No tree or page of that cut has a higher one in its ID.
func Epoch(last uint64) uint64 { return kv.Version{Seq: last}.Epoch() }

// ListFlushes returns the latest flush of each stored database, which the next batch needs for Prepare.
func ListFlushes(cut *changes.Cut) []uint64 {
	flushes := make([]uint64, len(cut.Databases))
	for stored, d := range cut.Databases {
		flushes[stored] = d.Flushed
	}
	return flushes
}

// Prepare returns the actions that precede the records of a batch. visible is status.Standby.Visible. flushes is
// the result of ListFlushes for the old point, or empty for a reload.
func Prepare(to *changes.Cut, visible []kv.DB, flushes []uint64) ([]Action, error) {
	if len(to.Databases) > len(visible) {
		return nil, fmt.Errorf("the primary has %d databases and the standby has %d: raise the standby's --databases", len(to.Databases), len(visible))
	}
	actions, err := listSwaps(to, slices.Clone(visible))
	if len(flushes) == 0 {
		return append(listErasures(), actions...), err
	}
	for stored, d := range to.Databases {
		var known uint64
		if stored < len(flushes) {
			known = flushes[stored]
		}
		if d.Flushed != known {
			actions = append(actions, Action{Kind: step.ApplyFlush, DB: d.Visible})
		}
	}
	return actions, err
}

// listErasures returns the actions that remove all keys, pages and anchors.
func listErasures() []Action {
	actions := []Action{{Kind: step.ApplyFlush, DB: step.AllDatabases}}
	for first := int64(0); first < kv.Partitions; first += step.ClearedPartitions {
		actions = append(actions, Action{Kind: step.ApplyClear, N: first})
	}
	return actions
}

// listSwaps returns the actions that give the standby's stored databases the primary's numbers. It changes visible.
func listSwaps(to *changes.Cut, visible []kv.DB) (swaps []Action, err error) {
	for stored, d := range to.Databases {
		other := slices.Index(visible, d.Visible)
		if other < stored {
			return nil, fmt.Errorf("the restore point has an invalid number for its database %d", stored)
		}
		if other != stored {
			swaps = append(swaps, Action{Kind: step.ApplySwap, DB: visible[stored], N: int64(d.Visible)})
			visible[stored], visible[other] = visible[other], visible[stored]
		}
	}
	return swaps, nil
}

// ForRecord returns the action for the newest record of a key or page, if it needs one. The caller adds the value
// to a step.ApplySet. r is a renewal only if the batch is no reload, and has no value for its key.
func ForRecord(to *changes.Cut, r *changes.Record) (a Action, needed bool) {
	a = Action{DB: r.DB, Key: r.Key}
	if r.DB != kv.Pages {
		if int(r.DB) >= len(to.Databases) || r.Head.Version.Seq <= to.Databases[r.DB].Flushed {
			return a, false
		}
		a.DB = to.Databases[r.DB].Visible
	}
	if !r.Head.LiveAt(to.Time) {
		a.Kind = step.ApplyDelete
		return a, true
	}
	a.Kind, a.Type, a.Checksum = step.ApplySet, r.Head.Type, r.Head.Checksum
	a.Expiry, a.WallOffset = r.Head.Expiry, to.WallOffset
	if r.Damaged {
		a.Kind = step.ApplyLost
	}
	if r.Renewal {
		a.Kind = step.ApplyRenew
	}
	return a, true
}
