package script

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script/lua"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// This file runs the commands that a script calls.

var byName = func() map[string]*command.Command {
	m := map[string]*command.Command{}
	for _, c := range command.Table {
		m[c.Name] = c
	}
	return m
}()

// runCommand runs a command and updates the statistics. size is the number of value bytes that it
// processed.
func (r *execution) runCommand(argv [][]byte) (reply command.Reply, size int) {
	name, own, c := lookupCommand(argv)
	rejection := r.rejection(name, own, c, argv)
	switch {
	case rejection != "":
		reply = command.Reply{Kind: command.Error, Text: rejection}
	case own != nil:
		reply = own.run(r, argv)
	default:
		r.wrote = r.wrote || c.Writes()
		reply, size = r.store.Do(c, argv, r.db)
	}
	r.call.Counts.add(name, rejection != "", &reply)
	return reply, size
}

// lookupCommand resolves argv to either a keyless command (own) or a key command (c). Both are nil if
// scripts cannot call the command, and name is "" if it does not exist.
func lookupCommand(argv [][]byte) (name string, own *keylessCommand, c *command.Command) {
	known := func(name string) bool { return command.Describe(name).Arity != 0 }
	name = strings.ToLower(string(argv[0]))
	if own, c = keylessCommands[name], byName[name]; own != nil || c != nil {
		return name, own, c
	}
	if len(argv) > 1 {
		if sub := name + "|" + strings.ToLower(string(argv[1])); known(sub) {
			return sub, nil, byName[sub]
		}
	}
	if !known(name) {
		name = ""
	}
	return name, nil, nil
}

// rejection returns the error reply if the command must not run, or "".
func (r *execution) rejection(name string, own *keylessCommand, c *command.Command, argv [][]byte) string {
	switch args := len(argv); {
	case own == nil && c == nil && command.MissingError(argv) != "":
		return command.MissingError(argv)
	case name == "":
		return "ERR Unknown Redis command called from script"
	// LCS is excluded because it is slow even for short values
	case own == nil && c == nil, c == command.Watch, name == "lcs":
		return "ERR This Redis command is not allowed from script"
	case own != nil && (args < own.minArgs || args > own.maxArgs), c != nil && !c.AcceptsArgCount(args):
		return "ERR Wrong number of args calling Redis command from script"
	}
	if reason, object := r.checkACL(name, argv); reason != acl.Allowed {
		r.call.Denied = append(r.call.Denied, Denied{reason, object})
		return "ERR The user executing the script " + denials[reason]
	}
	if c != nil {
		if text := r.call.User.CheckPatterns(name, &c.Metadata, argv); text != "" {
			return text
		}
	}
	switch {
	case (own != nil && own.writes || c != nil && c.Writes()) && !r.call.Writes():
		return "ERR Write commands are not allowed from read-only scripts."
	case c != nil && c.Grows() && r.call.OverMaxMemory && !r.call.Script.allowOOM && !r.wrote:
		return fault.MaxMemory
	case r.call.InCluster:
		return r.checkCluster(name, c, argv)
	}
	return ""
}

// denials are worded as in Redis.
var denials = [...]string{
	acl.DeniedCommand: "can't run this command or subcommand",
	acl.DeniedKey:     "can't access at least one of the keys mentioned in the command arguments",
	acl.DeniedChannel: "can't publish to the channel mentioned in the command",
}

// checkACL checks a command against the permissions of the script's user.
func (r *execution) checkACL(name string, argv [][]byte) (reason acl.Reason, object string) {
	if r.call.User == nil {
		return acl.Allowed, ""
	}
	about := command.Describe(name)
	return r.call.User.Check(name, &about, argv)
}

// keylessCommand is a command without keys, which this package implements itself.
type keylessCommand struct {
	minArgs, maxArgs int // argument counts, including the name
	writes           bool
	run              func(r *execution, argv [][]byte) command.Reply
}

var keylessCommands = map[string]*keylessCommand{
	"ping": {1, 2, false, func(_ *execution, argv [][]byte) command.Reply {
		if len(argv) == 2 {
			return command.Reply{Kind: command.Bulk, Bytes: argv[1]}
		}
		return command.Reply{Kind: command.Status, Text: "PONG"}
	}},
	"publish":  {3, 3, true, publish},
	"spublish": {3, 3, true, publish},
	"echo": {2, 2, false, func(_ *execution, argv [][]byte) command.Reply {
		return command.Reply{Kind: command.Bulk, Bytes: argv[1]}
	}},
	"time": {1, 1, false, func(r *execution, _ [][]byte) command.Reply {
		var both command.Folded
		micros := r.store.Micros()
		for _, n := range []int64{micros / 1e6, micros % 1e6} {
			both.Add(command.List, &command.Reply{Kind: command.Bulk, Text: lua.FormatNumber(float64(n))})
		}
		return both.Reply
	}},
	"select": {2, 2, false, func(r *execution, argv [][]byte) command.Reply {
		n, ok := command.ParseInt(argv[1])
		switch {
		case !ok:
			return command.Reply{Kind: command.Error, Text: command.ErrNotInteger}
		case n < 0 || n >= int64(r.store.Databases()):
			return command.Reply{Kind: command.Error, Text: command.ErrDB}
		}
		r.db = kv.DB(n)
		return command.Reply{Kind: command.OK}
	}},
	"flushdb": {1, 2, true, func(r *execution, _ [][]byte) command.Reply {
		r.store.Empty(r.db)
		return command.Reply{Kind: command.OK}
	}},
	"flushall": {1, 2, true, func(r *execution, _ [][]byte) command.Reply {
		for db := range r.store.Databases() {
			r.store.Empty(kv.DB(db))
		}
		return command.Reply{Kind: command.OK}
	}},
}

// publish queues a message. Messages are delivered only after the script ends, because the script may have
// to be restarted.
func publish(r *execution, argv [][]byte) command.Reply {
	reply := command.Reply{Kind: command.Int}
	if r.call.Receivers != nil {
		reply.N = int64(r.call.Receivers(len(argv[0]) == len("spublish"), argv[1]))
	}
	r.call.Messages = append(r.call.Messages, argv)
	return reply
}

// checkPermission reports whether argv is a valid command, and whether the script's user may run it.
func (r *execution) checkPermission(argv [][]byte) (valid, allowed bool) {
	name, _, _ := lookupCommand(argv)
	if about := command.Describe(name); !about.AcceptsArgCount(len(argv)) {
		return false, false
	}
	reason, _ := r.checkACL(name, argv)
	return true, reason == acl.Allowed
}
