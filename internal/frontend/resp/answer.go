package resp

import (
	"github.com/distributedstorage/ds/internal/coord/step"
)

// replyBuffer returns the buffer to which a command appends an answer that is known at once. Hand the
// longer buffer to answer.
func (s *Session) replyBuffer() []byte {
	if s.capturing {
		return s.captured
	}
	if s.local = s.replies.len() == 0; s.local {
		return s.out
	}
	return s.buffer()
}

// answer takes the buffer from begin, with the answer of the current command appended. It is sent
// at once, or after the answers of the commands before it.
func (s *Session) answer(b []byte) {
	if s.capturing {
		s.captured = b
		return
	}
	mute := s.mute.next()
	if s.local {
		if c := s.running; c != nil && !c.secret && s.longest.cmd == nil {
			s.longest.cmd, s.longest.began = c, s.began
			s.longest.sent.take(s.argv)
		}
		s.count(s.running, b[len(s.out):], s.began)
		if !mute {
			s.out = b
		}
		return
	}
	s.count(s.running, b, s.began)
	if mute {
		s.release(b)
		return
	}
	sl := s.replies.push()
	sl.done, sl.buf = true, b
	s.behind += len(b)
}

func (s *Session) fail(text string) { s.answer(appendError(s.replyBuffer(), text)) }

func (s *Session) ok() { s.answer(append(s.replyBuffer(), "+OK\r\n"...)) }

// buffer returns an empty buffer for an answer that must wait for earlier ones.
func (s *Session) buffer() []byte {
	if n := len(s.spare); n > 0 {
		b := s.spare[n-1]
		s.spare = s.spare[:n-1]
		return b
	}
	return make([]byte, 0, 64)
}

func (s *Session) release(b []byte) {
	if cap(b) > 0 && cap(b) <= keepAnswer && len(s.spare) < keepAnswers {
		s.spare = append(s.spare, b[:0])
	}
}

// request makes a slot for a command that asks the core. part adds its requests.
func (s *Session) request(c *commandSpec, j join, parts int) *slot {
	sl := s.replies.push()
	sl.join, sl.cmd, sl.resp3, sl.write, sl.began = j, c, s.state.Resp3, c.write, s.began
	sl.mute = s.mute.next()
	sl.parts, sl.left = int32(parts), int32(parts)
	sl.size = int32(s.parser.total)
	sl.sent.take(s.argv)
	s.replies.bytes += s.parser.total
	if c.values > 0 && len(s.argv) >= c.values {
		sl.value = int32((c.LastKey(len(s.argv))-c.First)/c.Step + 1)
		s.values += int(sl.value)
	}
	return sl
}

// part adds one request of the command that request was called for last. The result is valid until
// the next call.
func (s *Session) part(i int, op step.Op, key []byte) *step.Input {
	s.batch = append(s.batch, step.Input{
		Kind: step.InRequest, Op: op, DB: s.state.DB, Conn: s.id,
		Tag: (s.replies.tail-1)<<partBits | uint64(i), Key: key,
	})
	return &s.batch[len(s.batch)-1]
}

// one asks the core with a single request.
func (s *Session) one(c *commandSpec, j join, op step.Op, key []byte) *step.Input {
	s.request(c, j, 1)
	return s.part(0, op, key)
}

// roomFor reports whether n more values may be asked for. Their length is not known yet, so it is
// estimated from the values seen so far. The estimate jumps up with a large value, and halves with
// each smaller one.
func (s *Session) roomFor(n int) bool {
	return s.values == 0 || (s.values+n)*s.expected <= s.window
}

const leastExpected = 256

func (s *Session) sawValue(length int) {
	s.expected = max(s.expected/2, length, leastExpected)
}
