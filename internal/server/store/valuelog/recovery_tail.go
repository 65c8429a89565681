package valuelog

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// savedBehind tells that a frame behind a position says that what is there was synced: then it was
// damaged since. Without such a frame it was being written when the power went, which takes any
// part of what was not synced.
func (l *loader) savedBehind(lost position) (bool, error) {
	for _, g := range l.log.segments {
		if g == nil || g.file == nil || g.generation < lost.generation() {
			continue
		}
		from := int64(0)
		if g.generation == lost.generation() {
			from = int64(lost.offset()) + 1
		}
		if saved, err := savedIn(g, from, lost); saved || err != nil {
			return saved, err
		}
	}
	return false, nil
}

// savedIn looks for such a frame in a segment, at any place.
func savedIn(g *segment, from int64, lost position) (bool, error) {
	const markAt = 8
	sign := binary.LittleEndian.AppendUint32(nil, mark(g.generation))
	r := reader{file: g.file, generation: g.generation, size: g.size}
	frames := r // with a window of its own
	for from+headerSize <= g.size {
		b, err := r.bytes(from, min(windowSize, g.size-from))
		if err == errNoFrame { // it is shorter by now
			return false, nil
		} else if err != nil {
			return false, err
		}
		i := bytes.Index(b, sign)
		if i < 0 {
			from += int64(len(b)) - int64(len(sign)) + 1
			continue
		}
		var f frame
		frames.at = from + int64(i) - markAt
		err = frames.next(&f)
		if err == nil && f.synced > lost {
			return true, nil
		}
		if err != nil && !errors.Is(err, errNoFrame) {
			return false, err
		}
		from += int64(i) + 1
	}
	return false, nil
}

// writeAgain writes what no frame says to be synced where it is, and syncs it: a system that failed
// to save it may show it all the same, and would not try again.
func (l *loader) writeAgain(chain []*segment) error {
	for _, g := range chain {
		from := int64(0)
		switch {
		case g.generation < l.synced.generation():
			continue
		case g.generation == l.synced.generation():
			from = int64(l.synced.offset())
		}
		r := reader{file: g.file, size: g.size}
		for from < g.end {
			b, err := r.bytes(from, min(windowSize, g.end-from))
			if err != nil {
				return err
			}
			if _, err := g.file.WriteAt(b, from); err != nil {
				return err
			}
			from += int64(len(b))
		}
		if err := g.file.SyncData(); err != nil {
			return err
		}
	}
	return nil
}
