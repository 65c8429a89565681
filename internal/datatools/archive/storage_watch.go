package archive

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
)

// watchedStore tells a storage that is slow from one that makes no progress. Timeouts can't, because a download may
// take hours, and a call to a directory may never return.
type watchedStore struct {
	objectstore.Store

	mu struct {
		sync.Mutex
		running      int       // reads and listings
		waitingSince time.Time // zero if none has run or failed since the latest progress
		hasResponded bool
	}
}

// measureStall returns for how long reads and listings have waited or failed without any progress.
func (w *watchedStore) measureStall() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.waitingSince.IsZero() {
		return 0
	}
	return time.Since(w.mu.waitingSince)
}

// hasResponded reports whether any of them has ever made progress.
func (w *watchedStore) hasResponded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.hasResponded
}

// record notes that calls have begun or ended, or have made progress.
func (w *watchedStore) record(begun int, isProgress bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.running += begun
	if isProgress {
		w.mu.waitingSince, w.mu.hasResponded = time.Time{}, true
	}
	if w.mu.running > 0 && w.mu.waitingSince.IsZero() {
		w.mu.waitingSince = time.Now()
	}
}

// Read implements objectstore.Store.
func (w *watchedStore) Read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	w.record(1, false)
	r, err := w.Store.Read(ctx, name, offset, length)
	w.record(-1, err == nil || errors.Is(err, objectstore.ErrNotFound))
	if err != nil {
		return nil, err
	}
	return watchedReader{r, w}, nil
}

// List implements objectstore.Store.
func (w *watchedStore) List(ctx context.Context, prefix string, visit func(objectstore.Object) error) error {
	w.record(1, false)
	err := w.Store.List(ctx, prefix, func(o objectstore.Object) error {
		w.record(0, true)
		return visit(o)
	})
	w.record(-1, err == nil || errors.Is(err, errEnough))
	return err
}

type watchedReader struct {
	io.ReadCloser
	store *watchedStore
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.store.record(1, false)
	n, err := r.ReadCloser.Read(p)
	r.store.record(-1, n > 0 || err == nil || err == io.EOF)
	return n, err
}
