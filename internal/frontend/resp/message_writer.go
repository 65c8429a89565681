package resp

import (
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/transport/respcodec/encode"
)

// messageWriter encodes push messages (pub/sub, MONITOR and tracking invalidations) into the output.
type messageWriter struct {
	client   *clientState
	replies  *replyQueue
	deferred []*pubsub.Message // messages that arrived in the middle of a long reply
}

// Deliver writes messages from the broker to the output at once, between replies.
//
// An invalidation must reach the client's cache at once. But the stale value may still be in flight, in a
// reply that waits behind an earlier one. So while commands are pending, the invalidation is repeated after
// their replies, unless the client quits: its cache ends with its connection.
func (w *messageWriter) Deliver(list []*pubsub.Message) {
	if w.replies.midStream() {
		w.deferred = append(w.deferred, list...)
		w.replies.queuedBytes += messageBytes(list)
		return
	}
	switch q := w.replies; {
	case !q.endsWithQuit || q.len() > 0:
		w.deliverGroups(list)
	case len(q.out) > 0: // the reply to QUIT is not sent yet, and earlier commands may have caused the messages
		q.out = q.out[:len(q.out)-len(okReply)]
		w.deliverGroups(list)
		q.out = append(q.out, okReply...)
	}
}

func (w *messageWriter) deliverGroups(list []*pubsub.Message) {
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[0].MergesWith(list[n]) {
			n++
		}
		w.deliverGroup(list[:n])
		list = list[n:]
	}
}

// deliverDeferred writes the messages that have waited for the end of a long reply.
func (w *messageWriter) deliverDeferred() {
	list := w.deferred
	w.deferred = nil
	w.replies.queuedBytes -= messageBytes(list)
	w.Deliver(list)
}

// messageBytes estimates the encoded size of messages.
func messageBytes(list []*pubsub.Message) (n int) {
	for _, m := range list {
		n += 32 + len(m.Name) + len(m.Pattern) + len(m.Text)
	}
	return n
}

// deliverGroup writes messages that merge into one push message.
func (w *messageWriter) deliverGroup(list []*pubsub.Message) {
	m := list[0]
	w.replies.out = w.appendMessage(w.replies.out, list)
	if sharesPayload(m) {
		w.replies.appendShared(m.Text, ReplyBudget)
	}
	if m.Kind != pubsub.Invalidate || m.Redirected || w.replies.len() == 0 || w.replies.endsWithQuit {
		return
	}
	sl := w.replies.at(w.replies.tail - 1)
	if !sl.done || sl.shared != nil {
		sl = w.replies.push()
		sl.done, sl.buf = true, w.replies.getBuffer()
	}
	before := len(sl.buf)
	sl.buf = w.appendMessage(sl.buf, list)
	w.replies.queuedBytes += len(sl.buf) - before
}

// sharesPayload reports whether the payload of m is sent without copying. All recipients of a message share
// one payload.
func sharesPayload(m *pubsub.Message) bool {
	return len(m.Text) >= minSharedPayload && m.Kind != pubsub.Invalidate
}

// invalidationChannel is the channel on which RESP2 clients receive invalidations.
const invalidationChannel = "__redis__:invalidate"

// appendMessage appends the push message that list merges into. It omits a shared payload, which the caller
// must add.
func (w *messageWriter) appendMessage(b []byte, list []*pubsub.Message) []byte {
	m, resp3 := list[0], w.client.Resp3
	switch m.Kind {
	case pubsub.MonitorLine:
		if sharesPayload(m) {
			return append(b, '+')
		}
		return append(append(append(b, '+'), m.Text...), "\r\n"...)
	case pubsub.RedirectBroken:
		w.client.Subscriptions.RedirectBroken = true
		if !resp3 {
			return b
		}
		return appendInt(appendBulkString(appendPush(b, 2, resp3), "tracking-redir-broken"), int64(m.Client))
	case pubsub.Invalidate:
		switch {
		case resp3:
			b = appendBulkString(appendPush(b, 2, resp3), "invalidate")
		case m.Redirected && w.client.Subscriptions.subscribed():
			b = appendBulkString(appendBulkString(appendPush(b, 3, resp3), "message"), invalidationChannel)
		default:
			return b
		}
		if m.Text == nil {
			return appendNull(b, resp3)
		}
		b = appendArray(b, len(list))
		for _, m := range list {
			b = appendBulk(b, m.Text)
		}
		return b
	case pubsub.Pattern:
		b = appendBulkString(appendBulkString(appendPush(b, 4, resp3), "pmessage"), m.Pattern)
	case pubsub.Shard:
		b = appendBulkString(appendPush(b, 3, resp3), "smessage")
	default:
		b = appendBulkString(appendPush(b, 3, resp3), "message")
	}
	b = appendBulkString(b, m.Name)
	if sharesPayload(m) {
		return encode.BulkHeader(b, len(m.Text))
	}
	return appendBulk(b, m.Text)
}
