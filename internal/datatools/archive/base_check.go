package archive

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

const baseCheckInterval = 20 * time.Second

// watchBase notices that something else, such as a lifecycle rule, has deleted a segment that new points
// need. They do not count then until a new base is complete, so the router raises its alarm meanwhile.
func (a *archiver) watchBase(ctx context.Context) {
	stored := &Archive{store: a.Store, newest: new(header)}
	for next := int64(0); ctx.Err() == nil; {
		if h := a.uploaded.Load(); a.hasBase(h) {
			var err error
			next, err = stored.checkNeeded(ctx, h, next)
			if IsDefect(err) {
				a.lostBase.Store(h.Base.First)
				err = fmt.Errorf("new points can't be restored until a new base is complete: %w", err)
			}
			if ctx.Err() == nil && !objectstore.IsTransient(err) { // the uploads report an outage
				a.status.setOutcome(checking, err)
			}
		}
		_ = respclient.Sleep(ctx, cmp.Or(a.checkInterval, baseCheckInterval))
	}
}

// checkNeeded checks that some of the segments that h needs exist: the oldest, and those in the directory of
// from. That takes two requests, however large the archive is. It returns from for the next call.
func (a *Archive) checkNeeded(ctx context.Context, h *header, from int64) (next int64, err error) {
	if _, err := a.readHeader(ctx, h.Base.First); err != nil {
		return from, err
	}
	if from < h.Base.First || from > h.Segment {
		from = h.Base.First
	}
	listed, end, err := a.listDirectory(ctx, from)
	for next = from; err == nil && next < end; next++ {
		if next <= h.Segment && !listed[next] { // the listing may lag
			_, err = a.readHeader(ctx, next)
		}
	}
	return next, err
}

// hasBase reports whether a segment has a complete base, and no segment since then is known to be lost.
func (a *archiver) hasBase(h *header) bool { return h.Base.First > a.lostBase.Load() }

// isBaseDue reports whether to ask for a base after a segment.
func (a *archiver) isBaseDue(h *header) bool {
	keep := a.Keep.resolve(h, h.Clock).periodAt(h.Clock)
	return h.isPoint() && h.NextBase.First == 0 && (a.wantsBase.Load() || !a.hasBase(h) || h.needsBase(keep))
}
