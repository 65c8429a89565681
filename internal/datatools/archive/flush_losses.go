package archive

import (
	"bytes"
	"context"
	"hash/maphash"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// Loss describes what a flush has deleted among the selected keys.
type Loss struct {
	Flush
	Keys int64
	// Missing counts the keys that have neither come back nor expired. A key has come back once it is written
	// again; a collection needs half of its members, because one push does not undo the loss of a queue.
	Missing int64

	items   int64  // strings and members; a queue of a million jobs is only one key
	lastSeq uint64 // of the writes before the flush

	// doubtful counts the missing collections that have a later record. A segment has only a key's last record,
	// so a queue that was restored and emptied within a second looks like one that a push has created again.
	doubtful, doubtfulItems     int64
	restoredItems, alteredItems int64 // of the keys that have come back with their old value, and with another
}

// keyState says what has followed a deletion.
type keyState uint8

const (
	keyUntouched keyState = iota
	keyDoubtful
	keyBack
)

// resembles reports whether a record seems to have the deleted value. A restore changes the record of a large
// collection, but hardly anything else creates so many members at once.
func (d *deletion) resembles(r *record, items int64) bool {
	const manyMembers = 100
	return r.Head.Checksum == d.checksum || items >= manyMembers && items == int64(d.items)
}

// lossTracker replays an archive, and follows the keys that flushes have deleted.
type lossTracker struct {
	point     *Point // without pages and the values of strings and documents
	horizon   int64  // a key that expires by this time of the store's clock is not missed
	losses    []Loss
	seed      maphash.Seed
	deletions deletionTable
}

func (a *Archive) newLossTracker(ctx context.Context) *lossTracker {
	return &lossTracker{point: a.newPoint(ctx), seed: maphash.MakeSeed()}
}

func (t *lossTracker) close() {
	_ = t.point.Close() // it returns nil
	t.deletions.close()
}

// track measures flushes, which are in the order of time.
func (t *lossTracker) track(flushes []Flush) error {
	a := t.point.archive
	latest, err := a.readHeader(t.point.ctx, flushes[len(flushes)-1].Before.Segment)
	if err != nil {
		return err
	}
	t.horizon = latest.Clock
	for _, f := range flushes {
		if err := t.moveTo(f.Before.Segment); err != nil {
			return err
		}
		if err := t.addFlush(f); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(t.losses[:len(flushes)-1], Loss.isOpen) {
		err = t.skipTo(a.newest.Segment)
	}
	if IsDefect(err) { // the points before the flushes are intact
		err = nil
	}
	return err
}

// isOpen reports whether the flush has not been undone. Doubtful keys count, unless more has evidently been
// restored. After the flush has been measured, the result changes at most once.
func (l Loss) isOpen() bool { return l.Missing > l.doubtful || l.doubtfulItems > l.restoredItems }

// isRestored reports whether the flush has been undone by a restore, and not by the writes of clients.
func (l Loss) isRestored() bool { return !l.isOpen() && l.restoredItems >= l.alteredItems }

// moveTo loads a later point. It also reads the segments before that point's base, because a key may have
// come back in them, and have been deleted by a client since.
func (t *lossTracker) moveTo(segment int64) error {
	p := t.point
	h, err := p.archive.readHeader(p.ctx, segment)
	if err != nil {
		return err
	}
	if err := t.skipTo(h.Base.First - 1); err != nil && !IsDefect(err) {
		return err
	}
	p.admit = t.admitRecord
	return p.moveTo(segment)
}

// skipTo looks for keys that come back up to a segment, and stores nothing.
func (t *lossTracker) skipTo(segment int64) error {
	p := t.point
	if segment <= p.Segment || !slices.ContainsFunc(t.losses, Loss.isOpen) {
		return nil
	}
	p.admit = func(r *record) (bool, error) { return false, t.observeWrite(r) }
	return p.advance(segment, p.archive.Progress, nil)
}

func (t *lossTracker) admitRecord(r *record) (bool, error) {
	if r.DB.Hidden() {
		return false, nil
	}
	filter := t.point.archive.Filter
	filter.Databases = nil // SWAPDB may follow
	selected, err := filter.Selects(0, r.Key)
	if !selected {
		return false, err
	}
	if dump.ShapeOf(r.Head.Type.Visible()) == dump.Whole {
		r.Renewal = false // its head suffices
		if err := r.dropValue(); err != nil {
			return false, err
		}
	}
	return true, t.observeWrite(r)
}

func (t *lossTracker) hashKey(r *record) uint64 { return maphash.Bytes(t.seed, r.Key) + uint64(r.DB) }

// observeWrite marks the deletions that a record undoes.
func (t *lossTracker) observeWrite(r *record) error {
	if r.Renewal { // which has followed a write
		return nil
	}
	for d := range t.deletions.find(t.hashKey(r)) {
		loss := &t.losses[d.flush]
		isOfLaterOwner := t.point.header != nil && t.point.header.findSeriesStart() > loss.Before.Segment
		isLater := isOfLaterOwner || r.Head.Version.Seq > loss.lastSeq
		if d.state == keyBack || !isLater {
			continue
		}
		items, err := countItems(r)
		if err != nil {
			return err
		}
		loss.addWrite(d, r, items)
	}
	return nil
}

// addWrite accounts for a later record of a missing key. A tombstone shows that the key has existed again.
func (l *Loss) addWrite(d *deletion, r *record, items int64) {
	deleted := int64(d.items)
	if d.state == keyDoubtful {
		l.doubtful--
		l.doubtfulItems -= deleted
	}
	if 2*items < deleted {
		d.state = keyDoubtful
		l.doubtful++
		l.doubtfulItems += deleted
		return
	}
	d.state = keyBack
	l.Missing--
	if d.resembles(r, items) {
		l.restoredItems += deleted
	} else {
		l.alteredItems += deleted
	}
}

// addFlush records the deletions of a flush that follows the current point.
func (t *lossTracker) addFlush(f Flush) error {
	p, index := t.point, len(t.losses)
	if index > 0 && t.losses[index-1].Keys > 10*maxUnsorted { // or each flush would pass over those records again
		if err := p.image.compact(func(r *record) bool { return !p.isFlushed(r) }); err != nil {
			return err
		}
	}
	t.losses = append(t.losses, Loss{Flush: f, lastSeq: p.header.Last})
	for stored, d := range p.cut.Databases {
		if !f.affects([]int{int(d.Visible)}) {
			continue
		}
		if err := p.visitRecords(p.image.scan(kv.DB(stored), kv.DB(stored), nil), t.addDeletion); err != nil {
			return err
		}
	}
	return nil
}

// addDeletion adds a key to the latest loss.
func (t *lossTracker) addDeletion(r *record) error {
	items, err := countItems(r)
	if err != nil {
		return err
	}
	index := len(t.losses) - 1
	loss := &t.losses[index]
	loss.Keys++
	loss.items += items
	if !r.Head.LiveAt(t.horizon) {
		return nil
	}
	loss.Missing++
	d := deletion{key: t.hashKey(r), checksum: r.Head.Checksum, items: uint32(min(items, math.MaxUint32)), flush: uint16(index)}
	return t.deletions.add(d, func(earlier deletion) bool { return !t.losses[earlier.flush].isOpen() })
}

// coversOthers reports whether a flush has deleted every key that is missing because of another one in
// t.losses.
func (t *lossTracker) coversOthers(chosen int) bool {
	if slices.ContainsFunc(t.losses[:chosen], Loss.isOpen) {
		return false
	}
	var uncovered int64
	for _, later := range t.losses[chosen+1:] {
		if later.isOpen() {
			uncovered += later.Missing
		}
	}
	mayBeUndone := t.losses[chosen].Missing == t.losses[chosen].doubtful
	if mayBeUndone || uncovered == 0 {
		return uncovered == 0
	}
	for later := range t.deletions.all {
		isMissing := int(later.flush) < len(t.losses) && t.losses[later.flush].isOpen() && later.state != keyBack
		if int(later.flush) <= chosen || !isMissing {
			continue
		}
		for d := range t.deletions.find(later.key) {
			if int(d.flush) == chosen {
				uncovered--
			}
		}
	}
	return uncovered == 0
}

func (p *Point) isFlushed(r *record) bool {
	return int(r.DB) < len(p.cut.Databases) && r.Head.Version.Seq <= p.cut.Databases[r.DB].Flushed
}

// countItems returns the number of a collection's members, and at least 1. The value stays readable.
func countItems(r *record) (int64, error) {
	if dump.ShapeOf(r.Head.Type.Visible()) == dump.Whole || r.Head.Kind != kv.Live || !r.hasValue() {
		return 1, nil
	}
	value, err := r.cloneValue()
	if err != nil {
		return 0, err
	}
	if r.stream != nil {
		r.stream = bytes.NewReader(value)
	}
	var collection command.Record
	collection.Begin(&r.Head, value)
	return max(1, int64(tree.Len(collection.Value))), nil
}
