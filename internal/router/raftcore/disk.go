package raftcore

import (
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

const (
	// stallTicks is how long a write may take before the disk counts as stalled. A large write gets one
	// more tick for each bytesPerTick, which assumes a disk of 10 MB/s.
	stallTicks   = 10
	bytesPerTick = 1 << 20
	// idleSyncTicks is the longest time without a sync. An idle member syncs anyway, so that a hung or
	// slow disk is known before the group depends on it.
	idleSyncTicks = 5
	// maxSampleBytes is the largest write whose duration counts as a sample of the sync latency.
	maxSampleBytes = 256 << 10
)

// disk queues a member's asynchronous writes. One write is in flight at a time, and all work that arrives
// meanwhile is merged into the next one, which therefore needs one sync at most.
type disk struct {
	next    write
	current *write // nil: the disk is idle
	age     int    // ticks since current started
	idle    int    // ticks since the last sync ended

	seen      [Members]Incarnation // as of the last write that started
	applied   uint64               // the rows' index, as of the last write that ended
	stored    uint64               // the index up to which a cut makes the disk write no rows; see Write.Applied
	freeBytes int64                // free space in bytes; see InFreeBytes
	syncs     uint64               // number of completed syncs
	latency   [5]int64             // of the last small syncs, in microseconds, newest first
}

// write is a job for the disk, with the work that depends on it.
type write struct {
	Write
	responses []*pb.Message // messages to send after the write, to other members or to the local raft node
	synced    uint64        // number of the current core's last step in Applied

	// startWrite sets the rest.
	bytes   int
	applied uint64
	term    uint64 // the term in which this member was leader; 0 if it was not
	ready   bool   // a core of that term can start on the rows
}

func (d *disk) tick() {
	if d.current != nil {
		d.age++
	}
	if d.idle++; d.idle >= idleSyncTicks && d.current == nil {
		d.next.Save.Sync = true
	}
}

// overdue returns the ticks that the current write has taken beyond the allowance for its size.
func (d *disk) overdue() int {
	if d.current == nil {
		return 0
	}
	return d.age - d.current.bytes/bytesPerTick
}

func (d *disk) isStalled() bool { return d.overdue() >= stallTicks }

// syncMicros returns the median of the recent sync latencies.
func (d *disk) syncMicros() int64 {
	sorted := d.latency
	slices.Sort(sorted[:])
	return sorted[len(sorted)/2]
}

// electionSlowdown returns the factor by which the election timeout is longer while there is no leader. An
// election waits for up to six syncs in a row, and would never end if it timed out before them. The latest
// sample counts too, so that a disk that has recovered does not delay an election.
func (d *disk) electionSlowdown() int {
	return 1 + int(min(d.syncMicros(), d.latency[0])*6/(electionTicks*TickMillis*1000))
}

// queueSave merges the persistent state of a Ready into the next write. The log in memory changes at
// once: raft does not read these entries from it before the write has ended.
func (m *Member) queueSave(r *raft.Ready, staged uint64) {
	w := &m.disk.next
	w.Save.Sync = w.Save.Sync || r.MustSync
	if !raft.IsEmptyHardState(r.HardState) {
		w.Save.Hard = r.HardState
	}
	if !raft.IsEmptySnap(r.Snapshot) {
		if w.Install != nil {
			w.Discard = append(w.Discard, w.Install.Staged)
		}
		m.at, m.assembler = PositionOf(r.Snapshot), stepAssembler{}
		m.log.reset(m.at.Index, m.at.Term)
		w.Install, w.Applied = &Install{Staged: staged, At: m.at}, nil
		w.Save.Entries = []*pb.Entry{{Index: new(m.at.Index), Term: new(m.at.Term)}}
		w.Save.Cut, w.Save.Sync = m.at.Index, true
	}
	if len(r.Entries) > 0 {
		m.log.append(r.Entries)
		kept := len(w.Save.Entries)
		for kept > 0 && w.Save.Entries[kept-1].GetIndex() >= r.Entries[0].GetIndex() {
			kept--
		}
		w.Save.Entries = append(w.Save.Entries[:kept], r.Entries...)
	}
}

// startWrite hands the queued work to an idle disk. Work that needs no disk ends at once; startWrite then
// reports true, since raft may have more output.
func (m *Member) startWrite(e *Effects) (again bool) {
	d := &m.disk
	if d.current != nil {
		return false
	}
	d.next.Save.Cut = max(d.next.Save.Cut, m.compactLog())
	d.next.Save.Sync = d.next.Save.Sync || m.seen != d.seen
	needed := d.next.needsDisk()
	if !needed && len(d.next.responses) == 0 {
		return false
	}
	w := d.next
	d.next, d.seen = write{}, m.seen
	w.Save.Seen, w.applied, w.term, w.ready = m.seen, m.at.Index, m.term, m.termApplied && hasAllVoters(m.at.Conf)
	if !needed {
		m.completeWrite(&w, e)
		return true
	}
	for _, entry := range w.Save.Entries {
		w.bytes += len(entry.GetData())
	}
	for i := range w.Applied {
		w.bytes += w.Applied[i].Step.Size()
	}
	for _, msg := range w.Snapshots { // the rows have moved on since raft asked for a snapshot
		msg.Snapshot, _ = m.log.Snapshot()
	}
	d.current, d.age, e.Write = &w, 0, &w.Write
	return false
}

func (w *write) needsDisk() bool {
	return w.Save.Sync || w.Save.Hard != nil || w.Save.Cut != 0 || len(w.Applied)+len(w.Snapshots)+len(w.Discard) > 0
}

// finishWrite handles the end of the current write.
func (m *Member) finishWrite(micros int64, e *Effects) {
	d, w := &m.disk, m.disk.current
	d.current = nil
	if w.Save.Sync {
		d.syncs, d.idle = d.syncs+1, 0
		if w.bytes <= maxSampleBytes && w.Install == nil {
			copy(d.latency[1:], d.latency[:])
			d.latency[0] = micros
		}
	}
	m.completeWrite(w, e)
}

// completeWrite releases the messages and notifications that waited for a write.
func (m *Member) completeWrite(w *write, e *Effects) {
	m.disk.applied = w.applied
	if m.refused != "" {
		return
	}
	for _, msg := range w.responses {
		if msg.GetTo() == uint64(m.incarnation.ID) {
			_ = m.node.Step(msg)
		} else {
			m.sendMessage(msg, e)
		}
	}
	m.log.evict(w.applied, m.cfg.CacheBytes)
	if w.term == 0 || w.term != m.term {
		return
	}
	e.Synced = max(e.Synced, w.synced)
	if w.ready && !m.coreStarted && m.transferTicks == 0 {
		m.coreStarted, e.Leads = true, m.term
	}
}
