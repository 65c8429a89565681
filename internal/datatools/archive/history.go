package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// History tells what happened to the selected keys in a period.
type History struct {
	Period
	Rows []HistoryRow `json:"rows"`
	// Largest is the burst that deleted most keys, unless none stands out.
	Largest *HistoryRow `json:"largest_deletion,omitempty"`
	// Others are the remaining large bursts, the latest first.
	Others []HistoryRow `json:"other_deletions,omitempty"`
	Keys   int64        `json:"keys"` // at the end

	Expired     int64   `json:"expired"`
	LastExpired KeyName `json:"last_expired,omitzero"`
	LastExpiry  int64   `json:"last_expiry,omitempty"` // in Unix milliseconds
}

// minKeptRows is the least number of rows among which ReadHistory seeks the largest deletion.
const minKeptRows = 200

// ReadHistory compares the keys that pass the filter from each restore point to the next, and returns up to
// limit rows. A zero time sets no bound. It reads each segment once, and keeps no values. With a defect, it
// also returns the history before that.
func (a *Archive) ReadHistory(ctx context.Context, since, until time.Time, limit int) (History, error) {
	if err := a.awaitCut(ctx, cmp.Or(until, time.Now())); err != nil {
		return History{}, err
	}
	start, err := a.findSince(ctx, since)
	if err != nil {
		return History{}, err
	}
	end, err := a.findUntil(ctx, until)
	if err != nil {
		return History{}, err
	} else if end.Segment < start.Segment {
		return History{}, fmt.Errorf("%w up to %s: the first is %s", ErrNoPoint, Mark{At: until.UnixMilli()}, start)
	}
	first, err := a.readHeader(ctx, start.Segment)
	if err != nil {
		return History{}, err
	}
	h := &historyReader{point: a.newPoint(ctx), keptRows: max(limit, minKeptRows)}
	h.From, h.Rows = start, []HistoryRow{}
	h.state, h.recent, h.nextBase = &image{ctx: ctx}, &image{ctx: ctx}, &image{ctx: ctx}
	defer h.close()
	h.point.restart(first.Base.First)
	h.point.admit = h.addRecord
	err = h.point.advance(end.Segment, a.Progress, h.endSegment)
	if h.previous == nil || err != nil && !IsDefect(err) {
		return History{}, err
	}
	if err := h.countRemaining(); err != nil {
		return History{}, err
	}
	if end == a.newest.Point {
		err = cmp.Or(err, a.tailDefect)
	}
	h.Largest, h.Others = rankBursts(findBursts(h.Rows, h.previous.Clock-first.Clock))
	h.Rows = condenseRows(h.Rows, limit)
	return h.History, err
}

// historyReader builds a History. The values in its images are outlines.
type historyReader struct {
	History
	point    *Point // decodes the segments; its own image stays empty
	keptRows int
	row      HistoryRow // in progress

	previous    *header // of the latest point; nil before From
	previousCut changes.Cut
	state       *image // at that point
	recent      *image // the records since then
	nextBase    *image // the records since the start of a base that is in progress
}

func (h *historyReader) close() {
	h.state.reset()
	h.recent.reset()
	h.nextBase.reset()
	_ = h.point.Close()
}

// addRecord implements Point.admit. The database can't decide yet, because SWAPDB may follow.
func (h *historyReader) addRecord(r *record) (bool, error) {
	if r.DB.Hidden() {
		return false, nil
	}
	filter := h.point.archive.Filter
	filter.Databases = nil
	selected, err := filter.Selects(0, r.Key)
	if !selected {
		return false, err
	}
	r = outlineRecord(r)
	last := h.point.header
	if last != nil && last.NextBase.First > h.point.first {
		if err := h.nextBase.add(r); err != nil {
			return false, err
		}
	}
	if h.previous == nil {
		return false, h.state.add(r)
	}
	return false, h.recent.add(r)
}

// outlineRecord returns a record whose value has only the size and the tree of r.
func outlineRecord(r *record) *record {
	size, id := uint64(r.Head.Length), tree.ID(0)
	if r.Head.Type != kv.TypeString && r.stream == nil && !r.Renewal {
		size += uint64(tree.Bytes(r.value))
		id = tree.Of(r.value)
	}
	outline := &record{Record: changes.Record{Entry: r.Entry}}
	outline.value = le.AppendUint64(le.AppendUint64(make([]byte, 0, 16), size), uint64(id))
	outline.Head.Length = uint32(len(outline.value))
	return outline
}

// hasShrunk compares two outlines. Within one tree the size says little, because it follows the checkpoints.
func hasShrunk(before, after *record) bool {
	const minBytes = 1024
	size, id := le.Uint64(before.value), le.Uint64(before.value[8:])
	sameTree := id != 0 && id == le.Uint64(after.value[8:])
	return !sameTree && size >= minBytes && le.Uint64(after.value) < size/2
}

func (h *historyReader) endSegment(next *header) error {
	if next.isPoint() && next.Segment >= h.From.Segment {
		if h.previous != nil {
			if err := h.addRow(next); err != nil {
				return err
			}
		}
		h.To, h.previous, h.previousCut = next.Mark, next, h.point.cut
	}
	if next.NextBase.First > next.Segment {
		h.nextBase.reset()
	}
	return nil
}

