package resp

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
)

// This file implements COMMAND, its subcommands, and the HELP subcommand of every command. They only read
// the command table, so they need no handler.

// commandAll implements COMMAND without arguments.
func commandAll(c *call) {
	list := c.client.visibleCommands()
	b := appendArray(c.buffer(), len(list))
	for _, cmd := range list {
		b = cmd.appendInfo(b, c.client.Resp3)
	}
	c.reply(b)
}

func commandCount(c *call) {
	c.reply(appendInt(c.buffer(), int64(len(c.client.visibleCommands()))))
}

func commandInfo(c *call) {
	if len(c.argv) == 2 {
		commandAll(c)
		return
	}
	b := appendArray(c.buffer(), len(c.argv)-2)
	for _, name := range c.argv[2:] {
		if cmd := c.client.visible(lookupFullName(name)); cmd != nil {
			b = cmd.appendInfo(b, c.client.Resp3)
		} else {
			b = appendNull(b, c.client.Resp3)
		}
		if c.failIfLong(b) {
			return
		}
	}
	c.reply(b)
}

// lookupFullName returns the command or subcommand with a name such as "client|list", or nil.
func lookupFullName(name []byte) *commandSpec {
	if len(name) > spec.MaxName {
		return nil
	}
	return named(strings.ToLower(string(name)))
}

func commandDocs(c *call) {
	var list []*commandSpec
	for _, name := range c.argv[2:] {
		if cmd := c.client.visible(lookupFullName(name)); cmd != nil {
			list = append(list, cmd)
		}
	}
	if len(c.argv) == 2 {
		list = c.client.visibleCommands()
	}
	b := appendMap(c.buffer(), len(list), c.client.Resp3)
	for _, cmd := range list {
		b = cmd.appendDocs(appendBulkString(b, cmd.name), c.client.moduleAccess(), c.client.Resp3)
		if c.failIfLong(b) {
			return
		}
	}
	c.reply(b)
}

func commandList(c *call) {
	pick := func(*commandSpec) bool { return true }
	if len(c.argv) > 2 {
		if len(c.argv) != 5 || !command.EqualFold(c.argv[2], "filterby") {
			c.fail(command.ErrSyntax)
			return
		}
		value := strings.ToLower(string(c.argv[4]))
		switch {
		case command.EqualFold(c.argv[3], "module"):
			pick = inModule(string(c.argv[4]))
		case command.EqualFold(c.argv[3], "aclcat"):
			pick = inCategory(value)
		case command.EqualFold(c.argv[3], "pattern"):
			pick = func(cmd *commandSpec) bool {
				match, _ := spec.Match([]byte(value), []byte(cmd.name))
				return match
			}
		default:
			c.fail(command.ErrSyntax)
			return
		}
	}
	c.reply(appendStrings(c.buffer(), commandNames(c.client.visibleCommands(), pick)))
}

// commandNames returns the names of those commands, and of their subcommands, for which pick is true.
func commandNames(commands []*commandSpec, pick func(*commandSpec) bool) (list []string) {
	for _, c := range commands {
		for _, c := range append([]*commandSpec{c}, c.subcommands...) {
			if pick(c) {
				list = append(list, c.name)
			}
		}
	}
	return list
}

func inCategory(name string) func(*commandSpec) bool {
	return func(c *commandSpec) bool { return slices.Contains(c.Categories, name) }
}

func subcommandHelp(c *call) {
	parent, _, _ := strings.Cut(c.cmd.name, "|")
	name := strings.ToUpper(parent)
	lines := []string{name + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, sub := range named(parent).subcommands {
		if c.client.visible(sub) == nil {
			continue
		}
		_, word, _ := strings.Cut(sub.name, "|")
		lines = append(lines, strings.ToUpper(word), "    "+sub.Summary)
	}
	b := appendArray(c.buffer(), len(lines))
	for _, l := range lines {
		b = appendSimple(b, l)
	}
	c.reply(b)
}

// commandGetKeys implements COMMAND GETKEYS and COMMAND GETKEYSANDFLAGS.
func commandGetKeys(c *call) {
	args := c.argv[2:]
	cmd := c.client.visible(lookup(args...))
	switch {
	case cmd == nil:
		c.fail("ERR Invalid command specified")
		return
	case !cmd.HasKeys():
		c.fail("ERR The command has no key arguments")
		return
	case !cmd.AcceptsArgCount(len(args)):
		c.fail("ERR Invalid number of arguments specified for command")
		return
	}
	if from, to := cmd.CountedKeys(args); (cmd.NumKeys > 0 || cmd.ReadsStreams()) && from == to && !cmd.script {
		c.fail("ERR Invalid arguments specified for command")
		return
	}
	b := appendArray(c.buffer(), len(slices.Collect(cmd.KeyIndexes(args))))
	for i, flags := range cmd.KeyFlags(args) {
		if c.cmd.name == "command|getkeys" {
			b = appendBulk(b, args[i])
		} else {
			b = appendWords(appendBulk(appendArray(b, 2), args[i]), flags, "", c.client.Resp3)
		}
	}
	c.reply(b)
}
