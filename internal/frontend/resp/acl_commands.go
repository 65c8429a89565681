package resp

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

func (s *Session) doACLWhoAmI(*commandSpec, [][]byte) {
	s.answer(appendBulkString(s.replyBuffer(), s.state.User))
}

func (s *Session) users() (list []*acl.User) {
	s.host.Users(func(us *acl.Users) { list = us.All() })
	return list
}

func (s *Session) doACLUsers(*commandSpec, [][]byte) {
	var names []string
	for _, u := range s.users() {
		names = append(names, u.Name)
	}
	s.answer(appendStrings(s.replyBuffer(), names))
}

func (s *Session) doACLList(*commandSpec, [][]byte) {
	var lines []string
	for _, u := range s.users() {
		lines = append(lines, u.String())
	}
	s.answer(appendStrings(s.replyBuffer(), lines))
}

func (s *Session) doACLGetUser(_ *commandSpec, argv [][]byte) {
	r3 := s.state.Resp3
	u := s.find(argv[2])
	if u == nil {
		s.answer(appendNull(s.replyBuffer(), r3))
		return
	}
	flags := u.Flags()
	b := appendSet(appendBulkString(appendMap(s.replyBuffer(), 6, r3), "flags"), len(flags), r3)
	for _, f := range flags {
		b = appendBulkString(b, f)
	}
	b = appendStrings(appendBulkString(b, "passwords"), u.Passwords)
	b = appendSelector(b, u.Selectors[0])
	b = appendArray(appendBulkString(b, "selectors"), len(u.Selectors)-1)
	for _, sel := range u.Selectors[1:] {
		b = appendSelector(appendMap(b, 3, r3), sel)
	}
	s.answer(b)
}

func appendSelector(b []byte, sel *acl.Selector) []byte {
	commands, keys, channels := sel.Rules()
	for _, f := range []Setting{{"commands", commands}, {"keys", keys}, {"channels", channels}} {
		b = appendBulkString(appendBulkString(b, f.Name), f.Value)
	}
	return b
}

func (s *Session) find(name []byte) (u *acl.User) {
	s.host.Users(func(us *acl.Users) { u = us.Find(string(name)) })
	return u
}

func (s *Session) doACLSetUser(_ *commandSpec, argv [][]byte) {
	text := ""
	s.host.Users(func(us *acl.Users) { text = us.Set(string(argv[2]), texts(argv[3:])) })
	if text != "" {
		s.fail(text)
		return
	}
	s.ok()
	s.cutOff()
}

func (s *Session) doACLDelUser(_ *commandSpec, argv [][]byte) {
	n := int64(0)
	if slices.ContainsFunc(argv[2:], func(name []byte) bool { return string(name) == acl.Default }) {
		s.fail("ERR The 'default' user cannot be removed")
		return
	}
	s.host.Users(func(us *acl.Users) {
		for _, name := range argv[2:] {
			n += b2i(us.Delete(string(name)))
		}
	})
	s.answer(appendInt(s.replyBuffer(), n))
	s.cutOff()
}

// cutOff closes the connections of users who are gone, and of those who have subscribed to what they may not
// hear any more. The others get their new rights with the next commands that they send, this one at once.
func (s *Session) cutOff() {
	s.kill(&clientFilter{only: func(c *Client) bool {
		u := s.find([]byte(c.User))
		return u == nil || u.Limited() != nil && !s.mayHear(u, c)
	}})
	s.reloadACL()
}

// mayHear reports whether a user may have all subscriptions of a client.
func (s *Session) mayHear(u *acl.User, c *Client) (may bool) {
	may = true
	s.host.WithBroker(func(b *pubsub.Broker) {
		for _, k := range []pubsub.Kind{pubsub.Channel, pubsub.Pattern, pubsub.Shard} {
			for _, name := range b.Rooms(c.ID, k) {
				may = may && u.Hears(name, k == pubsub.Pattern)
			}
		}
	})
	return may
}

const errNoUsersFile = "ERR This Redis instance is not configured to use an ACL file. Start the router with --users-file."

func (s *Session) doACLLoad(*commandSpec, [][]byte) { s.file(s.host.LoadUsers()) }

func (s *Session) doACLSave(*commandSpec, [][]byte) { s.file(s.host.SaveUsers()) }

