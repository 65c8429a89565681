package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// visibleKeys is the multiRoundCommand of DS KEYS: the keys that are readable right now, and whether the list
// is complete. Once its listing has failed, it requests the remaining partitions separately, many at a time,
// so that it waits for the unavailable ones together.
type visibleKeys struct {
	keyListing
	remaining  []kv.Hash // the positions to request separately
	inFlight   int       // of those requests
	incomplete bool      // one of them has failed
}

func (v *visibleKeys) runnable() bool {
	return v.keyListing.runnable() || len(v.remaining) > 0 && v.inFlight < maxPartsInFlight && v.errText == ""
}

func (v *visibleKeys) sendRequests(w *requestWriter) {
	v.keyListing.sendRequests(w)
	for v.runnable() {
		w.listRange(&command.KeyRange{From: v.remaining[0], Width: 1, Keys: keysPerPage})
		v.remaining = v.remaining[1:]
		v.inFlight++
	}
}

func (v *visibleKeys) handleResponse(r *step.Reply, _ int, body []byte) bool {
	switch failed := r.Code == step.ReplyFault; {
	case v.state == listingEnded:
		v.handlePartition(r, body)
	case failed:
		v.state = listingEnded
		for p := v.span.From.Partition(); p < kv.Partitions; p++ {
			v.remaining = append(v.remaining, max(v.span.From, p.First()))
		}
	default:
		v.handlePage(r, body)
	}
	if v.inFlight > 0 || v.runnable() {
		return false
	}
	if v.mixed {
		v.restart()
		v.remaining, v.incomplete = nil, false
	}
	return !v.runnable()
}

// handlePartition consumes the response to a separate request.
func (v *visibleKeys) handlePartition(r *step.Reply, body []byte) {
	v.inFlight--
	if r.Code == step.ReplyFault {
		v.incomplete = true
		return
	}
	v.recordDatabase(r)
	v.addPage(body)
	if next := kv.Hash(r.N); next != next.Partition().First() {
		v.remaining = append(v.remaining, next)
	}
}

func (v *visibleKeys) render(b []byte, resp3 bool) []byte {
	if v.errText != "" {
		return appendError(b, v.errText)
	}
	b = v.keyListing.render(appendBulkString(appendMap(b, 2, resp3), "keys"), resp3)
	return appendBool(appendBulkString(b, "complete"), !v.incomplete)
}
