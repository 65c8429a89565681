package sim

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

// volume is the content of a member's disk.
type volume struct {
	disk  raftcore.Stored
	rows  journaldisk.Volume
	files *vfs.MemFS // of the real journal at the latest crash; nil if there are none
}

func (v *volume) clone() *volume {
	c := &volume{v.disk, v.rows.Snapshot(), v.files}
	c.disk.Log = slices.Clone(c.disk.Log)
	return c
}

// diskState is the part of a running member that a crash discards.
type diskState struct {
	job      *diskJob   // in flight; nil if the disk is idle
	synced   *volume    // as of the last sync
	unsynced []*diskJob // completed since
	staged   map[uint64]journaldisk.Volume
	stagings uint64
	mirror   *journaldisk.RaftMirror // nil without World.UseJournal
}

// diskFaults are the current faults of a member's disk.
type diskFaults struct {
	hung       bool
	full       bool
	syncMillis int64
}

// diskJob is a write of the state machine.
type diskJob struct {
	*raftcore.Write
	began     int64                 // monotonic milliseconds
	links     [raftcore.Members]int // the connections that its snapshots are for
	installed journaldisk.Volume
}

// entriesPerFlush is the number of log entries after which a disk reports that it has stored their rows.
const entriesPerFlush = 8

// fastSyncMicros is the latency of a healthy disk.
const fastSyncMicros = 500

func (m *member) freeBytes() int64 {
	if m.faults.full {
		return 0
	}
	return math.MaxInt64 / 2
}

func (m *member) startWrite(w *raftcore.Write) {
	if m.job != nil {
		panic(fmt.Sprintf("member %d starts a write while another is under way", m.n))
	}
	if len(w.Save.Entries) > 0 && !w.Save.Sync {
		panic(fmt.Sprintf("member %d appends entries without a sync", m.n))
	}
	m.job = &diskJob{Write: w, began: m.group.now(), links: m.link}
}

// finishWrite completes the write in flight if the disk is ready, and reports whether anything happened.
func (m *member) finishWrite() bool {
	job := m.job
	if job == nil || m.paused || m.faults.hung || job.Save.Sync && m.group.now() < job.began+m.faults.syncMillis {
		return false
	}
	m.job = nil
	crashes := m.crashOnWrite && (len(job.Save.Entries) > 0 || job.Save.Hard != nil)
	if !crashes || m.group.rng.IntN(4) == 0 {
		m.write(job)
	}
	if crashes {
		m.crashOnWrite = false
		m.kill()
		return true
	}
	for _, msg := range job.Snapshots {
		if to := raftcore.ID(msg.GetTo()).Number(); job.links[to] == m.link[to] {
			m.sendSnapshot(m.group.members[to], msg)
		}
	}
	micros := uint64(m.group.now()-job.began)*1000 + fastSyncMicros
	stored := m.disk.At.Index / entriesPerFlush * entriesPerFlush
	m.step(raftcore.Input{Kind: raftcore.InWritten, N: micros, Stored: stored})
	return true
}

// write carries out a job. Its result survives a crash only after a sync.
func (m *member) write(job *diskJob) {
	for _, id := range job.Discard {
		m.takeStaged(id)
	}
	if job.Install != nil {
		job.installed = m.takeStaged(job.Install.Staged)
		for _, key := range [][]byte{rows.MetaKey, rows.ExpiryTimeKey} {
			if value, found := job.installed.Row(string(key)); found {
				m.times.Observe(key, value, m.group.now())
			}
		}
	}
	m.replay(&m.volume, job)
	if m.unsynced = append(m.unsynced, job); job.Save.Sync {
		m.flush(len(m.unsynced))
	}
}

func (m *member) takeStaged(id uint64) journaldisk.Volume {
	staged := m.staged[id]
	if staged == nil {
		panic(fmt.Sprintf("member %d has no staged snapshot %d", m.n, id))
	}
	delete(m.staged, id)
	return staged
}

// flush makes the first n unsynced jobs durable, and drops the others.
func (m *member) flush(n int) {
	for _, job := range m.unsynced[:n] {
		m.replay(m.synced, job)
		if m.mirror != nil {
			m.mirror.Write(job.Write, job.installed, m.findSteps)
		}
	}
	m.unsynced = m.unsynced[:0]
}

// replay applies a job to the member's current volume or to its synced one.
func (m *member) replay(v *volume, job *diskJob) {
	if job.Install != nil {
		v.rows, v.disk.At = job.installed.Snapshot(), job.Install.At
	}
	v.save(&job.Save)
	for i := range job.Applied {
		a := &job.Applied[i]
		if v.disk.At = a.At; a.Step == nil {
			continue
		}
		t := m.findProposal(a.Step.Join(0))
		if reads := v.rows.Commit(t.steps); v == &m.volume {
			m.noteApplied(&t, a.Live, reads)
		}
	}
}

func (m *member) findSteps(number []byte) []journaldisk.Step { return m.findProposal(number).steps }

func (m *member) findProposal(number []byte) proposal {
	t, ok := m.group.proposals[binary.LittleEndian.Uint64(number)]
	if !ok {
		panic(fmt.Sprintf("member %d applies what no core has made", m.n))
	}
	return t
}

func (v *volume) save(s *raftcore.Save) {
	d := &v.disk
	if s.Hard != nil {
		d.Hard = s.Hard
	}
	if len(s.Entries) > 0 {
		at, _ := v.findEntry(s.Entries[0].GetIndex())
		d.Log = append(d.Log[:at], s.Entries...)
	}
	cut, _ := v.findEntry(s.Cut)
	d.Log, d.Seen = d.Log[cut:], s.Seen
}

func (v *volume) findEntry(index uint64) (at int, found bool) {
	return slices.BinarySearchFunc(v.disk.Log, index, func(e *pb.Entry, i uint64) int { return int(e.GetIndex()) - int(i) })
}

// loadEntries replaces the stubs of an append with the entries on disk. It reports false if one is gone.
func (v *volume) loadEntries(msg *pb.Message) bool {
	for i, e := range msg.GetEntries() {
		if !raftcore.IsStub(e) {
			continue
		}
		at, found := v.findEntry(e.GetIndex())
		if !found {
			return false
		}
		if v.disk.Log[at].GetTerm() != e.GetTerm() {
			panic(fmt.Sprintf("the stub of entry %d has another term than the entry on disk", e.GetIndex()))
		}
		msg.Entries[i] = v.disk.Log[at]
	}
	return true
}
