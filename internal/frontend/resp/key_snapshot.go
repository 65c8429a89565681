package resp

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// keySnapshot is the multiRoundCommand of KEYS outside scripts and transactions. It corrects a listing with the
// writes that happen meanwhile (rounds/listing_changes.go), so its reply is the database at one moment.
//
// It requests those changes when no page is in flight: before the first, after the last, and at intervals in a
// large database, so that they do not pile up in the core.
type keySnapshot struct {
	keyListing
	phase     snapshotPhase
	request   int64 // the N of the next or current step.OpListChanges
	pageBytes int   // received since the last changes
}

type snapshotPhase uint8

const (
	needsChanges snapshotPhase = iota
	awaitsChanges
	readsPages
)

// pageShare is the fraction of keyListing.maxReply that is read between two requests for changes.
const pageShare = 8

// rangeBytes is added for each range, because a pattern can make its page short however long it takes.
const rangeBytes = 256 << 10

func (s *keySnapshot) runnable() bool {
	if s.phase == readsPages {
		return s.pageBytes <= s.maxReply/pageShare && s.keyListing.runnable()
	}
	return s.phase == needsChanges
}

func (s *keySnapshot) sendRequests(w *requestWriter) {
	switch {
	case s.phase == needsChanges:
		in := w.add(0, step.OpListChanges, nil)
		in.N, in.Value = s.request, s.match
		s.phase = awaitsChanges
	case s.runnable():
		s.keyListing.sendRequests(w)
	}
}

func (s *keySnapshot) handleResponse(r *step.Reply, _ int, body []byte) bool {
	if s.phase == awaitsChanges {
		return s.handleChanges(r, body)
	}
	s.handlePage(r, body)
	s.pageBytes += len(body) + rangeBytes
	if !s.runnable() {
		s.phase, s.request = needsChanges, step.ChangesEnd
		if s.keyListing.runnable() {
			s.request = step.ChangesContinue
		}
	}
	return false
}

// handleChanges consumes the response to step.OpListChanges, and reports whether the command is complete.
func (s *keySnapshot) handleChanges(r *step.Reply, body []byte) bool {
	if r.Code == step.ReplyFault {
		s.fault = worseFault(s.fault, r.Fault)
	} else {
		s.recordDatabase(r)
		s.mergeChanges(r, body)
	}
	switch {
	case s.mixed:
		s.restart()
		s.phase, s.request = needsChanges, step.ChangesBegin
	case s.request == step.ChangesEnd:
		return true
	case s.mustFail():
		s.phase, s.request = needsChanges, step.ChangesEnd
	default:
		s.phase, s.pageBytes = readsPages, 0
	}
	return false
}

// mergeChanges brings the keys that were listed so far up to date. Later pages include the other changes.
func (s *keySnapshot) mergeChanges(r *step.Reply, entries []byte) {
	if s.mustFail() {
		return
	}
	if r.Code == step.ReplyFlushed {
		s.keys = listedKeys{}
	}
	changed := map[string]bool{}
	var live []byte
	var e wire.Entry
	for rest, ok := wire.NextEntry(entries, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
		changed[string(e.Key)] = true
		if e.Head.LiveAt(r.N) && s.hasPassed(kv.HashKey(e.DB, e.Key)) {
			live = wire.AppendEntry(live, &e)
		}
	}
	if len(changed) > 0 || s.request == step.ChangesEnd {
		s.removeOutdated(changed, r.N)
	}
	s.addPage(live)
}

// hasPassed reports whether the page for a position has been read.
func (s *keySnapshot) hasPassed(position kv.Hash) bool {
	return s.state == listingEnded || position < s.span.From
}

// removeOutdated removes the keys that have changed, or have expired by now.
func (s *keySnapshot) removeOutdated(changed map[string]bool, now int64) {
	s.keys.retain(func(key []byte, expiry int64) bool {
		head := kv.Head{Kind: kv.Live, Expiry: expiry}
		return head.LiveAt(now) && !changed[string(key)]
	})
}