// file answers what came of the users' file.
func (s *Session) file(there bool, err error) {
	switch {
	case !there:
		s.fail(errNoUsersFile)
	case err != nil:
		s.fail("ERR " + err.Error())
	default:
		s.ok()
		s.cutOff()
	}
}

func (s *Session) doACLCat(_ *commandSpec, argv [][]byte) {
	if len(argv) == 2 {
		s.answer(appendStrings(s.replyBuffer(), acl.Categories))
		return
	}
	category := strings.ToLower(string(argv[2]))
	switch {
	case len(argv) > 3:
		s.fail(wrongUse(argv))
	case !slices.Contains(acl.Categories, category):
		s.fail("ERR Unknown category '" + command.Clip(argv[2], textBytes) + "'")
	default:
		s.answer(appendStrings(s.replyBuffer(), names(inCategory(category))))
	}
}

// wrongUse is the error for a subcommand with too many arguments.
func wrongUse(argv [][]byte) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + command.Clip(argv[1], textBytes) + "'. Try ACL HELP."
}

func (s *Session) doACLGenPass(_ *commandSpec, argv [][]byte) {
	const most = 4096
	bits, ok := int64(256), true
	if len(argv) > 2 {
		bits, ok = command.ParseInt(argv[2])
	}
	switch {
	case len(argv) > 3:
		s.fail(wrongUse(argv))
	case !ok:
		s.fail(command.ErrNotInteger)
	case bits <= 0 || bits > most:
		s.fail(fmt.Sprintf("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to %d", most))
	default:
		random := make([]byte, (bits+7)/8)
		s.host.Random(random)
		s.answer(appendBulkString(s.replyBuffer(), hex.EncodeToString(random)[:(bits+3)/4]))
	}
}

func (s *Session) doACLLog(_ *commandSpec, argv [][]byte) {
	n, ok := int64(10), true
	switch {
	case len(argv) > 3:
		s.fail(wrongUse(argv))
		return
	case len(argv) == 3 && command.EqualFold(argv[2], "reset"):
		s.host.Users(func(us *acl.Users) { us.Log.Reset() })
		s.ok()
		return
	case len(argv) == 3:
		if n, ok = command.ParseInt(argv[2]); !ok {
			s.fail(command.ErrNotInteger)
			return
		}
	}
	var list []acl.Denial
	s.host.Users(func(us *acl.Users) { list = us.Log.Latest(n) })
	b, r3 := appendArray(s.replyBuffer(), len(list)), s.state.Resp3
	for i := range list {
		d := &list[i]
		b = appendInt(appendBulkString(appendMap(b, 10, r3), "count"), d.Count)
		for _, f := range []Setting{{"reason", d.Reason.String()}, {"context", d.Context}, {"object", d.Object}, {"username", d.User}} {
			b = appendBulkString(appendBulkString(b, f.Name), f.Value)
		}
		b = appendTyped(appendBulkString(b, "age-seconds"), command.Double, fmt.Sprint(float64(s.host.Now()-d.At)/1000), r3)
		b = appendBulkString(appendBulkString(b, "client-info"), d.Client)
		b = appendInt(appendBulkString(b, "entry-id"), d.ID)
		b = appendInt(appendBulkString(b, "timestamp-created"), d.From)
		b = appendInt(appendBulkString(b, "timestamp-last-updated"), d.At)
	}
	s.answer(b)
}

func (s *Session) doACLDryRun(_ *commandSpec, argv [][]byte) {
	u, args := s.find(argv[2]), argv[3:]
	c := lookup(args[0])
	if c != nil && len(c.subs) > 0 && len(args) > 1 {
		c = c.sub(args[1])
	}
	switch {
	case u == nil:
		s.fail("ERR User '" + command.Clip(argv[2], textBytes) + "' not found")
		return
	case c == nil:
		s.fail("ERR Command '" + command.Clip(args[0], textBytes) + "' not found")
		return
	case !c.Fits(len(args)):
		s.fail(arityText(c))
		return
	}
	switch why, object := u.Check(c.name, &c.About, args); why {
	case acl.Allowed:
		s.ok()
	case acl.DeniedCommand:
		s.answer(appendBulkString(s.replyBuffer(), "This user has no permissions to run the '"+object+"' command"))
	default:
		s.answer(appendBulkString(s.replyBuffer(), "This user has no permissions to access the '"+object+"' "+why.String()))
	}
}
