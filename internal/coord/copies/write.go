package copies

import (
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
)

// Write is a key, and the record that is on its way to its copies.
type Write struct {
	DB   kv.DB
	Hash kv.Hash
	Key  []byte
	Record

	next, prev *Write // in the list of Unsettled
}

// Record is the record of a Write, and who has it.
type Record struct {
	Head    kv.Head
	Value   []byte
	WaitSeq uint64 // it is answered when the journal is synced up to here

	For       int32  // who has asked for this repair (peers.From); 0: it is no repair, and clients wait
	New       bool   // the record is new; false: it was found, and some copies lack it
	Single    bool   // only one command may write in this round, for there is no room for all
	MaybeSent bool   // it may have been sent: if it fails, nobody knows whether it happened
	Lost      bool   // it replaces a record that is lost; once it is settled, the key is read again
	stamp     uint64 // the Seq of its version while it is in the list of Unsettled, or 0

	Confirmed reqtable.Copies // have it
	Synced    reqtable.Copies // those of Confirmed that have it on disk
	Hinted    reqtable.Copies // are owed it, by a note or a mark
	Reserved  int64           // bytes of the buffer that are kept free for it
}

// Partition is that of the key.
func (w *Write) Partition() kv.Partition { return w.Hash.Partition() }

// Repair reports whether no client waits for the write.
func (w *Write) Repair() bool { return w.For != 0 }

// Notes reports whether a copy that misses the record gets a note. In a repair it gets none: a note
// or a mark says already what it lacks, or the next sweep finds it again.
func (w *Write) Notes() bool { return !w.Repair() || w.New }

// Confirm notes that a copy has the record, and whether on disk.
func (w *Write) Confirm(copy reqtable.Copies, synced bool) {
	w.Confirmed |= copy
	if w.Synced &^= copy; synced {
		w.Synced |= copy
	}
}

// Unsettled has the writes that are not settled yet, the oldest version first.
type Unsettled struct{ first, last *Write }

// Oldest is the Seq of the oldest version, or 0.
func (l *Unsettled) Oldest() uint64 {
	if l.first == nil {
		return 0
	}
	return l.first.stamp
}

// Push adds a write whose head has just got its version.
func (l *Unsettled) Push(w *Write) {
	w.stamp = w.Head.Version.Seq
	w.next, w.prev = nil, l.last
	if l.last == nil {
		l.first = w
	} else {
		l.last.next = w
	}
	l.last = w
}

// Remove takes a write out, if it is in the list.
func (l *Unsettled) Remove(w *Write) {
	if w.stamp == 0 {
		return
	}
	w.stamp = 0
	if w.prev == nil {
		l.first = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next == nil {
		l.last = w.prev
	} else {
		w.next.prev = w.prev
	}
	w.next, w.prev = nil, nil
}

// Stamped reports whether the write is in the list. It is for tests.
func (w *Write) Stamped() bool { return w.stamp != 0 }

// Len counts the writes, for tests.
func (l *Unsettled) Len() (n int) {
	for w := l.first; w != nil; w = w.next {
		n++
	}
	return n
}
