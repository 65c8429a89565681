package acl

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
)

// Reason is why something was denied. Of several selectors the greatest counts.
type Reason uint8

// The reasons.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedAuth
	DeniedChannel
)

func (r Reason) String() string { return [...]string{"", "command", "key", "auth", "channel"}[r] }

// Check compares a command with what the user may do. name is in lower case, that of a subcommand as
// "config|get"; argv fits what c says of it. object is what was denied: the command, a key or a channel.
func (u *User) Check(name string, c *command.About, argv [][]byte) (why Reason, object string) {
	last := 0
	for _, s := range u.Selectors {
		r, at := s.check(name, c, argv)
		if r == Allowed {
			return Allowed, ""
		}
		if r > why || r == why && at > last {
			why, last = r, at
		}
	}
	if why == DeniedCommand {
		return why, name
	}
	return why, string(argv[last])
}

// check also gives the argument that was denied.
func (s *Selector) check(name string, c *command.About, argv [][]byte) (why Reason, at int) {
	if !s.commands[name] && !strings.Contains(c.Flags, "no_auth") && !s.firstFits(name, argv) {
		return DeniedCommand, 0
	}
	if at := s.deniedKey(name, c, argv); at > 0 {
		return DeniedKey, at
	}
	if at := s.deniedChannel(name, argv); at > 0 {
		return DeniedChannel, at
	}
	return Allowed, 0
}

func (s *Selector) firstFits(name string, argv [][]byte) bool {
	return len(argv) > 1 && slices.ContainsFunc(s.first[name], func(arg string) bool { return command.EqualFold(argv[1], arg) })
}

// deniedKey is the first argument with a key that is denied; 0: there is none.
func (s *Selector) deniedKey(name string, c *command.About, argv [][]byte) int {
	first, last, step := c.First, c.LastKey(len(argv)), c.Step
	switch {
	case s.allKeys():
		return 0
	case strings.HasPrefix(name, "eval"):
		n, ok := command.ParseInt(argv[2])
		if !ok || n < 1 || n > int64(len(argv)-3) {
			return 0 // it will be an error
		}
		first, last, step = 3, int(n)+2, 1
	case first == 0, c.Spec == "not_key": // it is a channel
		return 0
	}
	spec := c.Spec
	for at := first; at <= last; at += step {
		flags, others, more := strings.Cut(spec, "|") // one for each key; the last one is for all that follow
		if more {
			spec = others
		}
		if !s.touches(argv[at], access(name, flags, argv)) {
			return at
		}
	}
	return 0
}

// access is what a command does with a key that has these flags.
func access(name, flags string, argv [][]byte) (a Access) {
	if strings.Contains(flags, "access") {
		a = Read
	}
	for _, word := range [...]string{"insert", "update", "delete"} {
		if strings.Contains(flags, word) {
			a |= Write
		}
	}
	switch name { // what it does depends on its options
	case "set":
		if !has(argv[3:], "get", "ifeq", "ifne", "ifdeq", "ifdne") {
			return Write
		}
	case "delex":
		if len(argv) > 2 {
			return Read | Write
		}
	case "bitfield":
		if !has(argv[2:], "set", "incrby") {
			return Read
		}
	}
	return a
}

func has(args [][]byte, words ...string) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool {
		return slices.ContainsFunc(words, func(word string) bool { return command.EqualFold(arg, word) })
	})
}

func (s *Selector) touches(key []byte, a Access) bool {
	return slices.ContainsFunc(s.keys, func(k keys) bool {
		hit, _ := command.Match([]byte(k.pattern), key)
		return hit && k.access&a == a
	})
}

// deniedChannel is like deniedKey.
func (s *Selector) deniedChannel(name string, argv [][]byte) int {
	var names [][]byte
	switch name {
	case "publish", "spublish":
		names = argv[1:2]
	case "subscribe", "ssubscribe", "psubscribe":
		names = argv[1:]
	}
	return 1 + slices.IndexFunc(names, func(channel []byte) bool { return !s.hears(string(channel), name == "psubscribe") })
}

// hears reports whether a channel is allowed. A pattern of channels is if it is one of the rules.
func (s *Selector) hears(channel string, pattern bool) bool {
	return s.allChannels() || slices.ContainsFunc(s.channels, func(rule string) bool {
		hit := rule == channel
		if !hit && !pattern {
			hit, _ = command.Match([]byte(rule), []byte(channel))
		}
		return hit
	})
}

// Hears reports whether the user may be subscribed to a channel, or to a pattern of channels.
func (u *User) Hears(channel string, pattern bool) bool {
	return slices.ContainsFunc(u.Selectors, func(s *Selector) bool { return s.hears(channel, pattern) })
}
