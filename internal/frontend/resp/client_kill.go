package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// clientFilter selects the connections to close, as for CLIENT KILL. An empty field matches all.
type clientFilter struct {
	id              step.ConnID
	addr, localAddr string
	user            string
	predicate       func(*Client) bool // nil matches all
	kind            string             // see Client.kind
	minAge          int64              // seconds
	skipSelf        bool
	self            step.ConnID
}

func (f *clientFilter) matches(c *Client) bool {
	switch {
	case f.skipSelf && c.ID == f.self,
		f.kind != "" && f.kind != c.kind(),
		f.addr != "" && f.addr != c.Addr,
		f.localAddr != "" && f.localAddr != c.LocalAddr,
		f.user != "" && f.user != c.User,
		f.minAge > 0 && c.AgeSeconds < f.minAge,
		f.predicate != nil && !f.predicate(c):
		return false
	}
	return f.id == 0 || f.id == c.ID
}

func (h *clientHandler) kill(c *call) {
	if len(c.argv) == 3 {
		if h.clients.kill(&clientFilter{addr: string(c.argv[2])}) == 0 {
			c.fail("ERR No such client")
			return
		}
		c.ok()
		return
	}
	f := clientFilter{skipSelf: true, self: c.client.id}
	text := f.parse(c.argv[2:])
	if text == "" && f.user != "" && h.auth.findUser([]byte(f.user)) == nil {
		text = "ERR No such user '" + spec.Clip([]byte(f.user), maxEchoedBytes) + "'"
	}
	if text != "" {
		c.fail(text)
		return
	}
	c.reply(appendInt(c.buffer(), int64(h.clients.kill(&f))))
}

// parse parses the filters of CLIENT KILL, and returns the error text or "". As in Redis, they are checked
// in order: an error in the first pair is reported even if the second lacks its value.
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
		case command.EqualFold(name, "maxage"):
			var ok bool
			if f.minAge, ok = command.ParseInt(args[1]); !ok {
				return "ERR maxage is not an integer or out of range"
			} else if f.minAge < 1 {
				return "ERR maxage should be greater than 0"
			}
		case command.EqualFold(name, "type"):
			if f.kind = strings.ToLower(value); !isClientType(f.kind) {
				return "ERR Unknown client type '" + spec.Clip(args[1], maxEchoedBytes) + "'"
			}
		case command.EqualFold(name, "addr"):
			f.addr = value
		case command.EqualFold(name, "laddr"):
			f.localAddr = value
		case command.EqualFold(name, "user"):
			f.user = value
		case command.EqualFold(name, "skipme") && command.EqualFold(args[1], "yes"):
			f.skipSelf = true
		case command.EqualFold(name, "skipme") && command.EqualFold(args[1], "no"):
			f.skipSelf = false
		default:
			return command.ErrSyntax
		}
	}
	return ""
}
