package archive

import (
	"bytes"
	"context"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
)

const (
	// fanIn is the number of files of one level that are merged into one.
	fanIn = 16
	// maxUnsorted is the number of records in memory above which a scan first writes them to a file.
	maxUnsorted = 8192
)

// image holds the newest record of each key, as a log-structured merge tree. Its files are unlinked, so no
// copy of the data is left behind however the process ends.
type image struct {
	ctx    context.Context
	dir    string // of the files; "" is the temporary directory
	recent batch
	files  []*sortedFile // by descending level
}

func (m *image) reset() {
	m.recent.reset()
	m.dropFiles(0)
}

func (m *image) dropFiles(from int) {
	for _, f := range m.files[from:] {
		_ = f.file.Close()
	}
	m.files = slices.Delete(m.files, from, len(m.files))
}

func (m *image) add(r *record) error {
	if r.stream != nil {
		return m.addFile(sortRecords([]*record{r}))
	}
	if m.recent.add(r); m.recent.bytes > batchBytes {
		return m.spill()
	}
	return nil
}

func (m *image) spill() error {
	defer m.recent.reset()
	return m.addFile(sortRecords(m.recent.records))
}

func (m *image) addFile(records cursor) error {
	f, err := writeSortedFile(m.dir, records, 0)
	if err != nil {
		return err
	}
	m.files = append(m.files, f)
	for n := len(m.files); err == nil && n >= fanIn && m.files[n-fanIn].level == m.files[n-1].level; n = len(m.files) {
		err = m.mergeFiles(n-fanIn, func(*record) bool { return true })
	}
	return err
}

// compact leaves one file, with the records that keep selects. An image without files stays in memory.
func (m *image) compact(keep func(*record) bool) error {
	if len(m.files) == 0 {
		return nil
	} else if err := m.spill(); err != nil {
		return err
	}
	return m.mergeFiles(0, keep)
}

func (m *image) mergeFiles(from int, keep func(*record) bool) error {
	next := mergeCursors(seekAll(m.files[from:], 0, nil))
	merged, err := writeSortedFile(m.dir, func() (*record, error) {
		for m.ctx.Err() == nil {
			if r, err := next(); r == nil || keep(r) {
				return r, err
			}
		}
		return nil, m.ctx.Err()
	}, m.files[from].level+1)
	if err == nil {
		m.dropFiles(from)
		m.files = append(m.files, merged)
	}
	return err
}

// find returns a key's record, or nil. It is valid until the next call.
func (m *image) find(db kv.DB, key []byte) (*record, error) {
	newest := m.recent.find(db, key)
	for _, f := range m.files {
		if r, err := f.find(db, key); err != nil {
			return nil, err
		} else if r != nil && (newest == nil || r.replaces(newest)) {
			newest = r
		}
	}
	return newest, nil
}

// scan returns the records of the databases from first to last. A prefix of their keys requires that these
// are the same. The cursor is valid until the image changes.
func (m *image) scan(first, last kv.DB, prefix []byte) cursor {
	if len(m.recent.records) > maxUnsorted {
		if err := m.spill(); err != nil {
			return func() (*record, error) { return nil, err }
		}
	}
	outside := func(r *record) bool { return r.DB < first || r.DB > last || !bytes.HasPrefix(r.Key, prefix) }
	recent := sortRecords(slices.DeleteFunc(slices.Clone(m.recent.records), outside))
	next := mergeCursors(append(seekAll(m.files, first, prefix), recent))
	return func() (*record, error) {
		r, err := next()
		if r == nil || outside(r) {
			return nil, err
		}
		return r, nil
	}
}

func seekAll(files []*sortedFile, db kv.DB, from []byte) (cursors []cursor) {
	for _, f := range files {
		cursors = append(cursors, new(fileCursor).seek(f, db, from).next)
	}
	return cursors
}

func sortRecords(records []*record) cursor {
	slices.SortFunc(records, func(a, b *record) int { return a.compareKey(b.DB, b.Key) })
	return func() (r *record, _ error) {
		if len(records) > 0 {
			r, records = records[0], records[1:]
		}
		return r, nil
	}
}

// mergeCursors returns the newest record of each key.
func mergeCursors(cursors []cursor) cursor {
	heads, used := make([]*record, len(cursors)), make([]int, len(cursors))
	for i := range used {
		used[i] = i
	}
	return func() (best *record, err error) {
		for _, i := range used {
			if heads[i], err = cursors[i](); err != nil {
				return nil, err
			}
		}
		used = used[:0]
		for i, r := range heads {
			order := -1
			if r == nil {
				continue
			} else if best != nil {
				order = r.compareKey(best.DB, best.Key)
			}
			if order < 0 {
				best, used = r, append(used[:0], i)
			} else if order == 0 {
				if used = append(used, i); r.replaces(best) {
					best = r
				}
			}
		}
		return best, nil
	}
}
