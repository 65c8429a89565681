package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
)

const (
	// pollTimeout limits a request for the next segment, so that a storage that hangs is reported. After such a
	// timeout, stallLimit applies until a poll is quick again.
	pollTimeout = 5 * time.Second
	// holeCheckInterval is the silence after which a tail looks for later segments. An idle owner adds one sooner.
	holeCheckInterval = liveMillis * time.Millisecond
	// maxReopenPause limits the pause before a tail lists an archive again that it could not read to its end.
	maxReopenPause = 4 * time.Second
)

// tail tracks the end of a growing archive. A poll costs one request, and one more for each new segment. It keeps
// the responses, so a batch does not repeat those requests.
type tail struct {
	store      objectstore.Store
	scratchDir string

	stored  *Archive  // nil until the archive has been read
	checkAt time.Time // of the next look for a hole

	isSlow bool // a request has exceeded pollTimeout

	failure  error // of the last poll, after which the archive is listed again
	pause    time.Duration
	reopenAt time.Time
}

// findNewest returns the newest header that the tail has read, or nil.
func (t *tail) findNewest() *header {
	if t.stored == nil {
		return nil
	}
	return t.stored.newest
}

// close drops the responses that no batch has used.
func (t *tail) close() {
	if t.stored != nil {
		clear(t.stored.fetched) // they have no open request
	}
}

// poll looks for new segments. It returns an error unless it has reached the archive's end.
func (t *tail) poll(ctx context.Context, now time.Time) error {
	if t.failure != nil && now.Before(t.reopenAt) {
		return t.failure
	}
	t.close()
	began := time.Now()
	if t.failure != nil || t.stored == nil {
		t.failure = t.reopen(ctx, now)
	} else {
		t.failure = t.extend(ctx, now)
	}
	t.isSlow = errors.Is(t.failure, errSilent) || t.isSlow && time.Since(began) >= pollTimeout
	if t.failure == nil {
		t.pause = 0
		return nil
	}
	t.pause = min(max(2*t.pause, followInterval), maxReopenPause)
	t.reopenAt = now.Add(t.pause)
	return t.failure
}

// reopen lists the archive, which also finds its end beyond a hole.
func (t *tail) reopen(ctx context.Context, now time.Time) error {
	if err := t.checkAccess(ctx); err != nil {
		return err
	}
	stored, err := Open(ctx, t.store)
	if err != nil {
		return err
	}
	stored.scratchDir, stored.fetched = t.scratchDir, map[int64]*download{}
	t.stored, t.checkAt = stored, now.Add(holeCheckInterval)
	return stored.tailDefect
}

func (t *tail) limitRequest(ctx context.Context) (context.Context, context.CancelFunc) {
	if t.isSlow {
		return context.WithTimeout(ctx, stallLimit)
	}
	return context.WithTimeout(ctx, pollTimeout)
}

// checkAccess fails soon if the storage is unavailable. Open would wait for it much longer. It reads an object that
// never exists, because a listing is slow if it begins at the delete markers that retention has left.
func (t *tail) checkAccess(ctx context.Context) error {
	ctx, cancel := t.limitRequest(ctx)
	defer cancel()
	r, err := t.store.Read(ctx, segmentName(0), 0, 1)
	if err == nil {
		return r.Close()
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	return explainTimeout(err)
}

// errSilent is a transient failure.
var errSilent = fmt.Errorf("%w: it does not respond in time", objectstore.ErrUnavailable)

// explainTimeout turns the end of a time limit into errSilent.
func explainTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %v", errSilent, err)
	}
	return err
}

// extend fetches the segments after the newest one. If they are many, a listing finds the end sooner.
func (t *tail) extend(ctx context.Context, now time.Time) error {
	for range parallelDownloads {
		d := t.fetchNext(ctx)
		switch {
		case d.err == nil:
			t.stored.newest, t.stored.fetched[d.Segment] = d.header, d
			t.checkAt = now.Add(holeCheckInterval)
		case !errors.Is(d.err, ErrMissing):
			return explainTimeout(d.err)
		case now.Before(t.checkAt):
			return nil
		default:
			return t.checkForHole(ctx, now)
		}
	}
	return t.reopen(ctx, now)
}

func (t *tail) fetchNext(ctx context.Context) *download {
	ctx, cancel := t.limitRequest(ctx)
	defer cancel()
	return t.stored.download(ctx, t.stored.newest.Segment+1)
}

// checkForHole tells a silent owner from a missing segment, with two listings of at most a page each. If the newest
// segment itself has gone, retention may have passed both directories.
func (t *tail) checkForHole(ctx context.Context, now time.Time) error {
	newest := t.stored.newest.Segment
	listed, end, err := t.stored.listDirectory(ctx, newest)
	if err != nil {
		return err
	}
	later, _, err := t.stored.listDirectory(ctx, end)
	if err != nil {
		return err
	}
	isEnd := listed[newest] && len(later) == 0
	for n := newest + 1; n < end; n++ {
		isEnd = isEnd && !listed[n]
	}
	if !isEnd {
		return t.reopen(ctx, now)
	}
	t.checkAt = now.Add(holeCheckInterval)
	return nil
}
