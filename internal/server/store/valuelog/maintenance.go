package valuelog

import (
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/quota"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// maintenance schedules compactions and checkpoints. Both run in steps of about a millisecond, with slow I/O
// in the background.
//
// Each byte written earns four bytes of maintenance, so maintenance never monopolizes the disk. Writes
// stall for it only when the log would grow too large.
//
// Garbage is tolerated only while the disk has ample space. Otherwise Maintain keeps compacting even
// without writes.
type maintenance struct {
	*volume
	task         *backgroundTask // runs the I/O of both, so they never overlap
	checkpointer checkpointer
	compactor    compactor
	backlog      int64 // bytes of maintenance that are due if the log is too large
}

func newMaintenance(v *volume, inline bool) maintenance {
	task := newBackgroundTask(inline)
	return maintenance{
		volume: v, task: &task, checkpointer: checkpointer{volume: v, task: &task}, compactor: compactor{volume: v, task: &task},
	}
}

// stepBytes is about how many bytes one maintenance step reads or writes.
const stepBytes = 256 << 10

// pace runs the checkpoint and compaction steps that are due. It is called before each write,
// with the write's size, and with 0 when the router polls the capacity.
func (m *maintenance) pace(written int64) {
	if m.err() != nil {
		return
	}
	m.log.pool.replenish(m.log.segmentSize(0), m.lowOnSpace())
	if err := m.log.pool.failed; err != nil && !hostfs.IsFull(err) {
		_ = m.fail(fmt.Errorf("creating a segment: %w", err))
		return
	}
	if written == 0 {
		if err := m.log.writeSyncMarker(); err != nil && !errors.Is(err, errNoSegment) {
			_ = m.fail(err)
			return
		}
	}
	// cap the backlog of earlier calls, so that it cannot stall this one for long
	m.backlog = min(min(m.backlog, stepBytes)+4*written, maxSegmentSize)
	cost := min(stepBytes, m.log.pool.minSize)
	for {
		stall := m.backlog > 0 && (m.log.used > m.log.sizeLimit(19) || m.quota.DiskPressure() == quota.Critical)
		m.task.finish(stall)
		due := stall || m.backlog >= cost || written == 0 // an idle store need not pace itself
		if m.task.busy || !due || !m.step() {
			return
		}
		if m.backlog = max(0, m.backlog-cost); !stall {
			return
		}
	}
}

// Maintain performs one step of background work: compaction if disk space is low, and otherwise cache
// warm-up or shrinking. It returns the urgency of the remaining work.
func (s *Store) Maintain() replica.Maintenance {
	s.updateQuota(0)
	if s.err() != nil {
		return replica.NoMaintenance
	}
	m := &s.maintenance
	reclaims := m.garbageNearsWarning() || m.needsTrimming() || m.hasExcessDeltas()
	if s.lowOnSpace() || reclaims {
		m.pace(0)
	}
	switch {
	case m.task.busy && s.lowOnSpace(), s.cache.ExceedsLimit():
		return replica.UrgentMaintenance
	case s.warmup.step() || s.cache.Shrink() || m.task.busy && reclaims:
		return replica.OptionalMaintenance
	}
	return replica.NoMaintenance
}

// needsCompaction reports whether the segments hold more garbage than is tolerated.
func (m *maintenance) needsCompaction() bool {
	return m.lowOnSpace() || m.log.used > m.log.sizeLimit(16) || m.garbageNearsWarning()
}

// garbageNearsWarning reports whether much garbage keeps the disk near the warning threshold. Otherwise a
// server would still count as nearly full after a third of its data was deleted or moved to other servers.
func (m *maintenance) garbageNearsWarning() bool {
	return m.quota.DiskNearWarning() && m.log.used > m.log.sizeLimit(12)
}

// sizeLimit returns the limit on the bytes written to all segments, for a space amplification given in
// tenths.
func (l *log) sizeLimit(tenths int64) int64 { return l.live*tenths/10 + l.pool.slack }

// maxStallSteps is the maximum number of maintenance steps that one call waits for. On a slow disk they
// take half a second.
const maxStallSteps = 200

// ensureSpace reports whether size bytes can be appended to the log. If the disk has no space for another
// segment, it first runs maintenance to free some.
func (m *maintenance) ensureSpace(size int64) bool {
	if size > m.log.segmentSize(0) && size+m.log.pool.minSize >= m.quota.Free() {
		m.reclaimForBatch(size)
	}
	for range maxStallSteps {
		m.log.pool.replenishIfFailed(m.log.segmentSize(0))
		if m.log.canAppend(size) {
			return true
		}
		m.task.finish(true)
		if m.err() != nil || !m.task.busy && !m.step() {
			break
		}
	}
	return false
}

// reclaimForBatch runs maintenance until the disk has space for a batch that needs a segment of its own. A batch
// that exceeds the disk's reserve can lack space while garbage is still tolerated.
func (m *maintenance) reclaimForBatch(size int64) {
	m.awaitsSpace = true
	defer func() { m.awaitsSpace = false }()
	pool := m.log.pool
	for range maxStallSteps {
		m.task.finish(true)
		pool.awaitTasks()
		pool.replenish(m.log.segmentSize(0), true)
		pool.awaitTasks()
		m.quota.PollDisk()
		if m.err() != nil || m.quota.Free() > size+pool.minSize {
			return
		}
		hasWork := m.step()
		if !hasWork && !pool.hasSurplus(m.log.segmentSize(0)) {
			return
		}
	}
}

// step starts the next step of a checkpoint, compaction or trimming, and returns false if there is no work.
func (m *maintenance) step() bool {
	rotated := m.log.rotated
	m.log.rotated = false
	switch {
	case m.checkpointer.current != nil:
		m.checkpointer.step()
	case rotated && m.checkpointer.replayBytes() > max(m.log.pool.slack, min(m.log.live/2, 8*m.checkpointer.size)):
		m.checkpointer.begin()
	case m.checkpointer.shouldReserve():
		m.checkpointer.reserve()
	case m.compactor.current != nil:
		m.compactor.step()
	case m.needsTrimming():
		m.trimLongestTail()
	// most of the checkpointed keys are gone
	case m.checkpointer.size > 2*(m.checkpointer.countHeadMemory()+m.log.pool.minSize) && m.forceCheckpoint():
	case m.hasExcessDeltas() && m.shedDeltas():
	case rotated || m.needsCompaction():
		return m.pickCompaction()
	default:
		return false
	}
	return true
}

// pickCompaction starts compacting the segment with the lowest share of live data, and reports whether it
// started any work. Only segments older than the checkpoint qualify, because recovery replays the newer
// ones. If those hold enough garbage, it starts a checkpoint instead.
func (m *maintenance) pickCompaction() bool {
	var from *segment
	lowest, newerGarbage := m.compactionThreshold(), int64(0) // newerGarbage: dead bytes in segments that recovery replays
	for _, g := range m.log.segments {
		switch {
		case g == nil || g.unreadable && g.live > 0:
		case g == m.log.active:
		case g.generation >= m.checkpointer.replayFrom:
			newerGarbage += max(0, g.end-g.live)
		case g.liveShare() < lowest:
			from, lowest = g, g.liveShare()
		}
	}
	switch {
	case from != nil && (from.live == 0 || m.needsCompaction() && m.log.canRewrite(from.live)):
		m.compactor.begin(from)
		return true
	case m.needsCompaction() && newerGarbage > m.checkpointThreshold():
		return m.forceCheckpoint()
	}
	return false
}

// checkpointThreshold returns how many dead bytes in the replayed segments justify a new checkpoint.
func (m *maintenance) checkpointThreshold() int64 {
	switch {
	case !m.log.canAppend(m.log.pool.minSize / 2): // otherwise even deletes would soon be refused
		return 0
	case m.quota.DiskPressure() >= quota.Short:
		return max(m.log.pool.minSize/2, m.checkpointer.size/32)
	}
	return max(m.log.pool.minSize/2, m.checkpointer.size/8)
}

// liveShare returns the segment's share of live data, in thousandths.
func (g *segment) liveShare() int64 { return g.live * 1000 / max(g.end-g.overhead, 1) }

// compactionThreshold returns the live share, in thousandths, below which a segment is worth compacting. It
// rises with disk pressure. It allows for frame headers, which weigh more in small segments, whose frames
// hold fewer values.
func (m *maintenance) compactionThreshold() int64 {
	switch {
	case m.log.pool.failed != nil:
		return 995 - 2*headerSize*1000/(m.log.pool.minSize/minFramesPerSegment)
	case m.quota.DiskPressure() >= quota.Short:
		return 985
	}
	return 900
}

// forceCheckpoint starts a checkpoint, and reports whether there was space for it. If the disk has space,
// it first rotates the log, so that the current segment becomes eligible for compaction too.
func (m *maintenance) forceCheckpoint() bool {
	if !m.lowOnSpace() {
		if err := m.log.rotate(0); errors.Is(err, errNoSegment) {
			return false
		} else if err != nil {
			_ = m.fail(err)
			return false
		}
	}
	return m.checkpointer.begin()
}

// canRewrite reports whether compaction can rewrite size bytes, even on a full disk. It leaves space for
// entries that carry no record.
func (l *log) canRewrite(size int64) bool {
	return l.pool.failed == nil || l.preallocatedBytes() > size+size/64+2*l.pool.minSize/minFramesPerSegment
}

// canAppend reports whether size bytes of new data can be appended. On a full disk it keeps one segment for
// compaction.
func (l *log) canAppend(size int64) bool {
	return l.pool.failed == nil || l.preallocatedBytes() > size+l.segmentSize(0)*5/4
}

// preallocatedBytes returns how much can be appended without allocating disk space.
func (l *log) preallocatedBytes() int64 {
	left := l.active.size - l.active.end
	if l.pool.next != nil {
		left += l.pool.next.size
	}
	return left + l.pool.spareBytes()
}
