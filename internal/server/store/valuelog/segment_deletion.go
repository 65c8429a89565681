package valuelog

import (
	"time"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

const (
	// minDeletionRate is the lowest rate at which surplus segments are deleted, in bytes per second.
	minDeletionRate = 8 << 20

	// deletionSeconds is the time over which a backlog is spread, if the lowest rate would take longer.
	deletionSeconds = 20
)

// deletionPacer limits the rate at which segments are deleted. A disk that discards freed blocks delays
// syncs meanwhile, by tens of milliseconds if hundreds of megabytes are freed at once.
type deletionPacer struct {
	credit  int64 // bytes that may be deleted now
	rate    int64 // in bytes per second; it never falls while there is a backlog
	updated time.Time
}

// addCredit adds the credit for the time since the last call. backlog is the bytes that await deletion.
func (p *deletionPacer) addCredit(now time.Time, backlog int64) {
	p.rate = max(p.rate, minDeletionRate, backlog/deletionSeconds)
	if !p.updated.IsZero() {
		p.credit += int64(float64(p.rate) * now.Sub(p.updated).Seconds())
	}
	p.updated = now
}

// hasSurplus reports whether the first spare segment should be deleted. The pool keeps the reserve and one
// segment for reuse, if their size is suitable. It replaces an unsuitable reserve one segment at a time.
func (f *segmentPool) hasSurplus(size int64) bool {
	n := len(f.spare)
	return n > reservedSegments+1 || n >= reservedSegments && !f.canReuse(f.spare[0], size)
}

// deleteSurplus starts deleting as many surplus segments as the pacer allows, or all of them if the disk is
// low on space.
func (f *segmentPool) deleteSurplus(size int64, lowOnSpace bool) {
	if lowOnSpace {
		f.moveMisfitsFirst(size)
	}
	switch {
	case !f.hasSurplus(size):
		f.pacer = deletionPacer{}
		return
	case lowOnSpace || f.deletion.inline:
		f.pacer = deletionPacer{credit: f.spareBytes()}
	default:
		f.pacer.addCredit(time.Now(), f.spareBytes())
	}
	var gone []*segment
	for ; f.hasSurplus(size) && f.spare[0].size <= f.pacer.credit; f.spare = f.spare[1:] {
		gone = append(gone, f.spare[0])
		f.pacer.credit -= f.spare[0].size
	}
	if len(gone) > 0 {
		f.startDelete(gone)
	}
}

// moveMisfitsFirst orders the spare segments so that those of unsuitable sizes are deleted first. A large one
// withholds free space, and a trimmed one is too small for the reserve.
func (f *segmentPool) moveMisfitsFirst(size int64) {
	misfits := 0
	for i, s := range f.spare {
		if !s.isNear(size) {
			f.spare[i], f.spare[misfits] = f.spare[misfits], s
			misfits++
		}
	}
}

// startDelete deletes segments in the background.
func (f *segmentPool) startDelete(segments []*segment) {
	f.deletion.start(func() func() {
		for _, s := range segments {
			_ = s.file.Close()
			_ = hostfs.RemoveGradually(f.fs, f.name(s.generation)) // on failure, the next Open finds the file
		}
		return func() {}
	})
}

// spareBytes returns the total size of the spare segments.
func (f *segmentPool) spareBytes() (bytes int64) {
	for _, s := range f.spare {
		bytes += s.size
	}
	return bytes
}

// deleteSpare deletes a spare segment to free disk space, and reports whether it did.
func (f *segmentPool) deleteSpare() bool {
	f.awaitTasks()
	if len(f.spare) == 0 {
		return false
	}
	gone := f.spare[0]
	f.spare = f.spare[1:]
	_ = gone.file.Close() // the file has no live data
	return f.fs.Remove(f.name(gone.generation)) == nil
}
