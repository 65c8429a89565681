package raftcore

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// entryOverhead is added to the size of each entry, so that limits in bytes also bound the number of small
// entries. It is about the memory that a decoded entry takes beside its data.
const entryOverhead = 256

// log implements raft.Storage. It has the term and size of every entry on disk, but only recent entries
// themselves. For older ones it returns stubs, so its memory does not depend on how much log is retained.
//
// Invariants:
//  1. slots[0] stands for the entry at index base, of which only the term is known.
//  2. Entries after evicted are in memory. That includes all entries that are not applied.
type log struct {
	at      *Position // the applied position; the rows are the snapshot of all entries up to it
	hard    *pb.HardState
	base    uint64
	evicted uint64
	slots   []slot
}

type slot struct {
	term  uint64
	end   int       // the sum of the sizes of the entries up to this one, from an arbitrary start
	entry *pb.Entry // nil: evicted
}

// Stub returns a placeholder for an applied entry on disk that has size bytes of data.
func Stub(index, term uint64, size int) *pb.Entry {
	return &pb.Entry{Index: &index, Term: &term, Data: binary.LittleEndian.AppendUint32([]byte{chunkStub}, uint32(size))}
}

// IsStub reports whether an entry was made by Stub.
func IsStub(e *pb.Entry) bool {
	return e.GetType() == pb.EntryNormal && len(e.GetData()) > 0 && e.GetData()[0] == chunkStub
}

func sizeOf(e *pb.Entry) int {
	if IsStub(e) {
		return entryOverhead + int(binary.LittleEndian.Uint32(e.GetData()[1:]))
	}
	return entryOverhead + len(e.GetData())
}

func newLog(s *Stored, at *Position) *log {
	l := &log{at: at, hard: &pb.HardState{}}
	l.reset(at.Index, at.Term)
	if len(s.Log) > 0 {
		l.reset(s.Log[0].GetIndex(), s.Log[0].GetTerm())
		l.append(s.Log[1:])
	}
	if term, err := l.Term(at.Index); err != nil || term != at.Term { // a crash followed the install of a snapshot
		l.reset(at.Index, at.Term)
	}
	l.evict(at.Index, 0)
	if s.Hard != nil {
		l.hard = &pb.HardState{Term: s.Hard.Term, Vote: s.Hard.Vote, Commit: new(max(s.Hard.GetCommit(), at.Index))}
	}
	return l
}

// reset empties the log. It continues after the given entry.
func (l *log) reset(index, term uint64) {
	l.base, l.evicted, l.slots = index, index, []slot{{term: term}}
}

func (l *log) last() uint64 { return l.base + uint64(len(l.slots)) - 1 }

func (l *log) slot(index uint64) *slot { return &l.slots[index-l.base] }

// bytesAfter returns the size of the entries after an index.
func (l *log) bytesAfter(index uint64) int {
	return l.slot(l.last()).end - l.slot(max(index, l.base)).end
}

// append replaces the log from the first entry's index on.
func (l *log) append(entries []*pb.Entry) {
	if len(entries) > 0 {
		l.slots = slices.Delete(l.slots, int(entries[0].GetIndex()-l.base), len(l.slots))
	}
	for _, e := range entries {
		l.slots = append(l.slots, slot{e.GetTerm(), l.slot(l.last()).end + sizeOf(e), e})
	}
}

// evict drops applied entries from memory until at most limit bytes of the log are there.
func (l *log) evict(applied uint64, limit int) {
	for l.evicted < applied && l.bytesAfter(l.evicted) > limit {
		l.evicted++
		l.slot(l.evicted).entry = nil
	}
}

// indexLeaving returns the lowest index after which the log has at most size bytes.
func (l *log) indexLeaving(size int) uint64 {
	n, _ := slices.BinarySearchFunc(l.slots, l.slot(l.last()).end-size, func(s slot, end int) int { return s.end - end })
	return l.base + uint64(n)
}

// compact discards the entries up to an index.
func (l *log) compact(index uint64) {
	l.slots = slices.Clone(l.slots[index-l.base:])
	l.base, l.evicted, l.slots[0].entry = index, max(l.evicted, index), nil
}

// contradictsApplied reports whether a leader's message names another term for an index than the entry
// that this member has applied there. Raft excludes that, unless a disk has lost synced entries.
func (l *log) contradictsApplied(msg *pb.Message) bool {
	differs := func(index, term uint64) bool {
		if index > l.at.Index {
			return false
		}
		own, err := l.Term(index)
		return term > l.at.Term || err == nil && own != term
	}
	switch msg.GetType() {
	case pb.MsgApp:
		return differs(msg.GetIndex(), msg.GetLogTerm()) ||
			slices.ContainsFunc(msg.GetEntries(), func(e *pb.Entry) bool { return differs(e.GetIndex(), e.GetTerm()) })
	case pb.MsgSnap:
		at := PositionOf(msg.GetSnapshot())
		return differs(at.Index, at.Term)
	}
	return false
}

// PositionOf returns the position of a snapshot's rows.
func PositionOf(s *pb.Snapshot) Position {
	metadata := s.GetMetadata()
	return Position{Index: metadata.GetIndex(), Term: metadata.GetTerm(), Group: decodeID(s.GetData()), Conf: metadata.GetConfState()}
}

// InitialState implements raft.Storage.
func (l *log) InitialState() (*pb.HardState, *pb.ConfState, error) {
	if l.at.Conf == nil {
		return l.hard, &pb.ConfState{}, nil
	}
	return l.hard, l.at.Conf, nil
}

// Entries implements raft.Storage.
func (l *log) Entries(lo, hi, maxSize uint64) (entries []*pb.Entry, _ error) {
	if lo <= l.base {
		return nil, raft.ErrCompacted
	}
	if hi > l.last()+1 {
		return nil, raft.ErrUnavailable
	}
	for i := lo; i < hi && (i == lo || uint64(l.slot(i).end-l.slot(lo-1).end) <= maxSize); i++ {
		s := l.slot(i)
		if s.entry == nil {
			entries = append(entries, Stub(i, s.term, s.end-l.slot(i-1).end-entryOverhead))
		} else {
			entries = append(entries, s.entry)
		}
	}
	return entries, nil
}

// Term implements raft.Storage.
func (l *log) Term(index uint64) (uint64, error) {
	switch {
	case index < l.base:
		return 0, raft.ErrCompacted
	case index > l.last():
		return 0, raft.ErrUnavailable
	}
	return l.slot(index).term, nil
}

// FirstIndex implements raft.Storage.
func (l *log) FirstIndex() (uint64, error) { return l.base + 1, nil }

// LastIndex implements raft.Storage.
func (l *log) LastIndex() (uint64, error) { return l.last(), nil }

// Snapshot implements raft.Storage. It returns only the position: the driver streams the rows.
func (l *log) Snapshot() (*pb.Snapshot, error) {
	metadata := &pb.SnapshotMetadata{Index: new(l.at.Index), Term: new(l.at.Term), ConfState: l.at.Conf}
	return &pb.Snapshot{Metadata: metadata, Data: l.at.Group.bytes()}, nil
}
