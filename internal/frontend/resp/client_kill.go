package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// clientFilter says which connections CLIENT KILL means. An empty field matches all.
type clientFilter struct {
	id              step.ConnID
	addr, localAddr string
	user            string
	only            func(*Client) bool // nil: all
	kind            string             // see Client.kind
	keepSelf        bool
	self            step.ConnID
}

func (f *clientFilter) matches(c *Client) bool {
	switch {
	case f.keepSelf && c.ID == f.self,
		f.kind != "" && f.kind != c.kind(),
		f.addr != "" && f.addr != c.Addr,
		f.localAddr != "" && f.localAddr != c.LocalAddr,
		f.user != "" && f.user != c.User,
		f.only != nil && !f.only(c):
		return false
	}
	return f.id == 0 || f.id == c.ID
}

// kind is the type of the client, in Redis' words.
func (c *Client) kind() string {
	if c.Subscriptions.subscribed() {
		return "pubsub"
	}
	return "normal"
}

func knownType(t string) bool {
	switch t {
	case "normal", "master", "replica", "slave", "pubsub":
		return true
	}
	return false
}

func (s *Session) doClientKill(_ *commandSpec, argv [][]byte) {
	if len(argv) == 3 {
		if s.kill(&clientFilter{addr: string(argv[2])}) == 0 {
			s.fail("ERR No such client")
			return
		}
		s.ok()
		return
	}
	f := clientFilter{keepSelf: true, self: s.id}
	text := f.parse(argv[2:])
	if text == "" && f.user != "" && s.find([]byte(f.user)) == nil {
		text = "ERR No such user '" + command.Clip([]byte(f.user), textBytes) + "'"
	}
	if text != "" {
		s.fail(text)
		return
	}
	s.answer(appendInt(s.replyBuffer(), int64(s.kill(&f))))
}

// parse reads the pairs of CLIENT KILL. As in Redis, they are checked in order: an error in the
// first pair is reported even if the second lacks its value.
func (f *clientFilter) parse(args [][]byte) string {
	for ; len(args) > 0; args = args[2:] {
		if len(args) == 1 {
			return command.ErrSyntax
		}
		value := string(args[1])
		switch name := args[0]; {
		case command.EqualFold(name, "id"):
			id, ok := command.ParseInt(args[1])
			if !ok || id < 1 {
				return "ERR client-id should be greater than 0"
			}
			f.id = step.ConnID(id)
		case command.EqualFold(name, "type"):
			if f.kind = strings.ToLower(value); !knownType(f.kind) {
				return "ERR Unknown client type '" + command.Clip(args[1], textBytes) + "'"
			}
		case command.EqualFold(name, "addr"):
			f.addr = value
		case command.EqualFold(name, "laddr"):
			f.localAddr = value
		case command.EqualFold(name, "user"):
			f.user = value
		case command.EqualFold(name, "skipme") && command.EqualFold(args[1], "yes"):
			f.keepSelf = true
		case command.EqualFold(name, "skipme") && command.EqualFold(args[1], "no"):
			f.keepSelf = false
		default:
			return command.ErrSyntax
		}
	}
	return ""
}

// kill closes the matching connections and returns their number. The session's own connection is
// closed after its answer was sent.
func (s *Session) kill(f *clientFilter) int {
	n := 0
	for _, c := range s.clients() {
		switch {
		case !f.matches(&c):
		case c.ID == s.id:
			s.quitting = true
			n++
		case s.host.Kill(c.ID):
			n++
		}
	}
	return n
}
