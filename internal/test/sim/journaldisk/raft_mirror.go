package journaldisk

import (
	"bytes"
	"maps"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/protobuf/proto"

	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// rowPrefix precedes the key of a core's row in the journal's database.
const rowPrefix = "\x01"

// RaftMirror is the real journal of a running raft member. It gets the writes that reach the member's model
// of a disk, and must recover the same state after a power loss.
type RaftMirror struct {
	fs      *vfs.MemFS
	journal *journal.Journal
	synced  bool // the latest write had to sync all of its data
}

// Resolver returns the steps that a committed proposal stands for.
type Resolver func(proposal []byte) []Step

// Join starts a member on a copy of its files, or with nil on an empty volume. It checks that the journal
// recovers the given raft state and rows.
func (d *Durables) Join(files *vfs.MemFS, want *raftcore.Stored, rows Volume, stepsOf Resolver) (m *RaftMirror) {
	fs := vfs.NewCrashableMem()
	if files != nil {
		fs = crashfs.Synced(files)
	}
	j, err := journal.Open(dir, journal.Options{Geometry: d.Geometry, FS: newDisk(fs), MemTable: 1, Group: true})
	must(err)
	defer func() {
		if m == nil { // a check has panicked
			_ = j.Close()
		}
	}()
	got, err := j.Join(want.ID.Number(), uint64(want.ID)>>2) // the inverse of raftcore.NewID
	must(err)
	got.Random = want.Random
	assertEqual("the incarnation", got.Incarnation, want.Incarnation)
	assertEqual("the list of incarnations seen", got.Seen, want.Seen)
	assertEqual("the hard state", got.Hard.String(), want.Hard.String())
	if got.At.Index != want.At.Index {
		replayLog(j, got.At, want, stepsOf)
	}
	assertEqual("the equality of the configuration", proto.Equal(got.At.Conf, want.At.Conf), true)
	assertEqual("the equality of the rows", maps.EqualFunc(loadRows(j), rows.(*model).rows, bytes.Equal), true)
	log, _, err := j.LoadEntries(got.Log)
	must(err)
	assertEqual("the length of the log", len(log), len(want.Log))
	for i, entry := range log {
		assertEqual("the equality of a log entry", proto.Equal(entry, want.Log[i]), true)
	}
	return &RaftMirror{fs: fs, journal: j, synced: true}
}

// replayLog applies the steps whose rows were only in the journal's memory, as raft does after a restart.
func replayLog(j *journal.Journal, from raftcore.Position, want *raftcore.Stored, stepsOf Resolver) {
	first := want.Log[0].GetIndex()
	assertEqual("whether the log has the applied index", first <= from.Index && from.Index < want.At.Index, true)
	lost := raftcore.Stored{At: from, Log: want.Log[:want.At.Index-first+1]}
	var steps []Step
	for _, proposal := range lost.UnappliedSteps() {
		steps = append(steps, stepsOf(proposal)...)
	}
	applied := raftcore.Applied{Step: raftcore.SplitStep(encodeBatch(steps), raftcore.MaxChunkBytes).Collect(), At: want.At}
	must(j.Write(&raftcore.Write{Save: raftcore.Save{Seen: want.Seen}, Applied: []raftcore.Applied{applied}}))
}

// Write carries out a job. installed has the rows of its snapshot.
func (m *RaftMirror) Write(job *raftcore.Write, installed Volume, stepsOf Resolver) {
	w := raftcore.Write{Install: job.Install, Save: job.Save}
	if w.Install != nil {
		m.stageSnapshot(w.Install, installed.(*model))
	}
	for _, a := range job.Applied {
		if a.Step != nil {
			a.Step = raftcore.SplitStep(encodeBatch(stepsOf(a.Step.Join(0))), raftcore.MaxChunkBytes).Collect()
		}
		w.Applied = append(w.Applied, a)
	}
	must(m.journal.Write(&w))
	m.synced = w.Save.Sync && len(w.Applied) == 0
}

// stageSnapshot stages the journal's own rows, such as its identity, followed by the given rows of a core.
func (m *RaftMirror) stageSnapshot(s *raftcore.Install, rows *model) {
	it, err := m.journal.OpenSnapshot()
	must(err)
	var list [][2][]byte
	for ok := it.First(); ok && string(it.Key()) < rowPrefix; ok = it.Next() {
		list = append(list, [2][]byte{bytes.Clone(it.Key()), bytes.Clone(it.Value())})
	}
	must(it.Close())
	for _, key := range rows.Keys() {
		list = append(list, [2][]byte{[]byte(rowPrefix + key), rows.rows[key]})
	}
	must(m.journal.StageSnapshot(s.Staged, &s.At, func() (key, value []byte, _ error) {
		if len(list) > 0 {
			key, value, list = list[0][0], list[0][1], list[1:]
		}
		return key, value, nil
	}))
}

// encodeBatch returns the steps in the form that a leader proposes.
func encodeBatch(steps []Step) []byte {
	var b pebble.Batch
	for _, s := range steps {
		for _, op := range s.Ops {
			switch key := []byte(rowPrefix + op.Key); {
			case op.End != "":
				must(b.DeleteRange(key, []byte(rowPrefix+op.End), nil))
			case op.Delete:
				must(b.Delete(key, nil))
			default:
				must(b.Set(key, op.Value, nil))
			}
		}
	}
	return b.Repr()
}

// CutPower returns the files that survive a power loss. The unsynced writes that the model has kept survive
// too.
func (m *RaftMirror) CutPower(kept *raftcore.Stored) *vfs.MemFS {
	if !m.synced {
		must(m.journal.Write(&raftcore.Write{Save: raftcore.Save{Seen: kept.Seen, Sync: true}}))
	}
	files := crashfs.Synced(m.fs)
	must(m.journal.Close())
	return files
}
