package server

import (
	"context"
	"runtime"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
)

const (
	// tidyEvery is how often the store is asked whether there is something to do.
	tidyEvery = 250 * time.Millisecond
	// tidyPause is how long the store is left alone when a step took less than that: it waits for the disk.
	tidyPause = 200 * time.Microsecond
	// What is optional rests so long for each request that has come since its last step, up to yieldMost. So
	// it hardly slows down below 100,000 requests a second. Above that, steps without rest would cost a third
	// of the speed: each holds requests up for as long as it waits for a processor.
	yieldEach, yieldMost = 10 * time.Microsecond, 16 * time.Millisecond
)

// tidy has the store make room while its disk is short of it, and copy values into memory after an
// opening. Requests that wait come between two steps.
func (s *Server) tidy(ctx context.Context) {
	for before := uint64(0); ctx.Err() == nil; {
		s.using.Lock()
		began := time.Now()
		left := s.store.Tidy()
		took := time.Since(began)
		s.using.Unlock()
		handled := s.metrics.handled.Load()
		if rest := tidyRest(left, took, handled-before); rest > 0 {
			pause(ctx, rest)
		} else {
			runtime.Gosched()
		}
		before = handled
	}
}

// tidyRest is the pause behind a step, before which so many requests have come.
func tidyRest(left replica.Maintenance, took time.Duration, requests uint64) time.Duration {
	switch yield := min(time.Duration(requests)*yieldEach, yieldMost); {
	case left == replica.NoChores:
		return tidyEvery
	case left == replica.Optional && yield > tidyPause:
		return yield
	case took < tidyPause:
		return tidyPause
	}
	return 0
}
