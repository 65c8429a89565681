package control

import "github.com/distributedstorage/ds/internal/kv"

// Cut is a moment between two transactions of the store.
type Cut struct {
	// Number counts the indexer's requests for cuts, from 1. It is 0 for a cut that may be older than its request.
	Number  uint64
	Now     int64 // on the store's clock, in milliseconds
	Broken  bool  // changes before the cut are missing
	Durable bool  // no crash can set the store's clock back before Now
}

// Phase is the state of an index.
//
//	Unlogged → Outdated → Comparing → Following
//
// A break or an overflow leads back to Outdated, and a lack of memory to Freed. Freed leads to Outdated.
type Phase uint8

// The phases of an index.
const (
	Unlogged  Phase = iota // the store does not log the index's prefixes yet
	Outdated               // changes are missing, and no comparison has begun since
	Comparing              // the rows are being compared with a listing
	Following              // the rows and the backlog together are the state of the latest cut
	Freed                  // the index has no rows
)

// Tracker relates the rows of one index to the store's cuts. One goroutine delivers the cuts, and another changes
// the rows, under a common lock. The zero value is ready for a new index.
//
// Invariants:
//
//  1. While the phase is Comparing or Following, the backlog has every key that was written between the last Take
//     (or the break before the comparison) and the latest cut.
//  2. Each row that was not set to its state at a cut was read before the cut usableFrom was requested. So the
//     changes up to that cut cover all that the read has seen.
//  3. expiries has the expiry of each row that no durable cut has passed.
type Tracker struct {
	Busy BusyKeys

	phase      Phase
	latest     Cut
	backlog    backlog
	usableFrom uint64
	expiries   expiries
}

// Phase returns the index's phase.
func (t *Tracker) Phase() Phase { return t.phase }

// Latest returns the last cut that was received.
func (t *Tracker) Latest() Cut { return t.latest }

// Backlog returns the changes that Take would return. The caller must not modify them.
func (t *Tracker) Backlog() []Change { return t.backlog.changes }

// BacklogBytes returns the memory of the changes that are not taken yet.
func (t *Tracker) BacklogBytes() int64 { return t.backlog.bytes }

// Receive adds the changes up to a cut. The request for that cut must have had the index's prefixes.
func (t *Tracker) Receive(cut Cut, changes []Change) {
	t.latest = cut
	if cut.Durable {
		t.expiries.removeThrough(cut.Now)
	}
	if t.phase != Freed && (t.phase == Unlogged || cut.Broken) {
		t.becomeOutdated()
	}
	if !t.keepsBacklog() {
		return // the listing will show these changes
	}
	for _, c := range changes {
		t.backlog.put(c)
		t.Busy.noteVersion(c.Key, cut.Number, c.Head.Version.Seq)
		t.NoteHead(c.Head)
	}
}

func (t *Tracker) keepsBacklog() bool { return t.phase == Comparing || t.phase == Following }

func (t *Tracker) becomeOutdated() {
	t.phase = Outdated
	t.backlog = backlog{}
}

// Take removes and returns the backlog. Rows that have applied it are at the returned cut.
func (t *Tracker) Take() (Cut, []Change) {
	changes := t.backlog.changes
	t.backlog = backlog{}
	return t.latest, changes
}

// Postpone makes the next Take ask for a read of a key, unless the key has changed again.
func (t *Tracker) Postpone(key string, h kv.Head) {
	if t.keepsBacklog() && !t.backlog.has(key) {
		t.backlog.put(Change{Key: key, Head: h, Action: Read})
	}
}

// Shed reduces the memory of the backlog. It first drops the documents, which can be read again, and then the keys.
func (t *Tracker) Shed() {
	dropped := t.backlog.dropDocuments()
	if !dropped && t.keepsBacklog() {
		t.becomeOutdated()
	}
}

// BeginComparison leaves the phase Outdated. The listing must begin after the call.
func (t *Tracker) BeginComparison() {
	if t.phase == Outdated {
		t.phase = Comparing
	}
}

// EndComparison leaves the phase Comparing, unless a break has intervened. nextCut is the number of the first cut
// that is not requested yet.
func (t *Tracker) EndComparison(nextCut uint64) {
	if t.phase == Comparing {
		t.phase = Following
		t.usableFrom = nextCut
	}
}

// NoteReadAhead records that a row may be newer than the cut. For nextCut, see EndComparison.
func (t *Tracker) NoteReadAhead(nextCut uint64) { t.usableFrom = nextCut }

// NoteHead records the expiry of a row that comes from a listing or a read.
func (t *Tracker) NoteHead(h kv.Head) { t.expiries.add(h.Expiry) }

// NextExpiry returns a lower bound of the expiries that no durable cut has passed, or 0 if there is none.
func (t *Tracker) NextExpiry() int64 { return t.expiries.first() }

// Serves reports whether a request may use the rows, which have applied all changes up to a cut. ticket is the
// number of the first cut that was requested after the request arrived.
func (t *Tracker) Serves(cut Cut, ticket uint64) bool {
	if t.phase != Following || cut.Number < max(ticket, t.usableFrom) {
		return false
	}
	// A key that a search has hidden must not return after a crash.
	next := t.NextExpiry()
	return cut.Durable || next == 0 || next > cut.Now
}

// Free enters the phase Freed.
func (t *Tracker) Free() { *t = Tracker{phase: Freed, latest: t.latest} }

// Rebuild leaves the phase Freed.
func (t *Tracker) Rebuild() {
	if t.phase == Freed {
		t.becomeOutdated()
	}
}
