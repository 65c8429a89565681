package resp

import "github.com/distributedstorage/ds/internal/command"

// pauses reports whether the clients' pause holds up the command. It notes in s.wait what the
// command waits for.
func (s *Session) pauses(c *commandSpec) bool {
	switch {
	case s.checks&HeedPauseAll != 0:
		s.pause = HeedPauseAll
	case s.writes(c):
		s.pause = HeedPauseWrites
	default:
		return false
	}
	s.wait = waitPause
	return true
}

// writes reports whether the command that was parsed may change a key, or tell other clients
// something.
func (s *Session) writes(c *commandSpec) bool {
	it := item{cmd: c}
	if c.name == "exec" {
		return s.multi.writes
	}
	if c.script {
		p, _ := s.scriptPart(c, s.argv, s.state.DB)
		it.part = &p
	}
	return it.writes()
}

func (s *Session) doPause(_ *commandSpec, argv [][]byte) {
	millis, ok := command.ParseInt(argv[2])
	all := len(argv) == 3 || command.EqualFold(argv[3], "all")
	switch {
	case len(argv) > 4:
		s.fail(command.ErrSyntax)
	case !all && !command.EqualFold(argv[3], "write"):
		s.fail("ERR CLIENT PAUSE mode must be WRITE or ALL")
	case !ok:
		s.fail("ERR timeout is not an integer or out of range")
	case millis < 0:
		s.fail("ERR timeout is negative")
	default:
		s.host.Pause(millis, all)
		s.listen() // the commands behind this one wait too
		s.ok()
	}
}

func (s *Session) doUnpause(*commandSpec, [][]byte) {
	s.host.Unpause()
	s.listen()
	s.ok()
}
