package resp

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"

	"github.com/distributedstorage/ds/internal/coord/step"
)

func (s *Session) doClientID(*commandSpec, [][]byte) {
	s.answer(appendInt(s.replyBuffer(), int64(s.id)))
}

func (s *Session) doClientGetName(*commandSpec, [][]byte) {
	if s.state.Name == "" {
		s.answer(appendNull(s.replyBuffer(), s.state.Resp3))
		return
	}
	s.answer(appendBulkString(s.replyBuffer(), s.state.Name))
}

func (s *Session) doClientSetName(_ *commandSpec, argv [][]byte) {
	if !printable(argv[2]) {
		s.fail(errName)
		return
	}
	s.state.Name = string(argv[2])
	s.ok()
}

func (s *Session) doClientSetInfo(_ *commandSpec, argv [][]byte) {
	name, field := "lib-name", &s.state.LibName
	switch {
	case command.EqualFold(argv[2], "lib-name"):
	case command.EqualFold(argv[2], "lib-ver"):
		name, field = "lib-ver", &s.state.LibVersion
	default:
		s.fail("ERR Unrecognized option '" + command.Clip(argv[2], textBytes) + "'")
		return
	}
	if !printable(argv[3]) {
		s.fail("ERR " + name + " cannot contain spaces, newlines or special characters.")
		return
	}
	*field = string(argv[3])
	s.ok()
}

func (s *Session) doClientNoEvict(_ *commandSpec, argv [][]byte) { s.onOff(argv[2], &s.state.NoEvict) }

func (s *Session) doClientNoTouch(_ *commandSpec, argv [][]byte) { s.onOff(argv[2], &s.state.NoTouch) }

func (s *Session) onOff(word []byte, v *bool) {
	on := command.EqualFold(word, "on")
	if !on && !command.EqualFold(word, "off") {
		s.fail(command.ErrSyntax)
		return
	}
	*v = on
	s.ok()
}

// self fills in what only this session knows about its own connection, as it is now.
func (s *Session) self(c *Client) {
	st := s.State()
	c.Name, c.User, c.LibName, c.LibVersion, c.Command = st.Name, st.User, st.LibName, st.LibVersion, st.Command
	c.DB, c.Resp3, c.NoEvict, c.NoTouch, c.Subscriptions = st.DB, st.Resp3, st.NoEvict, st.NoTouch, st.Subscriptions
	c.InputBytes, c.OutputBytes, c.IdleSeconds = s.parsing, st.OutputBytes, 0
}

func (s *Session) clients() []Client {
	list := s.host.Clients()
	for i := range list {
		if list[i].ID == s.id {
			s.self(&list[i])
		}
	}
	return list
}

func (s *Session) doClientInfo(*commandSpec, [][]byte) {
	for _, c := range s.clients() {
		if c.ID == s.id {
			s.answer(appendText(s.replyBuffer(), c.appendLine(nil), s.state.Resp3))
			return
		}
	}
	s.answer(appendText(s.replyBuffer(), nil, s.state.Resp3))
}

func (s *Session) doClientList(_ *commandSpec, argv [][]byte) {
	list := s.clients()
	switch {
	case len(argv) == 4 && command.EqualFold(argv[2], "type"):
		kind := strings.ToLower(string(argv[3]))
		if !knownType(kind) {
			s.fail("ERR Unknown client type '" + command.Clip(argv[3], textBytes) + "'")
			return
		}
		list = slices.DeleteFunc(list, func(c Client) bool { return c.kind() != kind })
	case len(argv) > 3 && command.EqualFold(argv[2], "id"):
		var ok bool
		if list, ok = pickClients(list, argv[3:]); !ok {
			s.fail("ERR Invalid client ID")
			return
		}
	case len(argv) > 2:
		s.fail(command.ErrSyntax)
		return
	}
	var text []byte
	for i := range list {
		text = list[i].appendLine(text)
	}
	s.answer(appendText(s.replyBuffer(), text, s.state.Resp3))
}

// pickClients returns the connections with these ids, in the order of the ids. ok is false if an id
// is not a number.
func pickClients(list []Client, ids [][]byte) (picked []Client, ok bool) {
	for _, a := range ids {
		id, ok := command.ParseInt(a)
		if !ok {
			return nil, false
		}
		at, found := slices.BinarySearchFunc(list, step.ConnID(id), func(c Client, id step.ConnID) int { return cmp.Compare(c.ID, id) })
		if found {
			picked = append(picked, list[at])
		}
	}
	return picked, true
}

// flags are the letters that CLIENT LIST shows.
func (c *Client) flags() string {
	var b []byte
	for _, f := range []struct {
		set    bool
		letter byte
	}{
		{c.Subscriptions.Monitors, 'O'}, {c.Subscriptions.subscribed(), 'P'}, {c.Paused, 'b'}, {c.Subscriptions.Caches, 't'}, {c.Subscriptions.Broken, 'R'}, {c.Subscriptions.Broadcast, 'B'},
		{c.NoEvict, 'e'}, {c.NoTouch, 'T'},
	} {
		if f.set {
			b = append(b, f.letter)
		}
	}
	if b == nil {
		return "N"
	}
	return string(b)
}

// appendLine writes the client as a line of CLIENT LIST.
func (c *Client) appendLine(b []byte) []byte {
	proto := "2"
	if c.Resp3 {
		proto = "3"
	}
	command := c.Command
	if command == "" {
		command = "NULL"
	}
	redirect := int64(-1)
	if c.Subscriptions.Caches {
		redirect = c.Subscriptions.Redirect
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	fields := []Setting{
		{"id", number(int64(c.ID))}, {"addr", c.Addr}, {"laddr", c.LocalAddr}, {"fd", "0"}, {"name", c.Name},
		{"age", number(c.AgeSeconds)}, {"idle", number(c.IdleSeconds)}, {"flags", c.flags()}, {"db", number(int64(c.DB))},
		{"sub", number(int64(c.Subscriptions.Channels))}, {"psub", number(int64(c.Subscriptions.Patterns))}, {"ssub", number(int64(c.Subscriptions.Shards))}, {"multi", "-1"}, {"qbuf", number(int64(c.InputBytes))},
		{"qbuf-free", "0"}, {"argv-mem", "0"}, {"multi-mem", "0"}, {"rbs", "0"}, {"rbp", "0"}, {"obl", "0"},
		{"oll", "0"}, {"omem", number(int64(c.OutputBytes))}, {"tot-mem", number(int64(c.InputBytes + c.OutputBytes))},
		{"events", "r"}, {"cmd", command}, {"user", c.User}, {"redir", number(redirect)}, {"resp", proto},
		{"lib-name", c.LibName}, {"lib-ver", c.LibVersion},
	}
	for i, f := range fields {
		if i > 0 {
			b = append(b, ' ')
		}
		b = append(append(append(b, f.Name...), '='), f.Value...)
	}
	return append(b, '\n')
}
