package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

type listingKind uint8

const (
	listKeys listingKind = iota
	listCount
	listVisible // the keys that are visible right now, and whether those are all
)

// listing goes over every partition of the database, for KEYS, DBSIZE and DS KEYS.
type listing struct {
	kind     listingKind
	maxReply int    // Limits.MaxReply
	match    []byte // nil: all keys
	next     int    // the next partition to ask
	again    []kv.Hash
	under    int
	n        int64
	body     []byte // keys, encoded
	fault    fault.Kind
	trouble  string // an error that is no fault of the core
}

func newListing(kind listingKind, limits *Limits) *listing {
	return &listing{kind: kind, maxReply: limits.MaxReply}
}

func (l *listing) bufferedBytes() int { return len(l.body) }

func (l *listing) runnable() bool {
	if l.under >= waveParts || l.halted() {
		return false
	}
	return len(l.again) > 0 || l.next < kv.Partitions
}

// halted reports whether the answer will be an error whatever else arrives.
func (l *listing) halted() bool {
	return l.trouble != "" || l.fault != fault.OK && l.kind != listVisible
}

func (l *listing) sendRequests(w *requestWriter) {
	for l.runnable() {
		from := kv.Partition(l.next).First()
		if n := len(l.again); n > 0 {
			from, l.again = l.again[n-1], l.again[:n-1]
		} else {
			l.next++
		}
		w.listKeys(from, pageKeys)
		l.under++
	}
}

func (l *listing) handleResponse(r *step.Reply, part int, body []byte) bool {
	l.under--
	if r.Code == step.ReplyFault {
		l.fault = worse(l.fault, r.Fault)
	} else {
		l.take(body)
		if next := kv.Hash(r.N); next.Partition() == kv.Partition(part) && next != 0 {
			l.again = append(l.again, next)
		}
	}
	return l.under == 0 && !l.runnable()
}

func (l *listing) take(page []byte) {
	var e wire.Entry
	for {
		var ok bool
		if page, ok = wire.NextEntry(page, &e); !ok || l.trouble != "" {
			return
		}
		if l.kind == listCount {
			l.n++
			continue
		}
		hit := true
		if l.match != nil {
			if hit, ok = command.Match(l.match, e.Key); !ok {
				l.trouble = errPattern
			}
		}
		if hit {
			l.n++
			l.body = appendBulk(l.body, e.Key)
		}
		if len(l.body) > l.maxReply {
			l.trouble, l.body = errReplyTooLong+": use SCAN", nil
		}
	}
}

func (l *listing) render(b []byte, resp3 bool) []byte {
	switch {
	case l.trouble != "":
		return appendError(b, l.trouble)
	case l.kind == listVisible:
		b = appendMap(b, 2, resp3)
		b = append(appendArray(appendBulkString(b, "keys"), int(l.n)), l.body...)
		return appendBool(appendBulkString(b, "complete"), l.fault == fault.OK)
	case l.fault != fault.OK:
		return appendFault(b, l.fault)
	case l.kind == listCount:
		return appendInt(b, l.n)
	}
	b = appendArray(b, int(l.n))
	return append(b, l.body...)
}
