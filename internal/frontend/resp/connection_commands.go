package resp

import (
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"

	"github.com/distributedstorage/ds/internal/kv"
)

// serverVersion is the version of Redis that clients are told, and whose behaviour they may expect.
const serverVersion = "7.2.5"

const (
	errWrongPass = "WRONGPASS invalid username-password pair or user is disabled."
	errNoProto   = "NOPROTO unsupported protocol version"
	errHelloAuth = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
	errNoDefault = "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"
	errName      = "ERR Client names cannot contain spaces, newlines or special characters."
)

func (s *Session) doPing(c *commandSpec, argv [][]byte) {
	switch {
	case len(argv) <= 2 && s.checks&heedConfined != 0: // so that it looks like a message
		b := appendBulkString(appendArray(s.replyBuffer(), 2), "pong")
		s.answer(appendBulk(b, slices.Concat(argv[1:]...)))
	case len(argv) == 1:
		s.answer(append(s.replyBuffer(), "+PONG\r\n"...))
	case len(argv) == 2:
		s.answer(appendBulk(s.replyBuffer(), argv[1]))
	default:
		s.fail(arityText(c))
	}
}

func (s *Session) doEcho(_ *commandSpec, argv [][]byte) {
	s.answer(appendBulk(s.replyBuffer(), argv[1]))
}

func (s *Session) doQuit(*commandSpec, [][]byte) {
	s.ok()
	s.quitting = true
}

func (s *Session) doReset(*commandSpec, [][]byte) {
	s.leaveBoard()
	s.state.DB, s.state.Resp3 = 0, false
	s.state.Name, s.state.NoEvict, s.state.NoTouch = "", false, false
	s.welcome()
	s.multi, s.watching, s.mute = transaction{}, false, muteNone
	s.answer(append(s.replyBuffer(), "+RESET\r\n"...))
}

func (s *Session) doSelect(_ *commandSpec, argv [][]byte) {
	n, ok := command.ParseInt(argv[1])
	switch {
	case !ok:
		s.fail(command.ErrNotInteger)
	case n != int64(int32(n)):
		s.fail("ERR value is out of range, value must between -2147483648 and 2147483647")
	case n < 0 || n >= int64(s.limits.Databases):
		s.fail("ERR DB index is out of range")
	default:
		s.state.DB = kv.DB(n)
		s.ok()
	}
}

func (s *Session) doAuth(_ *commandSpec, argv [][]byte) {
	switch {
	case len(argv) > 3:
		s.fail(command.ErrSyntax)
		return
	case len(argv) == 2 && s.find([]byte(acl.Default)).NoPass:
		s.fail(errNoDefault)
		return
	}
	user := []byte(acl.Default)
	if len(argv) == 3 {
		user = argv[1]
	}
	if !s.authenticate(user, argv[len(argv)-1]) {
		s.fail(errWrongPass)
		return
	}
	s.ok()
}

func (s *Session) doHello(_ *commandSpec, argv [][]byte) {
	resp3 := s.state.Resp3
	rest := argv[1:]
	if len(rest) > 0 {
		n, ok := command.ParseInt(rest[0])
		if !ok {
			s.fail("ERR Protocol version is not an integer or out of range")
			return
		}
		if n != 2 && n != 3 {
			s.fail(errNoProto)
			return
		}
		resp3, rest = n == 3, rest[1:]
	}
	if text := s.greet(rest); text != "" {
		s.fail(text)
		return
	}
	s.state.Resp3 = resp3
	s.updateChecks()
	s.answer(s.appendHello(s.replyBuffer()))
}

// greet carries out the options of HELLO. It does one after the other: those before a bad one have
// an effect, as in Redis.
func (s *Session) greet(args [][]byte) string {
	for i := 0; i < len(args); i++ {
		left := len(args) - i - 1
		switch {
		case command.EqualFold(args[i], "auth") && left >= 2:
			if !s.authenticate(args[i+1], args[i+2]) {
				return errWrongPass
			}
			i += 2
		case command.EqualFold(args[i], "setname") && left >= 1:
			if !printable(args[i+1]) {
				return errName
			}
			s.state.Name = string(args[i+1])
			i++
		default:
			return "ERR Syntax error in HELLO option '" + command.Clip(args[i], textBytes) + "'"
		}
	}
	if !s.trusted {
		return errHelloAuth
	}
	return ""
}

func (s *Session) appendHello(b []byte) []byte {
	r3 := s.state.Resp3
	b = appendMap(b, 7, r3)
	for _, f := range []Setting{{"server", "redis"}, {"version", serverVersion}} {
		b = appendBulkString(appendBulkString(b, f.Name), f.Value)
	}
	proto := int64(2)
	if r3 {
		proto = 3
	}
	b = appendInt(appendBulkString(b, "proto"), proto)
	b = appendInt(appendBulkString(b, "id"), int64(s.id))
	for _, f := range []Setting{{"mode", "standalone"}, {"role", "master"}} {
		b = appendBulkString(appendBulkString(b, f.Name), f.Value)
	}
	return appendArray(appendBulkString(b, "modules"), 0)
}

// printable reports whether a name has no spaces or special characters.
func printable(b []byte) bool {
	for _, c := range b {
		if c < '!' || c > '~' {
			return false
		}
	}
	return true
}

func (s *Session) doTime(*commandSpec, [][]byte) {
	ms := s.host.Now()
	b := appendArray(s.replyBuffer(), 2)
	b = appendBulkString(b, strconv.FormatInt(ms/1000, 10))
	s.answer(appendBulkString(b, strconv.FormatInt(ms%1000*1000, 10)))
}
