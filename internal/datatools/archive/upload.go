package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// ErrConflict means that two archivers write to one location.
var ErrConflict = errors.New("another archiver writes to the same location")

// maxUploadDelay is the longest pause between two attempts.
const maxUploadDelay = 2 * time.Second

// uploadAll uploads the spool's segments in order, until the context ends.
func (a *archiver) uploadAll(ctx context.Context) error {
	for {
		for n := a.uploaded.Load().Segment + 1; n <= a.spool.last.Load().Segment; n++ {
			if err := a.upload(ctx, n); err != nil {
				return err
			}
		}
		select {
		case <-a.spool.added:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// upload retries after any failure of the storage: an operator can also repair keys and permissions, and the
// spool prevents a gap meanwhile.
func (a *archiver) upload(ctx context.Context, n int64) error {
	f, err := a.spool.open(n)
	if err != nil {
		return fmt.Errorf("the upload queue can't be read: %w. Start the archiver again, and it reads those changes from the store", err)
	}
	defer f.Close()
	for delay := pollInterval; ; delay = min(2*delay, maxUploadDelay) {
		if err := a.volume.checkMount(); err != nil {
			return err
		}
		err := a.create(ctx, f)
		if errors.Is(err, ErrConflict) || errors.Is(err, errHandedOver) || err != nil && ctx.Err() != nil {
			return err
		}
		if a.status.setOutcome(uploading, err); err == nil {
			break
		}
		_ = respclient.Sleep(ctx, delay)
	}
	a.spool.remove(f)
	a.status.addUploaded(f.header, f.size, a.hasBase(f.header))
	a.uploaded.Store(f.header)
	return nil
}

func (a *archiver) create(ctx context.Context, f *spooledSegment) error {
	if err := a.checkAfterOutage(ctx); err != nil {
		return err
	}
	name, began := segmentName(f.Segment), time.Now()
	err := a.Store.Create(ctx, name, f)
	if err == nil {
		a.ownedAt = began.UnixMilli()
		took := time.Since(began).Milliseconds()
		a.uploadMillis.Store(min(took, a.lastUploadMillis)) // a single slow upload does not count
		a.lastUploadMillis = took
	}
	if !errors.Is(err, objectstore.ErrExists) {
		return err
	}
	if same, err := objectstore.Holds(ctx, a.Store, name, f); same || err != nil {
		return err
	}
	if other, err := a.readUploaded(ctx, f.Segment); err == nil && other.isHandover() {
		return errHandedOver
	} else if err != nil && !IsDefect(err) {
		return err
	}
	return fmt.Errorf("%w: %s already has a different segment %d. Run one archiver for each store, with a prefix or directory of its own",
		ErrConflict, a.Store, f.Segment)
}

// paceMillis returns the least time between segments, so that the spool drains even if each upload is slow.
func (a *archiver) paceMillis() int64 {
	if a.countSpooled() < 2 {
		return 0
	}
	return 2 * a.uploadMillis.Load()
}

func (a *archiver) countSpooled() int64 {
	return a.spool.last.Load().Segment - a.uploaded.Load().Segment
}
