package resp

import (
	"cmp"
	"strconv"
)

// clientDirectory lists and closes client connections on behalf of one session. It handles the
// session's own connection itself, because the host's view of it is stale while a command runs.
type clientDirectory struct {
	host    ClientHost
	client  *clientState
	replies *replyQueue
}

// describeSelf fills c with the current state of the session's own connection.
func (d *clientDirectory) describeSelf(c *Client) {
	st := &d.client.State
	c.Name, c.User, c.LibName, c.LibVersion, c.Command = st.Name, st.User, st.LibName, st.LibVersion, st.Command
	c.DB, c.Resp3, c.NoEvict, c.NoTouch, c.Subscriptions = st.DB, st.Resp3, st.NoEvict, st.NoTouch, st.Subscriptions
	c.Blocking = st.Blocking
	c.InputBytes, c.OutputBytes, c.IdleSeconds = d.client.batchBytes, d.replies.unsentBytes(), 0
}

// list returns all connections, ordered by ID.
func (d *clientDirectory) list() []Client {
	list := d.host.Clients()
	for i := range list {
		if list[i].ID == d.client.id {
			d.describeSelf(&list[i])
		}
	}
	return list
}

// kill closes the matching connections and returns their number. The session's own connection closes after
// its replies are sent.
func (d *clientDirectory) kill(f *clientFilter) int {
	n := 0
	for _, c := range d.list() {
		switch {
		case !f.matches(&c):
		case c.ID == d.client.id:
			d.client.quitting = true
			n++
		case d.host.Kill(c.ID):
			n++
		}
	}
	return n
}

// flags returns the flag letters of CLIENT LIST.
func (c *Client) flags() string {
	var b []byte
	for _, f := range []struct {
		set    bool
		letter byte
	}{
		{c.Subscriptions.Monitoring, 'O'}, {c.Subscriptions.subscribed(), 'P'}, {c.Paused || c.Blocked, 'b'}, {c.Subscriptions.Tracking, 't'}, {c.Subscriptions.RedirectBroken, 'R'}, {c.Subscriptions.Broadcast, 'B'},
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

// appendLine appends the client's line of CLIENT LIST.
func (c *Client) appendLine(b []byte) []byte {
	proto := "2"
	if c.Resp3 {
		proto = "3"
	}
	command := cmp.Or(c.Command, "NULL")
	redirect := int64(-1)
	if c.Subscriptions.Tracking {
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

// kind returns the client's type, as named by the TYPE filter.
func (c *Client) kind() string {
	if c.Subscriptions.subscribed() {
		return "pubsub"
	}
	return "normal"
}

func isClientType(t string) bool {
	switch t {
	case "normal", "master", "primary", "replica", "slave", "pubsub":
		return true
	}
	return false
}
