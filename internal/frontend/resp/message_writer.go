package resp

import "github.com/distributedstorage/ds/internal/frontend/pubsub"

// messageWriter encodes push messages (pub/sub, MONITOR and tracking invalidations) into the output.
type messageWriter struct {
	client  *clientState
	replies *replyQueue
}

// Deliver takes messages from the board of the port. They are sent at once, between the answers.
//
// A cache must forget a key at once. But the value may be on its way too, in an answer that waits
// for an earlier one. So while commands are pending, the client is told again behind them.
func (w *messageWriter) Deliver(list []*pubsub.Message) {
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[0].Joins(list[n]) {
			n++
		}
		w.deliverGroup(list[:n])
		list = list[n:]
	}
}

// deliverGroup sends messages that make one.
func (w *messageWriter) deliverGroup(list []*pubsub.Message) {
	m := list[0]
	w.replies.out = w.appendMessage(w.replies.out, list)
	if apart(m) {
		w.replies.appendShared(m.Text, false)
	}
	if m.Kind != pubsub.Invalidate || m.Redirected || w.replies.len() == 0 {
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

// apart reports whether the text of a message is sent without copying it. All who are sent the message
// have the same text.
func apart(m *pubsub.Message) bool { return len(m.Text) >= longText && m.Kind != pubsub.Invalidate }

// invalidations is the channel on which RESP2 clients are told what to forget.
const invalidations = "__redis__:invalidate"

// appendMessage writes the message that the list makes, but for a text that goes apart.
func (w *messageWriter) appendMessage(b []byte, list []*pubsub.Message) []byte {
	m, r3 := list[0], w.client.Resp3
	switch m.Kind {
	case pubsub.Line:
		if apart(m) {
			return append(b, '+')
		}
		return append(append(append(b, '+'), m.Text...), "\r\n"...)
	case pubsub.Unreachable:
		w.client.Subscriptions.Broken = true
		if !r3 {
			return b
		}
		return appendInt(appendBulkString(appendPush(b, 2, r3), "tracking-redir-broken"), int64(m.Client))
	case pubsub.Invalidate:
		switch {
		case r3:
			b = appendBulkString(appendPush(b, 2, r3), "invalidate")
		case m.Redirected && w.client.Subscriptions.subscribed():
			b = appendBulkString(appendBulkString(appendPush(b, 3, r3), "message"), invalidations)
		default:
			return b
		}
		if m.Text == nil {
			return appendNull(b, r3)
		}
		b = appendArray(b, len(list))
		for _, m := range list {
			b = appendBulk(b, m.Text)
		}
		return b
	case pubsub.Pattern:
		b = appendBulkString(appendBulkString(appendPush(b, 4, r3), "pmessage"), m.Pattern)
	case pubsub.Shard:
		b = appendBulkString(appendPush(b, 3, r3), "smessage")
	default:
		b = appendBulkString(appendPush(b, 3, r3), "message")
	}
	b = appendBulkString(b, m.Name)
	if apart(m) {
		return appendBulkHead(b, len(m.Text))
	}
	return appendBulk(b, m.Text)
}
