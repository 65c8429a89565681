package resp

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/transport/respcodec/encode"
)

// A long reply, such as HGETALL of a million fields, arrives as a snapshot. Once it is next to be sent, the
// session reads it in slices, as fast as the client does. So it costs neither memory nor a pause. Later
// replies and push messages wait behind it. A long reply of the indexer takes the same path, in encoded slices.
//
// The header announces the number of elements. An error after that can only close the connection.

// replyStream is the progress of a long reply.
type replyStream struct {
	snapshot    uint64
	kind        command.Kind
	sent, total int64  // elements, pairs, or the bytes of a string
	requested   bool   // a slice is on its way
	fetch       func() // requests a slice from the indexer; nil for a snapshot
}

// headStream returns the long reply that is next to be sent, or nil.
func (q *replyQueue) headStream() *replyStream {
	if q.len() == 0 {
		return nil
	}
	return q.at(q.head).stream
}

// midStream reports whether the output ends inside a long reply.
func (q *replyQueue) midStream() bool {
	st := q.headStream()
	return st != nil && st.sent > 0
}

// WantsSlice reports whether a long reply needs RequestSlice to continue.
func (s *Session) WantsSlice() bool {
	st := s.replies.headStream()
	return st != nil && !st.requested
}

// RequestSlice requests the next slice of a long reply, and appends to in what the core must do for it. Call it
// when WantsSlice is true and the client has read most of the output.
func (s *Session) RequestSlice(in []step.Input) []step.Input {
	st := s.replies.headStream()
	st.requested = true
	if st.fetch != nil {
		st.fetch()
		return in
	}
	return append(in, step.Input{
		Kind: step.InRequest, Op: step.OpReadSnapshot, Conn: s.client.id, Tag: s.replies.head << partBits,
		Token: st.snapshot, Args: command.Args{N: st.sent, M: math.MaxInt32}, CloseAtEnd: true,
	})
}

// completeSlice consumes the response to RequestSlice. Its result is that of Complete.
func (s *Session) completeSlice(seq uint64, res response) (reserved int) {
	q, sl, st := &s.replies, res.slot, res.slot.stream
	switch failed := res.Code != st.kind || res.N == 0; {
	case failed && st.sent == 0:
		sl.stream = nil
		return s.finishCommand(seq, res)
	case failed:
		s.truncateStream()
		return 0
	}
	var shared []byte
	if st.kind == command.Bulk {
		q.appendStringSlice(st, res.body)
	} else {
		shared = q.appendAggregateSlice(st, res)
	}
	if st.sent, st.requested = st.sent+res.N, false; st.sent < st.total {
		return len(shared)
	}
	s.requests.window.inFlight -= int(sl.values)
	s.finishStream()
	return len(shared)
}

// finishStream ends the command whose last slice is in the output.
func (s *Session) finishStream() {
	q := &s.replies
	sl := q.at(q.head)
	s.stats.countReply(sl.cmd, []byte(okReply), sl.start) // the last slice may look like an error
	q.pop()
	s.deliverDeferred()
	q.drainFinished()
}

// truncateStream ends the session in the middle of a long reply.
func (s *Session) truncateStream() {
	s.replies.headStream().requested = true
	s.replies.truncated = true
	s.client.quitting = true
}

// appendAggregateSlice adds the next elements to the output, and returns the part that it has not copied.
func (q *replyQueue) appendAggregateSlice(st *replyStream, res response) (shared []byte) {
	resp3 := res.slot.resp3
	if st.sent == 0 {
		q.out = appendAggregateHeader(q.out, st.kind, st.total, resp3)
	}
	if !res.isLong() {
		q.out = appendElements(q.out, st.kind, res.body, resp3)
		return nil
	}
	q.out, shared = res.splitLong(q.out, appendElements(res.newBuffer(), st.kind, res.body, resp3))
	q.appendShared(shared, CoreBudget)
	return shared
}

// appendStringSlice adds the next bytes of a string to the output.
func (q *replyQueue) appendStringSlice(st *replyStream, part []byte) {
	if st.sent == 0 {
		q.out = encode.Header(q.out, '$', st.total)
	}
	q.out = append(q.out, part...)
	if st.sent+int64(len(part)) == st.total {
		q.out = append(q.out, "\r\n"...)
	}
}
