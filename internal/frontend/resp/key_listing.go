package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

type listingKind uint8

const (
	listKeys listingKind = iota
	listCount
)

type listingState uint8

const (
	listingReady listingState = iota // the next request can be sent
	listingWaits                     // for a response
	listingEnded                     // it needs no further page
)

// keyListing is the multiRoundCommand that pages through all keys of a database, one range at a time. KEYS,
// DS KEYS and the listings of CLUSTER build on it.
type keyListing struct {
	kind     listingKind
	maxReply int                    // see clientState.countListingBytes
	match    []byte                 // glob pattern; nil matches all keys
	selects  func(*wire.Entry) bool // nil selects all keys
	hides    bool                   // see clientState.hidesIndexes
	state    listingState
	span     command.KeyRange // of the current or next request
	n        int64            // for listCount
	keys     listedKeys
	output   *replyQueue // see shareKeysWith
	fault    fault.Kind
	errText  string // an error reply that does not come from the core

	responded bool
	storedDB  kv.DB // of the latest response
	mixed     bool  // a SWAPDB has happened between two responses
}

func newListing(kind listingKind, client *clientState) *keyListing {
	return &keyListing{kind: kind, maxReply: client.countListingBytes(1), hides: client.hidesIndexes(), span: wholeDatabase}
}

var wholeDatabase = command.KeyRange{Width: kv.Partitions, Keys: keysPerRange}

func (l *keyListing) bufferedBytes() int { return l.keys.bytes + 8*l.keys.count }

// shareKeysWith announces that render will append to the output of q.
func (l *keyListing) shareKeysWith(q *replyQueue) { l.output = q }

func (l *keyListing) runnable() bool { return l.state == listingReady && !l.mustFail() }

// mustFail reports whether the reply will be an error regardless of further responses.
func (l *keyListing) mustFail() bool { return l.errText != "" || l.fault != fault.OK }

func (l *keyListing) sendRequests(w *requestWriter) {
	if l.runnable() {
		l.state, l.span.Pattern = listingWaits, l.match
		l.maxReply = w.client.countListingBytes(1) // other listings may have grown
		w.listRange(&l.span)
	}
}

func (l *keyListing) handleResponse(r *step.Reply, _ int, body []byte) bool {
	l.handlePage(r, body)
	if l.mixed {
		l.restart()
	}
	return !l.runnable()
}

func (l *keyListing) handlePage(r *step.Reply, body []byte) {
	if r.Code == step.ReplyFault {
		l.state, l.fault = listingEnded, r.Fault
		return
	}
	l.recordDatabase(r)
	l.addPage(body)
	l.span.Advance(kv.Hash(r.N))
	l.continueAt(kv.Hash(r.N))
}

// continueAt sets the position of the next page, which is 0 at the end of the database.
func (l *keyListing) continueAt(next kv.Hash) {
	l.state, l.span.From = listingReady, next
	if next == 0 {
		l.state = listingEnded
	}
}

func (l *keyListing) recordDatabase(r *step.Reply) {
	l.mixed, l.responded, l.storedDB = l.mixed || l.responded && r.StoredDB != l.storedDB, true, r.StoredDB
}

// restart discards all responses. Call it if they have come from two databases.
func (l *keyListing) restart() {
	*l = keyListing{kind: l.kind, maxReply: l.maxReply, match: l.match, selects: l.selects, hides: l.hides, span: wholeDatabase}
}

func (l *keyListing) addPage(page []byte) {
	var e wire.Entry
	for {
		var ok bool
		if page, ok = wire.NextEntry(page, &e); !ok || l.errText != "" {
			return
		}
		isHidden := l.hides && string(e.Key) == command.IndexesKey
		if isHidden || l.selects != nil && !l.selects(&e) {
			continue
		}
		if l.kind == listCount {
			l.n++
			continue
		}
		hit := true
		if l.match != nil {
			if hit, ok = spec.Match(l.match, e.Key); !ok {
				l.errText = command.ErrPatternTooSlow
			}
		}
		if hit {
			l.keys.add(e.Key, e.Head.Expiry)
		}
		if l.keys.bytes > l.maxReply {
			l.errText, l.keys = errReplyTooLong+": use SCAN", listedKeys{}
		}
	}
}

func (l *keyListing) render(b []byte, _ bool) []byte {
	switch {
	case l.errText != "":
		return appendError(b, l.errText)
	case l.fault != fault.OK:
		return appendFault(b, l.fault)
	case l.kind == listCount:
		return appendInt(b, l.n)
	}
	return l.keys.appendReply(b, l.output)
}
