package archive

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/ops/health"
)

// task is a part of an archiver that can fail by itself. The error of the first one is reported.
type task int

const (
	polling task = iota
	following
	uploading
	spooling
	reading
	checking
	maintaining
	reporting
	tasks
)

func (t task) String() string {
	return [...]string{
		"reading the archive", "following the archive",
		"uploading", "adding to the upload queue", "reading the feed",
		"checking the base", "retention", "reporting to the router",
	}[t]
}

// reminderInterval is the time between the notes about a task that keeps failing.
const reminderInterval = time.Minute

// status collects an archiver's report, and notes what changes. It is safe for concurrent use.
type status struct {
	mu       sync.Mutex
	note     func(string)
	report   health.Archive
	size     sizeMeter
	expiring bool // a note has said which points will expire
	errors   [tasks]string
	notedAt  [tasks]time.Time
}

func (s *status) notef(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.note(fmt.Sprintf(format, args...))
}

// setOutcome records a task's failure, or with nil its success.
func (s *status) setOutcome(t task, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		if s.errors[t] != "" {
			s.note(t.String() + " works again")
		}
		s.errors[t], s.notedAt[t] = "", time.Time{}
	} else if s.errors[t] = fmt.Sprintf("%s failed: %v", t, err); time.Since(s.notedAt[t]) > reminderInterval {
		s.note(s.errors[t] + "; retrying")
		s.notedAt[t] = time.Now()
	}
}

// restart replaces the report, and forgets the failures of the tasks that have ended.
func (s *status) restart(report health.Archive) {
	s.mu.Lock()
	defer s.mu.Unlock()
	report.Location = s.report.Location
	s.report, s.size = report, sizeMeter{}
	s.errors, s.notedAt = [tasks]string{}, [tasks]time.Time{}
}

func (s *status) update(change func(*health.Archive)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.report
	change(r)
	r.Gaps = slices.DeleteFunc(r.Gaps, func(g health.Gap) bool { return g.From < r.Oldest })
	r.Flushes = slices.DeleteFunc(r.Flushes, func(at int64) bool { return at < r.Oldest })
	r.Deletions = slices.DeleteFunc(r.Deletions, func(at int64) bool { return at < r.Oldest })
	// One more than a report retains shows that it is truncated.
	r.Gaps = r.Gaps[max(0, len(r.Gaps)-health.MaxArchiveMarks-1):]
	r.Flushes = r.Flushes[max(0, len(r.Flushes)-health.MaxArchiveMarks-1):]
	r.Deletions = r.Deletions[max(0, len(r.Deletions)-health.MaxArchiveMarks-1):]
}

// addUploaded records the next segment.
func (s *status) addUploaded(h *header, bytes int64, hasBase bool) {
	s.update(func(r *health.Archive) {
		s.size.addUploaded(h, bytes)
		r.Segment, r.AwaitsPoint = h.Segment, h.lacksOwnersPoint()
		if r.Base = h.NextBase.First != 0; h.isPoint() && hasBase {
			r.Oldest, r.Newest = cmp.Or(r.Oldest, h.At), h.At
		}
		if h.Flush != nil {
			r.Flushes = append(r.Flushes, h.Flush.Before.At)
			s.note(fmt.Sprintf("a flush follows the restore point %s", h.Flush.Before))
		}
		burst := &h.Deletions.Burst
		if burst.IsMass && !slices.Contains(r.Deletions, burst.Before.At) {
			r.Deletions = append(r.Deletions, burst.Before.At)
			s.note(fmt.Sprintf("a mass deletion follows the restore point %s", burst.Before))
		}
		if h.NextBase.First > h.Segment {
			s.note("a base has begun")
		} else if h.Base.End == h.Mark {
			s.note(fmt.Sprintf("the base is complete, with the restore point %s", h.Mark))
		}
		if h.Since == h.Mark && h.GapFrom.Segment != 0 {
			r.Gaps = append(r.Gaps, health.Gap{From: h.GapFrom.At, To: h.At})
			s.note(fmt.Sprintf("restore points resume at %s, after a gap since %s", h.Mark, h.GapFrom))
		}
	})
}

// addHistory records what the archive had at startup.
func (s *status) addHistory(t Timeline) {
	var gaps []health.Gap
	for i := 1; i < len(t.Periods); i++ {
		gaps = append(gaps, health.Gap{From: t.Periods[i-1].To.At, To: t.Periods[i].From.At})
	}
	var flushes []int64
	for _, f := range t.Flushes {
		flushes = append(flushes, f.Before.At)
	}
	var deletions []int64
	for _, d := range t.Deletions {
		deletions = append(deletions, d.Before.At)
	}
	s.update(func(r *health.Archive) {
		r.Gaps = append(gaps, r.Gaps...)
		r.Flushes = append(flushes, r.Flushes...)
		r.Deletions = slices.Compact(append(deletions, r.Deletions...))
	})
}

// setRetention records the retention of the latest segment.
func (s *status) setRetention(h *header) {
	if h.Retention == nil {
		return
	}
	s.update(func(r *health.Archive) {
		r.Retention = h.Retention.describe(h.At)
		expiry := r.DescribeExpiry(h.At)
		if expiry != "" && !s.expiring {
			s.note(expiry)
		}
		s.expiring = expiry != ""
	})
}

func (s *status) resetSize(last *header) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.size = sizeMeter{last: last}
}

func (s *status) copySize() sizeMeter {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size
}

func (s *status) correctSize(before, listing sizeMeter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.size.correct(before, listing)
}

func (s *status) encode(spoolBytes int64, disk *health.ArchiveDisk) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Bytes, s.report.Growth = s.size.read()
	s.report.Files, s.report.FileGrowth = s.size.readFiles()
	s.report.Disk = disk
	s.report.SpoolBytes, s.report.Error = spoolBytes, cmp.Or(s.errors[:]...)
	s.report.Flushes = slices.Compact(s.report.Flushes)
	return s.report.Encode()
}

// encodeError returns a report that says nothing of the archive's contents.
func (s *status) encodeError() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return health.Archive{Location: s.report.Location, Error: cmp.Or(s.errors[:]...)}.Encode()
}
