package archive

import (
	"context"
	"path"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
)

const (
	dayMillis = int64(24 * time.Hour / time.Millisecond)
	// minGrowthMillis is the shortest period from which the growth is extrapolated.
	minGrowthMillis = 5000
)

// sizeMeter follows an archive's size and growth: a listing sets them, and each upload adds to them.
type sizeMeter struct {
	last   *header // of the last uploaded segment
	listed bool    // bytes includes the segments of earlier archivers
	bytes  int64
	first  int64 // the oldest segment, as of the listing

	// The growth is measured from a restore point on, so that it leaves out the first base.
	from  Mark
	grown int64
}

func (m *sizeMeter) addUploaded(h *header, bytes int64) {
	m.last = h
	m.bytes += bytes
	m.grown += bytes
	if m.from.Segment == 0 && h.isPoint() {
		m.from, m.grown = h.Mark, 0
	}
}

// correct applies a listing of the segments that were uploaded when the meter was at before.
func (m *sizeMeter) correct(before, listing sizeMeter) {
	uploadedSince := m.bytes - before.bytes
	m.bytes, m.first, m.listed = listing.bytes+uploadedSince, listing.first, true
	if listing.from.Segment != 0 {
		m.from, m.grown = listing.from, listing.grown+uploadedSince
	}
}

// read returns the size, and the bytes uploaded per day. Each is 0 while it is unknown.
func (m *sizeMeter) read() (bytes, growth int64) {
	if !m.listed {
		return 0, 0
	}
	return m.bytes, m.scaleToDay(m.grown)
}

// readFiles is like read for the number of segments.
func (m *sizeMeter) readFiles() (files, growth int64) {
	if !m.listed {
		return 0, 0
	}
	return m.last.Segment - m.first + 1, m.scaleToDay(m.last.Segment - m.from.Segment)
}

// scaleToDay takes an amount that was added since m.from.
func (m *sizeMeter) scaleToDay(amount int64) int64 {
	millis := m.last.At - m.from.At
	if m.from.Segment == 0 || millis < minGrowthMillis {
		return 0
	}
	return int64(float64(amount) * float64(dayMillis) / float64(millis))
}

// directorySizes has the sizes of full directories, by their first segment. So only an archiver's first
// measurement lists the whole archive, with a request for each 1,000 segments.
type directorySizes map[int64]int64

// measureSize returns the size of the archive, and its growth in the day up to the newest segment.
func (a *Archive) measureSize(ctx context.Context, known directorySizes) (m sizeMeter, err error) {
	for first := range known {
		if first < a.first {
			delete(known, first)
		}
	}
	m.first = a.first
	m.bytes, err = a.sumSizes(ctx, a.first, known)
	if err != nil {
		return m, err
	}
	_, from, err := a.search(ctx, func(h *header) bool { return h.Point.Segment != 0 && h.At >= a.newest.At-dayMillis })
	if from == nil {
		return m, err
	}
	m.from = from.Mark
	m.grown, err = a.sumSizes(ctx, from.Segment+1, known)
	return m, err
}

// sumSizes returns the size of the segments from one up to the newest.
func (a *Archive) sumSizes(ctx context.Context, from int64, known directorySizes) (sum int64, err error) {
	for from <= a.newest.Segment {
		end := min(from-from%directorySegments+directorySegments, a.newest.Segment+1)
		bytes, isKnown := known[from]
		if !isKnown {
			bytes, err = a.listSize(ctx, from, end)
		}
		if err != nil {
			return 0, err
		}
		if end-from == directorySegments {
			known[from] = bytes
		}
		sum += bytes
		from = end
	}
	return sum, nil
}

// listSize returns the size of the segments from from to before end, which are in one directory.
func (a *Archive) listSize(ctx context.Context, from, end int64) (bytes int64, err error) {
	err = a.retry(ctx, func() error {
		bytes = 0
		return a.store.List(ctx, path.Dir(segmentName(from))+"/", func(o objectstore.Object) error {
			n, isSegment := parseSegmentName(o.Name)
			if isSegment && from <= n && n < end {
				bytes += o.Size
			}
			return nil
		})
	})
	return bytes, err
}

// updateSize measures the archive for the report.
func (a *archiver) updateSize(ctx context.Context, stored *Archive, known directorySizes) error {
	before := a.status.copySize()
	stored.newest = before.last
	listing, err := stored.measureSize(ctx, known)
	if err == nil {
		a.status.correctSize(before, listing)
	}
	return err
}
