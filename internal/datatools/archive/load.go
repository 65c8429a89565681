package archive

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// Load downloads and verifies all that a restore point needs. It stores only the keys that the archive's
// filter selects. The result does not access the archive again.
func (a *Archive) Load(ctx context.Context, m Mark) (*Point, error) {
	l := &loader{point: a.newPoint(ctx)}
	if err := l.load(m.Segment); err != nil {
		_ = l.point.Close()
		return nil, err
	}
	return l.point, nil
}

// loader fills the image of a Point that will not move, and leaves out the records that it does not need.
type loader struct {
	point   *Point
	target  *header
	cut     changes.Cut // of the target
	dropped uint64      // the highest Seq of a tombstone that has left the image
}

var errLateRecord = errors.New("a record may be older than a dropped tombstone")

func (l *loader) load(segment int64) error {
	p := l.point
	if err := l.readTarget(segment); err != nil {
		return err
	}
	p.image.retains = l.retainRecord
	err := l.loadKeys()
	p.image.retains = nil
	if errors.Is(err, errLateRecord) {
		err = l.loadKeys()
	}
	if err == nil && p.archive.Filter.IsSet() {
		err = l.loadPages()
	}
	if err != nil {
		return err
	}
	return p.image.compact(func(r *record) bool { return p.cut.Shows(r.DB, r.Head) })
}

// readTarget reads the last segment ahead, because its cut tells what is flushed, swapped and expired.
func (l *loader) readTarget(segment int64) error {
	p := l.point
	p.admit = func(*record) (bool, error) { return false, nil }
	p.restart(segment)
	err := p.advance(segment, nil, nil)
	if IsDefect(err) { // reading from the base on finds the last usable point, which the error then names
		p.restart(0)
		err = p.moveTo(segment)
	}
	l.target, l.cut = p.header, p.cut
	return err
}

func (l *loader) loadKeys() error {
	l.dropped = 0
	l.point.admit = l.admitRecord
	l.point.restart(l.target.Base.First)
	return l.point.moveTo(l.target.Segment)
}

// admitRecord reports whether the target needs a record. Of one that has expired by then it keeps only the
// head, which hides the earlier versions as a tombstone does, unless it may be renewed.
func (l *loader) admitRecord(r *record) (bool, error) {
	selected, err := l.selectsRecord(r)
	if !selected {
		return false, err
	}
	if !l.needsValue(r) {
		return true, r.dropValue()
	}
	if l.dropped > 0 && r.Head.Version.Seq <= l.dropped {
		return false, errLateRecord
	}
	return true, nil
}

// needsValue reports whether a record exists at the target, or a segment up to that may renew it.
func (l *loader) needsValue(r *record) bool {
	p := l.point
	if r.Head.LiveAt(l.cut.Time) {
		return true
	}
	var now int64
	if p.header != nil {
		now = p.header.Clock
	}
	return p.Segment < l.target.LastRenewal && r.mayBeRenewed(now)
}

func (l *loader) selectsRecord(r *record) (bool, error) {
	filter := &l.point.archive.Filter
	if r.DB == kv.Pages {
		return !filter.IsSet(), nil
	}
	if int(r.DB) >= len(l.cut.Databases) || r.Head.Version.Seq <= l.cut.Databases[r.DB].Flushed {
		return false, nil
	}
	return filter.Selects(int(l.cut.Databases[r.DB].Visible), r.Key)
}

// retainRecord drops the tombstones of earlier segments, so that short-lived keys need no space. A scan adds
// old versions, so tombstones stay while a base or a catch-up lies ahead. If an old version arrives
// nevertheless, the load starts again and keeps all tombstones.
func (l *loader) retainRecord(r *record) bool {
	applied := l.point.header
	if l.needsValue(r) {
		return true
	}
	if r.Head.Kind == kv.Live {
		r.Damaged, r.value, r.stream = r.Head.Length > 0 && !r.Renewal, nil, nil
	}
	if applied == nil || r.Head.Version.Seq > applied.Last {
		return true
	}
	lastScanEnd := max(l.target.Base.End.Segment, l.target.Since.Segment)
	if applied.Segment < lastScanEnd || l.target.NextBase.First != 0 {
		return true
	}
	l.dropped = max(l.dropped, r.Head.Version.Seq)
	return false
}

// loadPages reads the segments again if the selected keys have pages. A page names only its tree, and may
// precede the record of its key.
func (l *loader) loadPages() error {
	p := l.point
	trees, err := p.listTrees()
	if err != nil || len(trees) == 0 {
		return err
	}
	pageKeyBytes := len(tree.Page{}.Key())
	p.admit = func(r *record) (bool, error) {
		if r.DB != kv.Pages || len(r.Key) != pageKeyBytes {
			return false, nil
		}
		_, selected := slices.BinarySearch(trees, tree.DecodePage(r.Key).Tree)
		return selected, nil
	}
	p.Mark, p.header = Mark{Segment: p.first - 1}, nil
	return p.moveTo(l.target.Segment)
}

// listTrees returns the sorted trees of the selected collections.
func (p *Point) listTrees() (trees []tree.ID, err error) {
	err = p.visitRecords(p.image.scan(0, lastDatabase, nil), func(r *record) error {
		if r.Head.Type == kv.TypeString || !r.hasValue() {
			return nil
		}
		value, err := r.cloneValue()
		if err != nil {
			return err
		}
		var collection command.Record
		collection.Begin(&r.Head, value)
		id := tree.Of(collection.Value)
		if id != 0 {
			trees = append(trees, id)
		}
		return nil
	})
	slices.Sort(trees)
	return trees, err
}

// skipValue drops the value. It reads a streamed one to its end, and so verifies it.
func (r *record) skipValue() (err error) {
	if r.stream != nil {
		_, err = io.Copy(io.Discard, r.stream)
	}
	r.value, r.stream = r.value[:0], nil
	return err
}
