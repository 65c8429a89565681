package resp

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/kv"
)

// Heed says why a command can't just run. It is 0 for nearly all sessions, so that this costs them
// nothing.
type Heed uint8

// The reasons.
const (
	HeedMonitors    Heed = 1 << iota // somebody wants to see all commands
	HeedFull                         // nothing may be written that takes memory: see step.Limit
	HeedPauseWrites                  // commands that write wait for the end of a pause
	HeedPauseAll                     // so do all others
	HeedUsers                        // what the client may do may have changed
	heedCache                        // the client has a cache, which must be told of changes
	heedConfined                     // the client has subscribed with RESP2: few commands are allowed
)

// ofHost has the reasons that Host.Begin may give.
const ofHost = HeedMonitors | HeedFull | HeedPauseWrites | HeedPauseAll | HeedUsers

// Told is what a client is told besides its answers, as CLIENT LIST shows it.
type Told struct {
	Channels, Patterns, Shards int // that it has subscribed to
	Monitors                   bool
	Caches                     bool // it has a cache
	Broadcast                  bool // that is told of all keys
	Broken                     bool // the client that is told in its place is gone
	Redirect                   int64
}

// subscribed reports whether the client may be sent messages of channels.
func (t *Told) subscribed() bool { return t.Channels+t.Patterns+t.Shards > 0 }

// attend does what a command needs before it runs. It returns false if the command was refused.
func (s *Session) attend(c *row) bool {
	if s.heed&heedConfined != 0 && !strings.Contains(confined, " "+c.name+" ") {
		s.counts.of(c).rejected++
		text := "Can't execute '" + c.name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
		if c.name == "exec" {
			s.fail(errExecBecause + text)
		} else {
			s.fail("ERR " + text)
		}
		return false
	}
	if s.heed&HeedMonitors != 0 {
		s.show(c)
	}
	if s.heed&heedCache != 0 {
		s.remember(c)
	}
	return true
}

// confined are the commands that a client may use that has subscribed with RESP2.
const confined = " subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe ping quit reset "

// listen takes what the host says about the commands that follow.
func (s *Session) listen() {
	var others Heed
	s.began, others = s.host.Begin()
	s.heed = s.heed&^ofHost | others
	if others&HeedUsers != 0 {
		s.recognise()
	}
}

// reheed sets s.heed after something about the client has changed.
func (s *Session) reheed() {
	t := &s.state.Told
	s.heed &= ofHost
	if t.subscribed() && !s.state.Resp3 {
		s.heed |= heedConfined
	}
	if t.Caches {
		s.heed |= heedCache
	}
}

func (s *Session) doMonitor(*row, [][]byte) {
	if !s.state.Told.Monitors {
		s.state.Told.Monitors = true
		s.host.Board(func(b *pubsub.Board) { b.Monitor(s.id, true) })
	}
	s.ok()
}

// show shows the command to those who monitor. As in Redis, they see no commands of administrators
// and no passwords.
func (s *Session) show(c *row) {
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
	s.host.Board(func(b *pubsub.Board) { b.Show(line) })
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
