package resp

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/kv"
)

// Checks says why a command can't just run. It is 0 for nearly all sessions, so that this costs them
// nothing.
type Checks uint8

// The reasons.
const (
	HeedMonitors    Checks = 1 << iota // somebody wants to see all commands
	HeedFull                           // nothing may be written that takes memory: see step.Limit
	HeedPauseWrites                    // commands that write wait for the end of a pause
	HeedPauseAll                       // so do all others
	HeedUsers                          // what the client may do may have changed
	heedCache                          // the client has a cache, which must be told of changes
	heedConfined                       // the client has subscribed with RESP2: few commands are allowed
)

// ofHost has the reasons that Host.Begin may give.
const ofHost = HeedMonitors | HeedFull | HeedPauseWrites | HeedPauseAll | HeedUsers

// Subscriptions is what a client is told besides its answers, as CLIENT LIST shows it.
type Subscriptions struct {
	Channels, Patterns, Shards int // that it has subscribed to
	Monitors                   bool
	Caches                     bool // it has a cache
	Broadcast                  bool // that is told of all keys
	Broken                     bool // the client that is told in its place is gone
	Redirect                   int64
}

// subscribed reports whether the client may be sent messages of channels.
func (t *Subscriptions) subscribed() bool { return t.Channels+t.Patterns+t.Shards > 0 }

// precheck does what a command needs before it runs. It returns false if the command was refused.
func (s *Session) precheck(c *commandSpec) bool {
	if s.checks&heedConfined != 0 && !strings.Contains(confined, " "+c.name+" ") {
		s.counts.of(c).rejected++
		text := "Can't execute '" + c.name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
		if c.name == "exec" {
			s.fail(errExecBecause + text)
		} else {
			s.fail("ERR " + text)
		}
		return false
	}
	if s.checks&HeedMonitors != 0 {
		s.feedMonitors(c)
	}
	if s.checks&heedCache != 0 {
		s.remember(c)
	}
	return true
}

// confined are the commands that a client may use that has subscribed with RESP2.
const confined = " subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe ping quit reset "

// listen takes what the host says about the commands that follow.
func (s *Session) listen() {
	var others Checks
	s.began, others = s.host.Begin()
	s.checks = s.checks&^ofHost | others
	if others&HeedUsers != 0 {
		s.reloadACL()
	}
}

// updateChecks sets s.heed after something about the client has changed.
func (s *Session) updateChecks() {
	t := &s.state.Subscriptions
	s.checks &= ofHost
	if t.subscribed() && !s.state.Resp3 {
		s.checks |= heedConfined
	}
	if t.Caches {
		s.checks |= heedCache
	}
}

func (s *Session) doMonitor(*commandSpec, [][]byte) {
	if !s.state.Subscriptions.Monitors {
		s.state.Subscriptions.Monitors = true
		s.host.WithBroker(func(b *pubsub.Broker) { b.Monitor(s.id, true) })
	}
	s.ok()
}

// feedMonitors shows the command to those who monitor. As in Redis, they see no commands of administrators
// and no passwords.
func (s *Session) feedMonitors(c *commandSpec) {
	if hasWord(c.Flags, "admin") {
		return
	}
	line := s.showing(s.state.DB, s.host.Addr(s.id))
	hide := 0
	if c.name == "auth" {
		hide = len(s.argv)
	}
	for i, a := range s.argv {
		line = append(line, ' ')
		switch {
		case i > 0 && hide > 0:
			line = append(line, `"(redacted)"`...)
			hide--
		default:
			line = appendQuoted(line, a)
		}
		if c.name == "hello" && command.EqualFold(a, "auth") {
			hide = 2
		}
	}
	s.host.WithBroker(func(b *pubsub.Broker) { b.Show(line) })
}

// showing begins a line for those who monitor. by is whose command it is.
func (s *Session) showing(db kv.DB, by string) []byte {
	now := s.host.Now()
	return fmt.Appendf(nil, "%d.%03d000 [%d %s]", now/1000, now%1000, db, by)
}

// appendQuoted writes an argument as Redis shows it to people.
func appendQuoted(b, arg []byte) []byte {
	b = append(b, '"')
	for _, c := range arg {
		if at := strings.IndexByte("\n\r\t\a\b", c); at >= 0 {
			b = append(b, '\\', "nrtab"[at])
			continue
		}
		switch {
		case c == '\\' || c == '"':
			b = append(b, '\\', c)
		case c < ' ' || c > '~':
			b = fmt.Appendf(b, "\\x%02x", c)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}
