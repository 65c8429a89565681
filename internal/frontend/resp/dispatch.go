package resp

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Errors of the session. The first is worded as in Redis, the others are the store's own.
const (
	errNoAuth       = "NOAUTH Authentication required."
	errReplyTooLong = "ERR the answer is longer than the limit, which grows with --max-value"
	errPattern      = "ERR the pattern takes too long to match"
)

// dispatch executes s.argv. It returns false if the command must wait for pending ones; then it has
// done nothing.
func (s *Session) dispatch() bool {
	c := lookup(s.argv[0])
	if c == nil && isHTTP(s.argv[0]) {
		s.host.Suspect(s.id, SpeaksHTTP)
		s.quitting = true
		return true
	}
	if c != nil && len(c.subs) > 0 && len(s.argv) > 1 {
		if sub := c.sub(s.argv[1]); sub != nil {
			c = sub
		} else {
			s.multi.failed = true
			s.fail(unknownSubcommandText(s.argv))
			return true
		}
	}
	if text := s.reject(c); text != "" {
		if c != nil {
			s.counts.of(c).rejected++
		}
		if s.multi.failed = true; c != nil && c.name == "exec" && s.multi.open {
			s.watching, s.multi = false, transaction{}
			text = errExecBecause + text
		}
		s.fail(text)
		return true
	}
	if s.checks&HeedPauseWrites != 0 && s.pauses(c) {
		return false
	}
	if s.multi.open && !c.direct && c.name != "quit" && c.name != "reset" {
		s.queue(c, s.argv)
		return true
	}
	if s.mustWait(c) {
		return false
	}
	if s.checks != 0 && !s.precheck(c) {
		return true
	}
	s.state.Command, s.running = c.name, c
	if (c.commits || c.direct) && s.needsBarrier(c) {
		s.runBehindBarrier(c)
	} else {
		c.run(s, c, s.argv)
	}
	s.running = nil
	if c.exclusive {
		s.wait = waitDrained
	}
	return true
}

// isHTTP reports whether the first word of a line shows that the client speaks HTTP. A web page can
// make a browser send requests to this port. Redis recognises them by the same two words: each such
// request is a POST or has a Host header.
func isHTTP(word []byte) bool {
	return command.EqualFold(word, "post") || command.EqualFold(word, "host:")
}

// reject returns the error for a command that can't be executed whatever the store holds, or "".
func (s *Session) reject(c *commandSpec) string {
	switch {
	case c == nil:
		return unknownText(s.argv)
	case !c.Fits(len(s.argv)):
		return arityText(c)
	case !s.trusted && !c.noAuth:
		if s.welcome(); !s.trusted {
			return errNoAuth
		}
	}
	if s.user != nil {
		if why := s.denied(c, s.argv); why != acl.Allowed {
			return denialText(why, c)
		}
	}
	if s.checks&HeedFull != 0 && s.grows(c) {
		return fault.MaxMemory
	}
	for i, a := range s.argv {
		if len(a) <= s.limits.MaxKey && len(a) <= s.limits.MaxValue {
			continue
		}
		if c.isKey(i, len(s.argv)) {
			if len(a) > s.limits.MaxKey {
				return keyLimitText(len(a), s.limits.MaxKey)
			}
		} else if len(a) > s.limits.MaxValue {
			return valueLimitText(len(a), s.limits.MaxValue)
		}
	}
	return ""
}

// grows reports whether a command may take memory: that of keys, or of a transaction.
func (s *Session) grows(c *commandSpec) bool {
	switch {
	case c.do != nil && c.do.Grows():
		return true
	case !s.multi.open, c.name == "discard", c.name == "quit", c.name == "reset":
		return false
	case c.name == "exec":
		return slices.ContainsFunc(s.multi.items, func(it item) bool { return it.cmd.do != nil && it.cmd.do.Grows() })
	}
	return true
}

// mustWait reports whether the command can't begin while others are pending. It notes in s.wait
// what the command waits for.
func (s *Session) mustWait(c *commandSpec) bool {
	if c.exclusive && s.replies.len() > 0 {
		s.wait = waitDrained
		return true
	}
	if c.values > 0 && len(s.argv) >= c.values {
		if keys := (c.LastKey(len(s.argv))-c.First)/c.Step + 1; !s.roomFor(keys) {
			s.wait, s.wanted = waitValues, keys
			return true
		}
	}
	return false
}

func arityText(c *commandSpec) string { return command.ArityText(c.name) }

const textBytes = 128 // how many bytes of what a client sent an error text repeats

func unknownText(argv [][]byte) string {
	var t strings.Builder
	t.WriteString("ERR unknown command '" + command.Clip(argv[0], textBytes) + "'" + command.StringsOnly + ", with args beginning with: ")
	for used, i := 0, 1; i < len(argv) && used < textBytes; i++ {
		word := "'" + command.Clip(argv[i], textBytes-used) + "' "
		used += len(word)
		t.WriteString(word)
	}
	return t.String()
}

func unknownSubcommandText(argv [][]byte) string {
	return "ERR unknown subcommand '" + command.Clip(argv[1], textBytes) + "'. Try " + strings.ToUpper(string(argv[0])) + " HELP."
}
