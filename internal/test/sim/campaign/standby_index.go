package campaign

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
)

// standbyIndexChecker checks that each cut of a standby is a restore point, and none that is older than an earlier
// read's. It implements indexStore.
type standbyIndexChecker struct {
	*standby

	// These are as of the request for the latest cut.
	wasFollowing bool
	fromPoint    int
	losses       int // see standbyReaders.losses

	matched *restorePoint // by the rows, which have not changed since; may be nil
}

func (sc *standbyIndexChecker) listTargets() []Key {
	keys := []Key{{DB: collectionDB}}
	if len(sc.readers.points) == 0 {
		return keys
	}
	p := sc.lastPoint()
	for _, name := range p.keys {
		keys = append(keys, Key{DB: p.Databases[name.DB].Visible, Name: []byte(name.Key)})
	}
	return keys
}

func (sc *standbyIndexChecker) neverWritten(stored kv.DB, p kv.Partition) bool {
	return sc.records.neverWritten(stored, p)
}

func (sc *standbyIndexChecker) beginRead(ir *indexReader, keys ...string) {
	for _, key := range keys {
		sc.records.permitReread(ir.router, []query{{ir.db, commandOn(key, "get")}})
	}
}

func (sc *standbyIndexChecker) beginCut(*indexReader) {
	sc.wasFollowing, sc.fromPoint, sc.losses = sc.servesReaders(), sc.readers.floor, sc.readers.losses
}

func (sc *standbyIndexChecker) checkBatch(ir *indexReader, b *changes.Batch) {
	if b.Broken || len(b.Entries) > 0 || ir.phase != indexCurrent {
		sc.matched = nil
	}
}

func (sc *standbyIndexChecker) checkRows(ir *indexReader) {
	if !sc.wasFollowing || !sc.servesReaders() || sc.losses != sc.readers.losses || !sc.isLatest(ir) {
		return
	}
	points, difference := sc.readers.points[sc.fromPoint:], ""
	for _, p := range points {
		if !p.offered {
			continue
		}
		if p != sc.matched {
			difference = sc.findDifference(ir, p)
		}
		if p == sc.matched || difference == "" {
			sc.matched = p
			return
		}
	}
	sc.failf("SEARCH", "", "a cut of database %d is none of the restore points from %d on; the last differs in %q", ir.db, sc.fromPoint, difference)
}

// isLatest reports whether a reader's core has not been replaced. The replies to a real reader pass a gate.
func (sc *standbyIndexChecker) isLatest(ir *indexReader) bool {
	return sc.members == nil || len(sc.members.Cores()) == 1 && ir.router.IsLatest()
}

// findDifference returns a key whose row is not that of a point, or "". A record that expires has another checksum
// on the standby, and may be gone.
func (sc *standbyIndexChecker) findDifference(ir *indexReader, p *restorePoint) string {
	for _, k := range sc.feed.order {
		if k.DB != p.findStored(ir.db) || k.foreign || !ir.covers(k.Key) || ir.failed[k.Key] {
			continue
		}
		have, want := ir.rows[k.Key], p.findRecord(ir.db, k.Key)
		var isEqual bool
		switch {
		case want == nil:
			isEqual = !have.LiveAt(ir.cut.now) || have.Expiry != 0
		case want.Damaged, want.Head.Expiry != 0, want.Head.Type.HasExpiringFields():
			isEqual = true
		default:
			isEqual = have.Kind == kv.Live && have.Checksum == want.Head.Checksum
			sc.cover(stateIndexStandby)
		}
		if !isEqual {
			return k.Key
		}
	}
	return ""
}

// checkFinalIndex checks that the reader has followed the store through its promotion and its own writes.
func (sb *standby) checkFinalIndex() {
	if sb.index == nil {
		return
	}
	sb.index.awaitCurrent(sb.world)
	var keys []string
	for _, r := range sb.records.listLive() {
		if r.DB == sb.index.cut.stored {
			keys = append(keys, string(r.Key))
		}
	}
	sb.index.compareWithServers(sb.world, keys, func(kv.DB, string) bool { return false })
}
