package resp

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// hold keeps data behind the bytes that already wait. The buffer doubles, but not beyond the end of
// the argument that is arriving. So memory grows with what has arrived, not with the length that
// the client announced, and the whole argument just fits.
func (s *Session) hold(data []byte) {
	if need := len(s.input) + len(data); need > cap(s.input) {
		room := 2 * need
		if end := s.parser.argumentEnd(); end > 0 && s.heldFrom+end >= need {
			room = min(room, s.heldFrom+end)
		}
		bigger := make([]byte, len(s.input), max(need, room))
		copy(bigger, s.input)
		s.input = bigger
	}
	s.input = append(s.input, data...)
}

// giveAway lets the core keep the large values of these requests without copying them. They lie in
// s.held, so the session moves the bytes after them into a new buffer. If more bytes follow than
// the values have, it copies the values instead.
func (s *Session) giveAway(batch []step.Input) {
	large := 0
	for i := range batch {
		if n := len(batch[i].Value); n > wire.LargeValue {
			batch[i].Shared = true
			large += n
		}
	}
	if large == 0 {
		return
	}
	if rest := s.input[s.heldFrom:]; len(rest) <= large {
		s.input, s.heldFrom = append([]byte(nil), rest...), 0
		return
	}
	for i := range batch {
		if batch[i].Shared {
			batch[i].Value = bytes.Clone(batch[i].Value)
		}
	}
}
