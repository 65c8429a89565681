package volume

import (
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/ops/redisconf"
)

const (
	// restFactor is the pause after an attempt in units of its duration, so that dumps take a tenth of the time.
	restFactor = 9
	// maxRest limits that pause. A dump may have taken hours because the machine was suspended, or its disk hung.
	maxRest = 15 * time.Minute
	// retryPause is the least pause after a failure, as in Redis.
	retryPause = 5 * time.Second
	// overdueAfter is how long a dump may be due before the status shows it.
	overdueAfter = time.Minute
)

// schedule decides when the save rules write a dump. It has no clock.
type schedule struct {
	savedAt   time.Time // of the last dump, or of the start
	dueSince  time.Time // zero unless a rule asks for a dump
	restUntil time.Time
	failure   error // of the last attempt
}

// applyRules notes whether a rule asks for a dump.
func (s *schedule) applyRules(now time.Time, rules redisconf.SaveRules, unsaved int64) {
	age := int64(now.Sub(s.savedAt).Seconds())
	isDue := slices.ContainsFunc(rules, func(r redisconf.SaveRule) bool { return age >= r.Seconds && unsaved >= r.Changes })
	if !isDue {
		s.dueSince = time.Time{}
	} else if s.dueSince.IsZero() {
		s.dueSince = now
	}
}

func (s *schedule) mayStart(now time.Time) bool {
	return !s.dueSince.IsZero() && !now.Before(s.restUntil)
}

func (s *schedule) isOverdue(now time.Time) bool {
	return !s.dueSince.IsZero() && (s.failure != nil || now.Sub(s.dueSince) > overdueAfter)
}

// recordAttempt begins the pause after an automatic dump.
func (s *schedule) recordAttempt(began, now time.Time, failure error) {
	pause := min(restFactor*now.Sub(began), maxRest)
	if failure != nil {
		pause = max(pause, retryPause)
	}
	s.restUntil, s.failure = now.Add(pause), failure
}

// recordDump notes a complete dump, also one of SAVE.
func (s *schedule) recordDump(now time.Time) {
	s.savedAt, s.dueSince, s.failure = now, time.Time{}, nil
}
