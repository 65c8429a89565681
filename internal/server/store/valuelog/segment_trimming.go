package valuelog

import "github.com/distributedstorage/ds/internal/sys/hostfs"

// A frame never spans segments, so the log leaves a segment's tail unused when the next frame does not fit. With
// large values, such tails can take as much space as the data. Compaction cannot reclaim them, because its output
// has the same tails. So maintenance truncates them, but only on a nearly full disk: a recycled file should keep
// its size.

// toleratedTailDivisor sets the fraction of a segment that may stay unused. Compaction leaves up to that much.
const toleratedTailDivisor = minFramesPerSegment

// findTails returns the segment with the longest tail to trim, or nil, and the bytes of all such tails.
func (l *log) findTails() (longest *segment, bytes int64) {
	if _, canTruncate := l.pool.fs.(hostfs.Truncater); !canTruncate {
		return nil, 0
	}
	for _, g := range l.segments {
		if g == nil || g == l.active || g.unusedBytes() <= g.size/toleratedTailDivisor {
			continue
		}
		bytes += g.unusedBytes()
		if longest == nil || g.unusedBytes() > longest.unusedBytes() {
			longest = g
		}
	}
	return longest, bytes
}

func (s *segment) unusedBytes() int64 { return s.size - s.end }

// needsTrimming reports whether the disk is too full to tolerate the tails that the log has.
func (m *maintenance) needsTrimming() bool {
	if !m.lowOnSpace() && !m.quota.DiskNearWarning() {
		return false
	}
	longest, _ := m.log.findTails()
	return longest != nil
}

// trimLongestTail starts truncating a segment. Call it only if needsTrimming is true.
func (m *maintenance) trimLongestTail() {
	g, _ := m.log.findTails()
	g.size = g.end // also after an error, which may follow a successful truncation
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
