package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
)

// commandSpec is a row of the command table. It drives the checks of arguments, the search for keys, and
// the answers of COMMAND.
type commandSpec struct {
	index         int    // in Counters.commands
	name          string // lower case; a subcommand's is "client|setname"
	differs       string // how it differs from Redis, for docs/commands.md
	command.About        // found by the name

	run    runFunc
	render renderFunc // nil: the reply is the core's response as it is

	asks      bool // it asks the core, but not about keys: not allowed in a transaction
	direct    bool // it is executed at once even between MULTI and EXEC
	exclusive bool // it begins when nothing is pending, and later commands wait for it
	values    int  // with at least so many arguments its answer carries values; 0: never
	noAuth    bool
	commits   bool // it changes users or settings: see commitBarrier
	write     bool // it changes keys, or tells other clients something
	reads     bool // it reads keys, and writes none

	script bool // it runs a script: EVAL and its kin
	secret bool // its arguments may have a password, so the slow log must not show them

	do   *command.Command // what it does to keys; nil: it is not about keys
	subs []*commandSpec
}

// commands is the table by name, in lower case. ordered has the same rows without subcommands, in
// the order of the source.
var (
	commands = map[string]*commandSpec{}
	ordered  []*commandSpec
)

// A plain initialiser is not possible: the table names functions that read the table.
func init() {
	for _, rows := range [][]commandSpec{connectionCommands(), clientCommands(), serverCommands(), toolCommands(), keyedCommands(), transactionCommands(), scriptCommands(), keyspaceCommands(), pubsubCommands(), storeCommands()} {
		for i := range rows {
			addCommand(&rows[i])
		}
	}
}

func addCommand(c *commandSpec) {
	c.About = command.Describe(c.name)
	c.noAuth, c.write = hasWord(c.Flags, "no_auth"), hasWord(c.Flags, "write") || c.name == "publish" || c.name == "spublish"
	c.reads = c.do != nil && hasWord(c.Flags, "readonly")
	c.index = len(commands)
	commands[c.name] = c
	if parent, _, ok := strings.Cut(c.name, "|"); ok {
		commands[parent].subs = append(commands[parent].subs, c)
		return
	}
	ordered = append(ordered, c)
}

func hasWord(words, word string) bool {
	for w := range strings.FieldsSeq(words) {
		if w == word {
			return true
		}
	}
	return false
}

// longestName is more than any command's name has. Longer names are not looked up.
const longestName = 32

// lookup finds a command by name, but no subcommand.
func lookup(name []byte) *commandSpec {
	var b [longestName]byte
	if len(name) > longestName {
		return nil
	}
	for i, c := range name {
		if c == '|' {
			return nil
		}
		b[i] = command.Lower(c)
	}
	return commands[string(b[:len(name)])]
}

// lookupWithSubcommand returns the command or subcommand that argv names, or nil.
func lookupWithSubcommand(argv [][]byte) *commandSpec {
	c := lookup(argv[0])
	if c != nil && len(c.subs) > 0 && len(argv) > 1 {
		return c.sub(argv[1])
	}
	return c
}

// sub finds a subcommand.
func (c *commandSpec) sub(name []byte) *commandSpec {
	for _, s := range c.subs {
		if word := s.name[len(c.name)+1:]; len(name) == len(word) && command.EqualFold(name, word) {
			return s
		}
	}
	return nil
}

// isKey reports whether argument i of n is a key.
func (c *commandSpec) isKey(i, n int) bool {
	return c.First > 0 && i >= c.First && i <= c.LastKey(n) && (i-c.First)%c.Step == 0
}

// valueCount returns the number of values in the reply to an invocation with n arguments.
func (c *commandSpec) valueCount(n int) int {
	if c.values == 0 || n < c.values {
		return 0
	}
	return (c.LastKey(n)-c.First)/c.Step + 1
}

// relaysReply reports whether the reply is the core's response as it is. Only then can a large value
// be sent without copying it.
func (c *commandSpec) relaysReply() bool { return c.render == nil || c.script }
