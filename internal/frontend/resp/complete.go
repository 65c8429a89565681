package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Complete takes the core's reply to one request. Replies may come in any order. One that belongs
// to no pending request is dropped.
//
// body has the reply's bytes and is valid only during the call. A large value is the exception:
// then body is r.Value, which the session keeps without copying it.
//
// Complete reports whether that large value is next to be sent. If so, it still counts against the
// memory that the core plans for values, until it has been sent. If not, the caller tells the core
// at once that this memory is free. Otherwise a value that waits for an earlier answer could keep
// the core from reading the value of that answer.
func (s *Session) Complete(r *step.Reply, body []byte) (counts bool) {
	seq, part := r.Tag>>partBits, int(r.Tag&partMask)
	if seq < s.replies.head || seq >= s.replies.tail {
		return false
	}
	sl := s.replies.at(seq)
	if sl.done {
		return false
	}
	if sl.join == joinFan {
		if s.fanout.reply(s, r, part, body) {
			s.finish(seq, sl, r, body)
		}
		return false
	}
	s.collect(sl, r, body)
	if sl.left--; sl.left == 0 {
		return s.finish(seq, sl, r, body)
	}
	return false
}

// collect notes a reply in the slot of its command, and in the counters.
func (s *Session) collect(sl *slot, r *step.Reply, body []byte) {
	if r.Code == step.ReplyFault {
		sl.fault = worse(sl.fault, r.Fault)
		return
	}
	s.counts.hits += int64(r.Hits)
	s.counts.misses += int64(r.Misses)
	if s.tracking.declared != nil && sl.cmd.script && r.Hits+r.Misses == 0 {
		s.unread()
	}
	if sl.value > 0 {
		s.sawValue(len(body) / int(sl.value))
	}
}

// worse picks the fault to report for a command of several parts. "It may have been written" is
// more important than "it surely was not".
func worse(a, b fault.Kind) fault.Kind {
	switch {
	case a == fault.OK || b == fault.Unknown:
		return b
	case a.Passes() && b != fault.OK:
		return b
	}
	return a
}

// finish writes the answer of a command whose last reply has arrived, and then the finished answers
// that waited behind it.
func (s *Session) finish(seq uint64, sl *slot, r *step.Reply, body []byte) (counts bool) {
	s.values -= int(sl.value)
	counts = r.Value != nil && !sl.mute && sl.join == joinReply && sl.fault == fault.OK && r.Code == command.Bulk
	if counts {
		sl.shared = body
	}
	if seq != s.replies.head {
		sl.buf = s.render(s.buffer(), sl, r, body)
		s.count(sl.cmd, sl.buf, sl.began)
		if sl.done = true; sl.mute {
			sl.buf = sl.buf[:0]
		}
		s.behind += len(sl.buf) + len(sl.shared)
		if sl.join == joinExec && s.barrierPending() {
			s.host.AwaitCommit(s.id)
		}
		return false
	}
	from := len(s.out)
	s.out = s.render(s.out, sl, r, body)
	s.count(sl.cmd, s.out[from:], sl.began)
	if sl.mute {
		s.out = s.out[:from]
	}
	s.share(sl.shared, counts)
	s.pop()
	s.sendFinished()
	return counts
}

// sendFinished moves the finished answers at the head of the ring to the output.
func (s *Session) sendFinished() {
	for s.replies.len() > 0 {
		next := s.replies.at(s.replies.head)
		if !next.done {
			return
		}
		s.out = append(s.out, next.buf...)
		s.share(next.shared, false)
		s.behind -= len(next.buf) + len(next.shared)
		s.release(next.buf)
		s.pop()
	}
}

// pop drops the command that was answered last. The first since the last publish has taken longest.
func (s *Session) pop() {
	if s.longest.cmd == nil {
		sl := s.replies.at(s.replies.head)
		s.longest = longest{sl.cmd, sl.began, sl.sent}
	}
	s.replies.pop()
}

// render appends the answer. r and body are the last reply of the command.
func (s *Session) render(b []byte, sl *slot, r *step.Reply, body []byte) []byte {
	if sl.join == joinInfo {
		return appendText(b, appendKeyspace(sl.buf, body), sl.resp3)
	}
	if sl.fault != fault.OK {
		if sl.join == joinExec {
			s.multi = transaction{}
		}
		if sl.fault == r.Fault && r.Text != "" {
			return appendError(b, sl.fault.Prefix()+" "+r.Text)
		}
		return appendFault(b, sl.fault)
	}
	switch sl.join {
	case joinReply:
		if sl.cmd.script {
			s.finishScript(s.called)
			s.called = nil
		}
		if (r.Code == command.Array || r.Code == command.Map) && len(body) > s.limits.MaxReply {
			return appendError(b, errReplyTooLong)
		}
		if sl.shared != nil {
			return appendBulkHead(b, len(sl.shared))
		}
		return appendReply(b, &command.Reply{Kind: r.Code, N: r.N, Text: r.Text, Bytes: body}, sl.resp3)
	case joinExec:
		return s.renderExec(b, sl, r, body)
	case joinFan:
		return s.endFan(b, sl, r, body)
	}
	return s.renderStatus(b, sl, body)
}

// appendReply writes a command's reply in the client's protocol version.
func appendReply(b []byte, r *command.Reply, resp3 bool) []byte {
	switch r.Kind {
	case command.OK:
		return append(b, "+OK\r\n"...)
	case command.Nil:
		return appendNull(b, resp3)
	case command.Int:
		return appendInt(b, r.N)
	case command.Word:
		return appendSimple(b, r.Text+string(r.Bytes))
	case command.Error:
		return appendError(b, r.Text+string(r.Bytes))
	case command.Array:
		return appendReplies(appendArray(b, int(r.N)), r.Bytes, resp3)
	case command.Map:
		return appendReplies(appendMap(b, int(r.N), resp3), r.Bytes, resp3)
	case command.Members:
		return appendReplies(appendSet(b, int(r.N), resp3), r.Bytes, resp3)
	case command.Bool:
		return appendBoolean(b, r.N == 1, resp3)
	case command.Double, command.BigNumber, command.Verbatim:
		return appendTyped(b, r.Kind, r.Text+string(r.Bytes), resp3)
	}
	return appendBulk(b, r.Bytes)
}

func appendReplies(b, body []byte, resp3 bool) []byte {
	for len(body) > 0 {
		var one command.Reply
		one, body = command.Next(body)
		b = appendReply(b, &one, resp3)
	}
	return b
}
