package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
)

func (s *Session) doCommand(*commandSpec, [][]byte) {
	b := appendArray(s.replyBuffer(), len(ordered))
	for _, c := range ordered {
		b = c.appendInfo(b, s.state.Resp3)
	}
	s.answer(b)
}

func (s *Session) doCommandCount(*commandSpec, [][]byte) {
	s.answer(appendInt(s.replyBuffer(), int64(len(ordered))))
}

func (s *Session) doCommandInfo(c *commandSpec, argv [][]byte) {
	if len(argv) == 2 {
		s.doCommand(c, argv)
		return
	}
	b := appendArray(s.replyBuffer(), len(argv)-2)
	for _, name := range argv[2:] {
		if c := find(name); c != nil {
			b = c.appendInfo(b, s.state.Resp3)
		} else {
			b = appendNull(b, s.state.Resp3)
		}
	}
	s.answer(b)
}

// find looks up a command, or a subcommand by a name like "client|list".
func find(name []byte) *commandSpec {
	if len(name) > longestName {
		return nil
	}
	return commands[strings.ToLower(string(name))]
}

func (s *Session) doCommandDocs(_ *commandSpec, argv [][]byte) {
	var list []*commandSpec
	for _, name := range argv[2:] {
		if c := find(name); c != nil {
			list = append(list, c)
		}
	}
	if len(argv) == 2 {
		list = ordered
	}
	b := appendMap(s.replyBuffer(), len(list), s.state.Resp3)
	for _, c := range list {
		b = c.appendDocs(appendBulkString(b, c.name), s.state.Resp3)
	}
	s.answer(b)
}

func (s *Session) doCommandList(_ *commandSpec, argv [][]byte) {
	pick := func(*commandSpec) bool { return true }
	if len(argv) > 2 {
		if len(argv) != 5 || !command.EqualFold(argv[2], "filterby") {
			s.fail(command.ErrSyntax)
			return
		}
		value := strings.ToLower(string(argv[4]))
		switch {
		case command.EqualFold(argv[3], "module"):
			pick = func(*commandSpec) bool { return false }
		case command.EqualFold(argv[3], "aclcat"):
			pick = inCategory(value)
		case command.EqualFold(argv[3], "pattern"):
			pick = func(c *commandSpec) bool {
				match, _ := command.Match([]byte(value), []byte(c.name))
				return match
			}
		default:
			s.fail(command.ErrSyntax)
			return
		}
	}
	s.answer(appendStrings(s.replyBuffer(), names(pick)))
}

// names lists the commands and subcommands that pick wants.
func names(pick func(*commandSpec) bool) (list []string) {
	for _, c := range ordered {
		for _, c := range append([]*commandSpec{c}, c.subs...) {
			if pick(c) {
				list = append(list, c.name)
			}
		}
	}
	return list
}

func inCategory(name string) func(*commandSpec) bool {
	return func(c *commandSpec) bool { return hasWord(c.ACL, name) }
}

func (s *Session) doCommandGetKeys(_ *commandSpec, argv [][]byte) {
	args := argv[2:]
	c := lookup(args[0])
	if c != nil && len(c.subs) > 0 && len(args) > 1 {
		c = c.sub(args[1])
	}
	switch {
	case c == nil:
		s.fail("ERR Invalid command specified")
		return
	case c.First == 0 && !c.script:
		s.fail("ERR The command has no key arguments")
		return
	case !c.Fits(len(args)):
		s.fail("ERR Invalid number of arguments specified for command")
		return
	}
	first, last, step := c.First, c.LastKey(len(args)), c.Step
	if c.script {
		n, _ := command.ParseInt(args[2])
		if n < 0 || n > int64(len(args)-3) {
			n = 0 // as Redis does
		}
		first, last, step = 3, int(n)+2, 1
	}
	b := appendArray(s.replyBuffer(), (last-first)/step+1)
	for i := first; i <= last; i += step {
		b = appendBulk(b, args[i])
	}
	s.answer(b)
}

func (s *Session) doHelp(c *commandSpec, _ [][]byte) {
	parent, _, _ := strings.Cut(c.name, "|")
	name := strings.ToUpper(parent)
	lines := []string{name + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, sub := range commands[parent].subs {
		_, word, _ := strings.Cut(sub.name, "|")
		lines = append(lines, strings.ToUpper(word), "    "+sub.Summary)
	}
	b := appendArray(s.replyBuffer(), len(lines))
	for _, l := range lines {
		b = appendSimple(b, l)
	}
	s.answer(b)
}
