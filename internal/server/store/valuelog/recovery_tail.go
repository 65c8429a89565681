package valuelog

// This file holds the parts of recovery that deal with the log's unsynced tail.
// wasSynced reports whether a later frame records that the position lost was synced. If so, the invalid
// frame there is corruption. If not, it is a torn write, since a power loss can drop any part of the
// unsynced data.
func (l *recovery) wasSynced(lost position) (bool, error) {
	for _, g := range l.log.segments {
		if g == nil || g.file == nil || g.generation < lost.generation() {
			continue
		}
		from := int64(0)
		if g.generation == lost.generation() {
			from = int64(lost.offset()) + 1
		}
		if synced, err := findSyncEvidence(g, from, lost); synced || err != nil {
			return synced, err
		}
	}
	return false, nil
}

// findSyncEvidence searches a segment, at every byte offset starting at from, for a frame that records lost
// as synced.
func findSyncEvidence(g *segment, from int64, lost position) (bool, error) {
	r := frameReader{file: g.file, generation: g.generation, size: g.size, at: from}
	for {
		var f frame
		if err := r.findNext(&f); err != nil {
			return false, ignoreNoFrame(err)
		}
		if f.synced > lost {
			return true, nil
		}
	}
}

// rewriteUnsynced rewrites and syncs the replayed data that no frame records as synced. After a failed
// fsync, the OS may still serve such data from its cache, but never retries writing it.
func (l *recovery) rewriteUnsynced(chain []*segment) error {
	for _, g := range chain {
		from := int64(0)
		switch {
		case g.generation < l.synced.generation():
			continue
		case g.generation == l.synced.generation():
			from = int64(l.synced.offset())
		}
		r := frameReader{file: g.file, size: g.size}
		for from < g.end {
			b, err := r.bytes(from, min(windowSize, g.end-from))
			if err != nil {
				return err
			}
			if _, err := g.file.WriteAt(b, from); err != nil {
				return err
			}
			from += int64(len(b))
		}
		if err := g.file.SyncData(); err != nil {
			return err
		}
	}
	return nil
}
