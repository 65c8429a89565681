package transfer

import (
	"context"
	"encoding/json"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/ops/health"
)

const (
	// crowdedCopies is how often a long value must fit into the container's free memory. The store copies it four
	// times. An archiver that is behind makes it hold three earlier values too, and the rest is for garbage.
	crowdedCopies = 12
	// maxArchiverWait allows for a catch-up of a full store on a busy machine.
	maxArchiverWait      = 2 * time.Minute
	archiverPollInterval = 100 * time.Millisecond
)

// archiverWait paces the long values of a restore that shares a nearly full container with the store. The store can't
// do that itself, because its clients never wait for the archive.
type archiverWait struct {
	ctx            context.Context
	to             Address
	countFreeBytes func() int64 // see Options.CountFreeBytes
	limit          time.Duration
	hasGivenUp     bool // the archiver is stuck, or the target has none
}

// before returns when the store can take a value of that many bytes. It reports no error, because the write does.
func (w *archiverWait) before(bytes int) {
	if w.hasGivenUp || w.countFreeBytes == nil || w.countFreeBytes() >= crowdedCopies*int64(bytes) {
		return
	}
	ctx, cancel := context.WithTimeout(w.ctx, w.limit)
	defer cancel()
	w.hasGivenUp = !awaitRestorePoint(ctx, w.to)
}

// awaitRestorePoint reports whether the archive has got a restore point with all writes so far.
func awaitRestorePoint(ctx context.Context, to Address) bool {
	conn, err := dial(ctx, to)
	if err != nil {
		return false
	}
	defer conn.Close()
	clock, _ := conn.Call("TIME")
	now, ok := respclient.ParseTime(clock)
	if !ok {
		return false
	}
	for {
		var archive health.Archive
		reply, err := conn.Call("DS", "ARCHIVE", "STATUS")
		if err != nil || json.Unmarshal([]byte(reply.Text), &archive) != nil {
			return false
		}
		switch {
		case archive.Newest > now.UnixMilli():
			return true
		case archive.Newest == 0, archive.Following: // it makes no points at present
			return false
		case respclient.Sleep(ctx, archiverPollInterval) != nil:
			return false
		}
	}
}
