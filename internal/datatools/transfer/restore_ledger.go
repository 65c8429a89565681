package transfer

import (
	"cmp"
	"slices"
	"sync"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
)

// recordSet is a bitmap of records, which are numbered from 0 in the order of the source.
type recordSet []uint64

func (s recordSet) has(n int64) bool { return n/64 < int64(len(s)) && s[n/64]&(1<<(n%64)) != 0 }

func (s *recordSet) add(n int64) {
	for n/64 >= int64(len(*s)) {
		*s = append(*s, 0)
	}
	(*s)[n/64] |= 1 << (n % 64)
}

// entry identifies a record after the source has moved on.
type entry struct {
	number int64
	db     int
	key    string
	kind   kv.Type
}

func newEntry(number int64, r *dump.Record) entry { return entry{number, r.DB, string(r.Key), r.Type} }

// outcome is what has become of a record.
type outcome int

const (
	outcomeWritten outcome = iota
	outcomeExpired
	outcomeKept // the store has the key
	outcomeDeletedLater
	outcomes
)

// Unmerged is a collection that the store has kept, and that may lack members of the source. An example is a
// queue that was deleted, and that a later push has created again.
type Unmerged struct {
	DB   int    `json:"db"`
	Key  string `json:"key"`
	Type string `json:"type"` // in the source
	// Shortfall is how many more members it has in the source; 0 = none, or unknown.
	Shortfall int64 `json:"shortfall,omitempty"`
}

// maxUnmerged limits the collections that a result names.
const maxUnmerged = 20

// ledger records the outcomes of a restore. The goroutines of all connections use it.
type ledger struct {
	mu            sync.Mutex
	sent, settled recordSet
	resent        recordSet // an earlier attempt got no reply for these
	counts        [outcomes]int64
	unmerged      []Unmerged // by descending shortfall
	allUnmerged   int64
}

// begin reports whether a record must be written, and notes that it is about to be.
func (l *ledger) begin(number int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.settled.has(number) {
		return false
	}
	if l.sent.has(number) {
		l.resent.add(number)
	}
	l.sent.add(number)
	return true
}

// settle records the outcome of a write.
func (l *ledger) settle(e entry, o outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// The earlier attempt has most likely created the key. For a queue, a client's push is likely too.
	if o == outcomeKept && l.resent.has(e.number) && chooseStage(e.kind) != dump.StageQueues {
		o = outcomeWritten
	}
	if o == outcomeKept && dump.ShapeOf(e.kind) != dump.Whole {
		l.addUnmergedLocked(e, 0)
	}
	l.settled.add(e.number)
	l.counts[o]++
}

// skip settles a record that the restore will not write.
func (l *ledger) skip(e entry, o outcome, isUnmerged bool, shortfall int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settled.add(e.number)
	l.counts[o]++
	if isUnmerged {
		l.addUnmergedLocked(e, shortfall)
	}
}

func (l *ledger) addUnmergedLocked(e entry, shortfall int64) {
	l.allUnmerged++
	l.unmerged = append(l.unmerged, Unmerged{e.db, e.key, dump.TypeName(e.kind), shortfall})
	slices.SortStableFunc(l.unmerged, func(a, b Unmerged) int { return cmp.Compare(b.Shortfall, a.Shortfall) })
	l.unmerged = l.unmerged[:min(len(l.unmerged), maxUnmerged)]
}

// report copies the outcomes to a result.
func (l *ledger) report(to *Restored) {
	l.mu.Lock()
	defer l.mu.Unlock()
	to.Keys, to.Expired, to.Kept = l.counts[outcomeWritten], l.counts[outcomeExpired], l.counts[outcomeKept]
	to.DeletedLater = l.counts[outcomeDeletedLater]
	to.Unmerged, to.UnmergedKeys = l.allUnmerged, l.unmerged
}
