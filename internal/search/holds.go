package search

import (
	"context"

	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// A request that has waited for a tick, and still needs rows, is behind the writers of its index until it has read its
// hits. Meanwhile the indexer asks the router to hold those writers. The router has the setting, and keeps the time.

// noteBehind asks for a hold, or asks again. x is the index whose rows the request awaits, or nil.
func (r *request) noteBehind(x *index) {
	if x == nil || r.waited == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.behind[r] = x
	r.holdWanted.raise()
}

// noteCaughtUpLocked ends the request's need for a hold.
func (r *request) noteCaughtUpLocked() {
	if r.mu.behind[r] == nil {
		return
	}
	delete(r.mu.behind, r)
	if len(r.mu.behind) == 0 {
		r.holdWanted.raise()
	}
}

// requestHolds tells the router which writers to hold.
func (s *indexer) requestHolds(ctx context.Context, link *indexerlink.Child) {
	for {
		select {
		case <-s.holdWanted:
			_ = link.RequestHold(s.listHeldPrefixes()) // Serve reports a failure of the link
		case <-ctx.Done():
			return
		}
	}
}

// listHeldPrefixes omits the indexes whose requests wait for something else than the writers.
func (s *indexer) listHeldPrefixes() (prefixes []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	listed := map[*index]bool{}
	for _, x := range s.mu.behind {
		if !listed[x] && x.tracker.Phase() == control.Following && x.failure == nil && !x.isRetired() {
			listed[x] = true
			prefixes = append(prefixes, x.listPrefixes()...)
		}
	}
	return prefixes
}
