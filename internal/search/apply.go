package search

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/search/engine"
)

const (
	// readWindow is the number of reads in one pipeline. Others may use the connection between two windows.
	readWindow = 1024
	// accountBytes is the size of the documents after which the memory is checked, in the middle of a step.
	accountBytes = 128 << 10
	// rowOverhead stands for the memory of a row whose document is empty.
	rowOverhead = 128
	// maxUnreadable bounds the failed documents that are read again without a write or a comparison.
	maxUnreadable = 1024
)

// isAsOf reports whether a document is the state that a version had at a time of the store's clock. A hash loses
// its expiring fields without a new version.
func isAsOf(d *command.Document, version engine.Version, now int64) bool {
	return d != nil && version.Matches(d.Head) && d.LastExpired <= now && (d.FieldExpiry == 0 || d.FieldExpiry > now)
}

// applyBacklog applies the changes up to the latest cut, and returns that cut. It takes the lock first, so that it
// includes the cuts that arrive while it waits for a query.
func (w *worker) applyBacklog(ctx context.Context) (control.Cut, error) {
	w.x.rowsMu.Lock()
	defer w.x.rowsMu.Unlock()
	w.mu.Lock()
	cut, changes := w.x.tracker.Take()
	searched := len(w.mu.demand) > 0
	w.mu.Unlock()

	unread, err := w.applyValues(changes, searched)
	if err != nil {
		return cut, err
	}
	unread = w.addExpiredFields(unread, cut.Now)
	if err := w.readChanged(ctx, unread, cut, searched); err != nil {
		return cut, err
	}
	return cut, w.account()
}

// applyValues applies the changes that need no read, and returns the others. If the index is searched, it remembers
// the documents: they may have changed again when a request reads its hits.
func (w *worker) applyValues(changes []control.Change, searched bool) (unread []entry, err error) {
	for _, c := range changes {
		confirmed := c.Action != control.Remove && w.x.rows.Confirm(c.Key, c.Head)
		switch {
		case confirmed && (c.Action == control.Read || !c.Head.Type.HasExpiringFields()):
		case c.Action == control.Read:
			unread = append(unread, entry{key: c.Key, head: c.Head})
		default:
			if err := w.put(c.Key, c.Document); err != nil {
				return nil, err
			}
		}
		if searched && c.Document != nil {
			w.recent.add(c.Key, c.Document)
		}
	}
	return unread, nil
}

// addExpiredFields adds the hashes that have lost a field to the keys that must be read.
func (w *worker) addExpiredFields(unread []entry, now int64) []entry {
	expired := w.x.rows.ExpiredFields(now)
	if len(expired) == 0 {
		return unread
	}
	changed := make(map[string]bool, len(unread))
	for _, e := range unread {
		changed[e.key] = true
	}
	for _, row := range expired {
		if !changed[row.Key] {
			head := kv.Head{Kind: kv.Live, Type: kv.TypeHash, Version: kv.Version{Seq: row.Version.Seq}, Checksum: row.Version.Checksum}
			unread = append(unread, entry{key: row.Key, head: head})
		}
	}
	return unread
}

// readChanged reads documents that should have their state at a cut. One that has moved on makes that cut unusable,
// and counts as busy. The keys that can't be read return to the backlog.
func (w *worker) readChanged(ctx context.Context, unread []entry, cut control.Cut, searched bool) error {
	if len(unread) == 0 {
		return nil
	}
	ahead := map[string]int64{} // the sizes of their documents
	var unpaged []string        // those of them whose values the log has dropped
	var readBytes int64
	failed, err := w.readRows(ctx, unread, func(e entry, d *command.Document) {
		var size int64
		if d != nil {
			size = int64(len(d.Content))
		}
		readBytes += size
		if !isAsOf(d, engine.VersionOf(e.head), cut.Now) {
			ahead[e.key] = size
			if d != nil && int64(d.Head.Length) >= size {
				unpaged = append(unpaged, e.key)
			}
		}
		if searched && d != nil {
			w.recent.add(e.key, d)
		}
	})

	w.mu.Lock()
	defer w.mu.Unlock()
	t := &w.x.tracker
	if len(ahead) > 0 {
		t.NoteReadAhead(w.mu.nextCut)
	}
	if control.ExceedsBusyKeys(len(unread), readBytes, w.budget) {
		t.Busy.Clear()
		clear(ahead)
	} else if control.IsScattered(len(ahead), len(unread)) {
		for _, key := range unpaged {
			delete(ahead, key)
		}
	}
	for key, size := range ahead {
		t.Busy.Add(key, w.mu.nextCut, size, w.budget.Document)
	}
	for _, e := range failed {
		t.Postpone(e.key, e.head)
	}
	return err
}

// readRows reads keys into the rows, and passes each document, or nil, to observe. A damaged or oversized document
// becomes an indexing failure instead. It returns the keys that are worth another attempt, and the last cause.
func (w *worker) readRows(ctx context.Context, unread []entry, observe func(entry, *command.Document)) (failed []entry, cause error) {
	done := 0
	for window := range slices.Chunk(unread, readWindow) {
		err := w.store.read(ctx, listKeys(window), func(i int, r reading) error {
			e := window[i]
			done++
			if failure, ok := errors.AsType[*documentFailure](r.err); ok {
				return w.putFailure(e, failure)
			}
			if r.err != nil {
				failed = append(failed, e)
				cause = r.err
				return nil
			}
			observe(e, r.document)
			return w.put(e.key, r.document)
		})
		if err != nil {
			return append(failed, unread[done:]...), err
		}
	}
	return failed, cause
}

func listKeys(entries []entry) []string {
	keys := make([]string, len(entries))
	for i := range entries {
		keys[i] = entries[i].key
	}
	return keys
}

// put replaces the row of a key. d is nil if the key holds no document.
func (w *worker) put(key string, d *command.Document) error {
	if d != nil && len(d.Content) >= accountBytes {
		w.largePut <- struct{}{}
		defer func() { <-w.largePut }()
	}
	before := w.x.rows.Memory()
	w.x.rows.Put(key, d)
	delete(w.unreadable, key)
	if d == nil {
		return w.noteRow(0)
	}
	w.noteHead(d.Head)
	grown := int(w.x.rows.Memory() - before) // can be many times the document
	return w.noteRow(max(grown, len(key)+len(d.Content)))
}

// putFailure gives a key a row without a version, so that each comparison reads it again: a replica may have
// returned, or the memory limit may have been raised.
func (w *worker) putFailure(e entry, failure *documentFailure) error {
	head := kv.Head{Kind: kv.Live, Type: e.head.Type, Expiry: e.head.Expiry}
	w.x.rows.PutFailure(e.key, head, failure.text)
	w.noteHead(head)
	// An expiry that the head does not show can shrink or delete the document without a write.
	mayShrink := !e.head.Exists() || e.head.Type.HasExpiringFields()
	if (failure.mayHeal || mayShrink) && len(w.unreadable) < maxUnreadable {
		if len(w.unreadable) == 0 {
			w.rereadAt = time.Now().Add(rereadInterval)
		}
		w.unreadable[e.key] = e.head
	}
	return w.noteRow(len(e.key))
}

// noteHead keeps the expiry of a row for the next call of account.
func (w *worker) noteHead(h kv.Head) {
	if h.Expiry != 0 {
		w.expiring = append(w.expiring, h)
	}
}

// noteRow records the change of a row, and checks the memory if the rows may have grown much.
func (w *worker) noteRow(documentBytes int) error {
	w.modified = true
	w.addedBytes += documentBytes + rowOverhead
	if w.addedBytes < accountBytes {
		return nil
	}
	return w.account()
}
