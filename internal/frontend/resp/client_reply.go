package resp

import "github.com/distributedstorage/ds/internal/command"

// mute is which answers the client does not want (CLIENT REPLY). Messages are sent all the same.
type mute uint8

const (
	muteNone mute = iota
	muteNext      // not the next one
	muteAll
)

// next reports whether the answer of the command that now begins is not sent.
func (m *mute) next() bool {
	was := *m
	if was == muteNext {
		*m = muteNone
	}
	return was != muteNone
}

func (s *Session) doReply(_ *commandSpec, argv [][]byte) {
	switch {
	case s.capturing: // a transaction has an answer for each of its commands
		s.fail("ERR CLIENT REPLY can't be part of a transaction")
	case command.EqualFold(argv[2], "on"):
		s.mute = muteNone
		s.ok()
	case command.EqualFold(argv[2], "off"):
		s.mute = muteAll
		s.ok()
	case command.EqualFold(argv[2], "skip"):
		s.mute = max(s.mute, muteNext)
		s.ok()
		s.mute = max(s.mute, muteNext)
	default:
		s.fail(command.ErrSyntax)
	}
}

// notify answers with messages.
func (s *Session) notify(b []byte) {
	mute := s.mute
	s.mute = muteNone
	if s.answer(b); mute == muteAll {
		s.mute = muteAll
	}
}