// addRow moves the state to the next point.
func (h *historyReader) addRow(next *header) (err error) {
	h.row = HistoryRow{Before: h.To, Until: next.Mark, InGap: next.Since == next.Mark, from: h.previous.Clock, to: next.Clock}
	if !h.row.InGap { // a change would have ended an idle time
		h.row.from = max(h.row.from, next.Clock-1000)
	}
	if next.Base.First != h.previous.Base.First {
		err = h.applyBase()
	} else {
		err = h.applyRecent()
	}
	h.recent.reset()
	if h.row.exampleKind != keyUnchanged {
		h.Rows = append(h.Rows, h.row)
	}
	if len(h.Rows) >= 2*h.keptRows {
		h.Rows = condenseRows(h.Rows, h.keptRows)
	}
	return err
}

// applyBase replaces the state. A key that was deleted in a long gap has left no tombstone.
func (h *historyReader) applyBase() error {
	err := joinCursors(h.state.scan(0, lastDatabase, nil), h.nextBase.scan(0, lastDatabase, nil), h.compare)
	h.state, h.nextBase = h.nextBase, h.state
	h.nextBase.reset()
	return err
}

// applyRecent looks up each recent key. It scans a database instead if that was flushed or swapped, or if
// the keys are many.
func (h *historyReader) applyRecent() error {
	scanned := map[kv.DB]bool{}
	for stored, d := range h.previousCut.Databases {
		db, now := kv.DB(stored), h.point.cut.Databases
		if len(h.recent.files) > 0 || stored >= len(now) || now[stored] != d {
			scanned[db] = true
			if err := joinCursors(h.state.scan(db, db, nil), h.recent.scan(db, db, nil), h.compareUpdate); err != nil {
				return err
			}
		}
	}
	next := h.recent.scan(0, lastDatabase, nil)
	for {
		r, err := next()
		if r == nil {
			return err
		}
		if !scanned[r.DB] {
			before, err := h.state.find(r.DB, r.Key)
			if err != nil {
				return err
			}
			h.compareUpdate(before, r)
		}
		if err := h.state.add(r); err != nil {
			return err
		}
	}
}

// joinCursors visits each key with its record from both cursors. One of them may be nil.
func joinCursors(left, right cursor, visit func(l, r *record)) error {
	next := recordOrder.Join(left, right)
	for {
		l, r, err := next()
		if l == nil && r == nil {
			return err
		}
		visit(l, r)
	}
}

// compareUpdate ignores an update that is not newer, such as the copy in a base.
func (h *historyReader) compareUpdate(before, update *record) {
	if update == nil || before != nil && !update.replaces(before) {
		update = before
	}
	h.compare(before, update)
}

// compare counts the difference between a key's records at the previous point and at the next.
func (h *historyReader) compare(before, after *record) {
	oldDB, existed := h.findShown(&h.previousCut, before)
	newDB, exists := h.findShown(&h.point.cut, after)
	isReplaced := before != nil && (after == nil || h.differ(before.Head, after.Head))
	switch {
	case existed && exists && hasShrunk(before, after):
		h.row.count(keyShrunk, oldDB, before.Key)
	case existed && exists:
		if isReplaced || oldDB != newDB {
			h.row.count(keyChanged, oldDB, before.Key)
		}
	case existed && before.Head.LiveAt(h.point.cut.Time):
		h.row.count(keyDeleted, oldDB, before.Key)
	default:
		if exists {
			h.row.count(keyCreated, newDB, after.Key)
		}
		if isReplaced {
			h.countExpired(before, h.point.cut.Time)
		}
	}
}

// differ reports whether a key was written between two points. A new owner has its own versions for the same data,
// which arrive with its first base.
func (h *historyReader) differ(before, after kv.Head) bool {
	isScanned := after.Version.Seq <= h.previous.Last
	if isScanned || h.point.header.findSeriesStart() != h.previous.findSeriesStart() {
		after.Version = before.Version
	}
	return after != before
}

// findShown returns the clients' database of a record, if it exists at a cut and is selected.
func (h *historyReader) findShown(cut *changes.Cut, r *record) (db int, ok bool) {
	if r == nil || !cut.Shows(r.DB, r.Head) {
		return 0, false
	}
	db = int(cut.Databases[r.DB].Visible)
	selected := h.point.archive.Filter.Databases
	return db, len(selected) == 0 || slices.Contains(selected, db)
}

// countExpired is called when a record leaves the state, because expiry itself need not write one.
func (h *historyReader) countExpired(r *record, now int64) {
	lastMoment := h.previousCut
	lastMoment.Time = r.Head.Expiry - 1
	db, existed := h.findShown(&lastMoment, r)
	at := r.Head.Expiry + lastMoment.WallOffset
	if !existed || r.Head.LiveAt(now) || at <= h.From.At {
		return
	}
	h.Expired++
	if at > h.LastExpiry {
		h.LastExpired, h.LastExpiry = nameKey(db, r.Key), at
	}
}

func (h *historyReader) countRemaining() error {
	next := h.state.scan(0, lastDatabase, nil)
	for {
		r, err := next()
		if r == nil {
			return err
		}
		_, exists := h.findShown(&h.previousCut, r)
		if exists {
			h.Keys++
		}
		h.countExpired(r, h.previousCut.Time)
	}
}
