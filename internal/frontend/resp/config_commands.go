package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
)

func (s *Session) doConfigGet(_ *commandSpec, argv [][]byte) {
	var hits []Setting
	for _, set := range s.host.Settings() {
		for _, pattern := range argv[2:] {
			if match, _ := command.Match([]byte(strings.ToLower(string(pattern))), []byte(set.Name)); match {
				hits = append(hits, set)
				break
			}
		}
	}
	b := appendMap(s.replyBuffer(), len(hits), s.state.Resp3)
	for _, h := range hits {
		b = appendBulkString(appendBulkString(b, h.Name), h.Value)
	}
	s.answer(b)
}

func (s *Session) doConfigSet(_ *commandSpec, argv [][]byte) {
	args := argv[2:]
	if len(args)%2 != 0 {
		s.fail(command.ErrSyntax)
		return
	}
	var changes []Setting
	for ; len(args) > 0; args = args[2:] {
		changes = append(changes, Setting{strings.ToLower(string(args[0])), string(args[1])})
	}
	err := duplicate(changes)
	if err == nil {
		err = s.host.Configure(changes)
	}
	switch {
	case err == nil:
		s.ok()
	case err.Text == "":
		s.fail("ERR Unknown option or number of arguments for CONFIG SET - '" + asSent(argv, err.Name) + "'")
	default:
		s.fail("ERR CONFIG SET failed (possibly related to argument '" + err.Name + "') - " + err.Text)
	}
}

// asSent returns the setting's name as the client wrote it, in upper or lower case.
func asSent(argv [][]byte, name string) string {
	for i := 2; i < len(argv); i += 2 {
		if command.EqualFold(argv[i], name) {
			return command.Clip(argv[i], textBytes)
		}
	}
	return name
}

func duplicate(changes []Setting) *SettingError {
	seen := map[string]bool{}
	for _, c := range changes {
		if seen[c.Name] {
			return &SettingError{c.Name, "duplicate parameter"}
		}
		seen[c.Name] = true
	}
	return nil
}

func (s *Session) doConfigResetStat(*commandSpec, [][]byte) {
	s.publish()
	s.host.ResetStat()
	s.ok()
}
