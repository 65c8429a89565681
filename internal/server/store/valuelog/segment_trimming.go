package valuelog

import "github.com/distributedstorage/ds/internal/sys/hostfs"

// A frame never spans segments, so the log leaves a segment's tail unused when the next frame does not fit. With
// large values, such tails can take as much space as the data. Compaction cannot reclaim them, because its output
// has the same tails. So maintenance truncates them, but only on a nearly full disk: a recycled file should keep
// its size.

// toleratedTailDivisor sets the fraction of a segment that may stay unused. Compaction leaves up to that much.
const toleratedTailDivisor = minFramesPerSegment

// keptTailBytes stay after the last frame. The log reserves more for a frame than it writes, so a recycled file
// without this margin would hold one value fewer than before, and compaction on a full disk would lose space.
const keptTailBytes = 512

// tailBytes returns the bytes to trim from the segment, or 0 if its tail is tolerated. Recovery does not read the
// segments before the checkpoint, so their tails count as garbage, which compaction reclaims.
func (s *segment) tailBytes() int64 {
	unused := s.size - s.end
	if unused <= s.size/toleratedTailDivisor {
		return 0
	}
	return max(0, unused-keptTailBytes)
}

// findLongestTail returns the segment, other than the active one, with the longest tail.
func (l *log) findLongestTail() (longest *segment) {
	for _, g := range l.segments {
		if g != nil && g != l.active && (longest == nil || g.tailBytes() > longest.tailBytes()) {
			longest = g
		}
	}
	return longest
}

// trimmableBytes returns the disk space that trimming can free.
func (m *maintenance) trimmableBytes() int64 {
	if _, canTruncate := m.fs.(hostfs.Truncater); !canTruncate {
		return 0
	}
	return m.log.tails
}

// needsTrimming reports whether the disk is too full to tolerate the tails that the log has. Every write may call it.
func (m *maintenance) needsTrimming() bool {
	isNearlyFull := m.lowOnSpace() || m.quota.DiskNearWarning()
	return isNearlyFull && m.trimmableBytes() > 0
}

// trimLongestTail starts truncating a segment. Call it only if needsTrimming is true.
func (m *maintenance) trimLongestTail() {
	g := m.log.findLongestTail()
	m.log.tails -= g.tailBytes()
	g.size -= g.tailBytes() // also after an error, which may follow a successful truncation
	name, size := m.log.pool.name(g.generation), g.size
	m.task.start(func() func() {
		_, err := m.Sync() // otherwise the sync in Truncate could consume a write error of the log
		if err == nil {
			err = m.fs.(hostfs.Truncater).Truncate(name, size)
		}
		if err != nil && m.err() == nil {
			m.logf("volume %s: cannot free the unused end of a segment: %v", m.dir, err)
		}
		return func() {}
	})
}
