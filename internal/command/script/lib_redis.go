package script

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script/lua"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// This file implements the "redis" library (redis.call and related functions) and the global environment of
// scripts.

// globals are the global variables available to a script.
var globals = func() map[string]lua.Value {
	g := lua.Globals()
	g["redis"], g["cjson"], g["cmsgpack"], g["struct"], g["bit"] = redisLibrary, jsonLibrary, msgpackLibrary, structLibrary, bitLibrary
	g["_G"] = globalTable(g)
	return g
}()

// globalTable builds the _G table.
func globalTable(g map[string]lua.Value) *lua.Table {
	all := lua.Library(nil, g)
	return all.WithMeta(lua.Library(map[string]func(c lua.Call) []lua.Value{
		"__index": func(c lua.Call) []lua.Value {
			switch {
			case c.Keys == nil: // a function gets them as arguments
			case c.Arg(2) == "KEYS":
				return c.One(c.Keys)
			case c.Arg(2) == "ARGV":
				return c.One(c.Argv)
			}
			c.Fail("Script attempted to access nonexistent global variable '%s'", c.Str(2))
			return nil
		},
	}, nil))
}

// version is the Redis version reported to scripts.
const version, versionNumber = "7.4.2", 0x00070402

var redisLibrary = lua.Library(map[string]func(c lua.Call) []lua.Value{
	"call":  func(c lua.Call) []lua.Value { return redisCall(c, true) },
	"pcall": func(c lua.Call) []lua.Value { return redisCall(c, false) },
	"acl_check_cmd": func(c lua.Call) []lua.Value {
		argv, _, text := commandArgs(c)
		r := c.Host.(*execution)
		name := ""
		if text == "" {
			name, _, _ = lookupCommand(argv)
		}
		about := command.Describe(name)
		if !about.AcceptsArgCount(len(argv)) {
			raiseError(c, "ERR Invalid command passed to redis.acl_check_cmd()")
		}
		reason, _ := r.checkACL(name, argv)
		return c.One(reason == acl.Allowed)
	},
	"error_reply": func(c lua.Call) []lua.Value {
		text := strings.TrimPrefix(singleStringArg(c), "-")
		if !strings.Contains(text, " ") {
			text = "ERR " + text
		}
		return c.One(singleFieldTable("err", text))
	},
	"status_reply": func(c lua.Call) []lua.Value { return c.One(singleFieldTable("ok", singleStringArg(c))) },
	"sha1hex": func(c lua.Call) []lua.Value {
		if len(c.Args) != 1 {
			raiseError(c, "ERR wrong number of arguments")
		}
		s := c.Str(1)
		c.ChargeSteps(len(s) / 16)
		return c.One(SHA([]byte(s)))
	},
	"log":     logLine,
	"setresp": setResp,
	// These are no-ops: a script's writes are always replicated by their effects, and there is no debugger.
	"replicate_commands": func(c lua.Call) []lua.Value { return c.One(true) },
	"set_repl":           func(lua.Call) []lua.Value { return nil },
	"breakpoint":         func(c lua.Call) []lua.Value { return c.One(false) },
	"debug":              func(lua.Call) []lua.Value { return nil },
}, map[string]lua.Value{
	"LOG_DEBUG": 0.0, "LOG_VERBOSE": 1.0, "LOG_NOTICE": 2.0, "LOG_WARNING": 3.0,
	"REPL_NONE": 0.0, "REPL_AOF": 1.0, "REPL_SLAVE": 2.0, "REPL_REPLICA": 2.0, "REPL_ALL": 3.0,
	"REDIS_VERSION": version, "REDIS_VERSION_NUM": float64(versionNumber),
})

func singleFieldTable(name, text string) *lua.Table {
	t := &lua.Table{}
	t.Set(name, text)
	return t
}

// raiseError raises a library error, whose text has no source position.
func raiseError(c lua.Call, text string) { c.Throw(singleFieldTable("err", text)) }

func singleStringArg(c lua.Call) string {
	s, ok := c.Arg(1).(string)
	if !ok || len(c.Args) != 1 {
		raiseError(c, "ERR wrong number or type of arguments")
	}
	return s
}

// logLine validates the arguments of redis.log but writes nothing, so that clients cannot flood the log.
func logLine(c lua.Call) []lua.Value {
	if len(c.Args) < 2 {
		raiseError(c, "ERR redis.log() requires two arguments or more.")
	}
	level, ok := c.Arg(1).(float64)
	if !ok {
		raiseError(c, "ERR First argument must be a number (log level).")
	}
	if level < 0 || level > 3 {
		raiseError(c, "ERR Invalid log level.")
	}
	return nil
}

func setResp(c lua.Call) []lua.Value {
	if len(c.Args) != 1 {
		raiseError(c, "ERR redis.setresp() requires one argument.")
	}
	n := c.Int(1)
	if n != 2 && n != 3 {
		raiseError(c, "ERR RESP version must be 2 or 3.")
	}
	c.Host.(*execution).resp3 = n == 3
	return nil
}

// callSteps is the base cost of a command in operations, in addition to the cost of the bytes it processes.
const callSteps = 20

// redisCall implements redis.call, which raises errors, and redis.pcall, which returns them.
func redisCall(c lua.Call, throws bool) []lua.Value {
	r := c.Host.(*execution)
	argv, bytes, text := commandArgs(c)
	var v *lua.Table
	if text != "" {
		v = singleFieldTable("err", text)
	} else {
		if r.call.Monitored {
			r.call.Executed = append(r.call.Executed, ExecutedCommand{r.db, argv})
		}
		reply, size := r.runCommand(argv)
		c.ChargeSteps(callSteps + (bytes+size)/64)
		c.ChargeBytes(len(reply.Bytes))
		r.hits, r.misses = r.hits+reply.Hits, r.misses+reply.Misses
		if reply.Kind != command.Error {
			return c.One(r.toLua(&reply))
		}
		v = commandError(reply.Text + string(reply.Bytes))
	}
	if throws {
		c.Throw(v)
	}
	return c.One(v)
}

// commandArgs converts the Lua arguments to command arguments. text is an error reply, or "".
func commandArgs(c lua.Call) (argv [][]byte, bytes int, text string) {
	argv = make([][]byte, len(c.Args))
	for i, v := range c.Args {
		switch v := v.(type) {
		case string:
			argv[i] = []byte(v)
		case float64:
			argv[i] = []byte(formatExact(v))
		default:
			text = "ERR Lua redis lib command arguments must be strings or integers"
		}
		bytes += len(argv[i])
	}
	c.ChargeBytes(bytes)
	if len(argv) == 0 {
		text = "ERR Please specify at least one argument for this redis lib call"
	}
	return argv, bytes, text
}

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
