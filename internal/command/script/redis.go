package script

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script/lua"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// globals are the variables that a script finds.
var globals = func() map[string]lua.Value {
	g := lua.Globals()
	g["redis"], g["cjson"], g["cmsgpack"], g["struct"], g["bit"] = redisLibrary, jsonLibrary, msgpackLibrary, structLibrary, bitLibrary
	g["_G"] = everything(g)
	return g
}()

// everything is the table _G.
func everything(g map[string]lua.Value) *lua.Table {
	all := lua.Library(nil, g)
	return all.WithMeta(lua.Library(map[string]func(c lua.Call) []lua.Value{
		"__index": func(c lua.Call) []lua.Value {
			switch c.Arg(2) {
			case "KEYS":
				return c.One(c.Keys)
			case "ARGV":
				return c.One(c.Argv)
			}
			c.Fail("Script attempted to access nonexistent global variable '%s'", c.Str(2))
			return nil
		},
	}, nil))
}

// version is the release of Redis that scripts are told.
const version, versionNumber = "7.2.5", 0x00070205

var redisLibrary = lua.Library(map[string]func(c lua.Call) []lua.Value{
	"call":  func(c lua.Call) []lua.Value { return call(c, true) },
	"pcall": func(c lua.Call) []lua.Value { return call(c, false) },
	"acl_check_cmd": func(c lua.Call) []lua.Value {
		argv, _, text := arguments(c)
		r := c.Host.(*run)
		name := ""
		if text == "" {
			name, _, _ = find(argv)
		}
		about := command.Describe(name)
		if !about.Fits(len(argv)) {
			fail(c, "ERR Invalid command passed to redis.acl_check_cmd()")
		}
		why, _ := r.check(name, argv)
		return c.One(why == acl.Allowed)
	},
	"error_reply": func(c lua.Call) []lua.Value {
		text := strings.TrimPrefix(text(c), "-")
		if !strings.Contains(text, " ") {
			text = "ERR " + text
		}
		return c.One(field("err", text))
	},
	"status_reply": func(c lua.Call) []lua.Value { return c.One(field("ok", text(c))) },
	"sha1hex": func(c lua.Call) []lua.Value {
		if len(c.Args) != 1 {
			fail(c, "ERR wrong number of arguments")
		}
		s := c.Str(1)
		c.Spend(len(s) / 16)
		return c.One(SHA([]byte(s)))
	},
	"log":     logLine,
	"setresp": setResp,
	// Nothing depends on these here: a script's writes are always passed on as they are.
	"replicate_commands": func(c lua.Call) []lua.Value { return c.One(true) },
	"set_repl":           func(lua.Call) []lua.Value { return nil },
	"breakpoint":         func(c lua.Call) []lua.Value { return c.One(false) },
	"debug":              func(lua.Call) []lua.Value { return nil },
}, map[string]lua.Value{
	"LOG_DEBUG": 0.0, "LOG_VERBOSE": 1.0, "LOG_NOTICE": 2.0, "LOG_WARNING": 3.0,
	"REPL_NONE": 0.0, "REPL_AOF": 1.0, "REPL_SLAVE": 2.0, "REPL_REPLICA": 2.0, "REPL_ALL": 3.0,
	"REDIS_VERSION": version, "REDIS_VERSION_NUM": float64(versionNumber),
})

func field(name, text string) *lua.Table {
	t := &lua.Table{}
	t.Set(name, text)
	return t
}

// fail throws an error of the library itself, which has no place in the script in its text.
func fail(c lua.Call, text string) { c.Throw(field("err", text)) }

func text(c lua.Call) string {
	s, ok := c.Arg(1).(string)
	if !ok || len(c.Args) != 1 {
		fail(c, "ERR wrong number or type of arguments")
	}
	return s
}

// logLine checks the arguments of redis.log and writes nothing: clients must not fill the log.
func logLine(c lua.Call) []lua.Value {
	if len(c.Args) < 2 {
		fail(c, "ERR redis.log() requires two arguments or more.")
	}
	level, ok := c.Arg(1).(float64)
	if !ok {
		fail(c, "ERR First argument must be a number (log level).")
	}
	if level < 0 || level > 3 {
		fail(c, "ERR Invalid log level.")
	}
	return nil
}

func setResp(c lua.Call) []lua.Value {
	if len(c.Args) != 1 {
		fail(c, "ERR redis.setresp() requires one argument.")
	}
	n := c.Int(1)
	if n != 2 && n != 3 {
		fail(c, "ERR RESP version must be 2 or 3.")
	}
	c.Host.(*run).resp3 = n == 3
	return nil
}

// callSteps is how many operations a command counts as, besides the values that it goes over.
const callSteps = 20

// call is redis.call, which throws errors, or redis.pcall, which returns them.
func call(c lua.Call, throws bool) []lua.Value {
	r := c.Host.(*run)
	argv, bytes, text := arguments(c)
	var v *lua.Table
	if text != "" {
		v = field("err", text)
	} else {
		if r.call.Watched {
			r.call.Done = append(r.call.Done, Done{r.db, argv})
		}
		answer, size := r.do(argv)
		c.Spend(callSteps + (bytes+size)/64)
		c.Take(len(answer.Bytes))
		r.hits, r.miss = r.hits+answer.Hits, r.miss+answer.Misses
		if answer.Kind != command.Error {
			return c.One(r.value(&answer))
		}
		v = counted(answer.Text + string(answer.Bytes))
	}
	if throws {
		c.Throw(v)
	}
	return c.One(v)
}

// arguments are those of a command. text says what is wrong with them, or is "".
func arguments(c lua.Call) (argv [][]byte, bytes int, text string) {
	argv = make([][]byte, len(c.Args))
	for i, v := range c.Args {
		switch v := v.(type) {
		case string:
			argv[i] = []byte(v)
		case float64:
			argv[i] = []byte(exact(v))
		default:
			text = "ERR Lua redis lib command arguments must be strings or integers"
		}
		bytes += len(argv[i])
	}
	c.Take(bytes)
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

// do runs a command and counts it. size is how many bytes of values it has gone over.
func (r *run) do(argv [][]byte) (answer command.Reply, size int) {
	name, own, c := find(argv)
	refusal := r.refusal(name, own, c, argv)
	switch {
	case refusal != "":
		answer = command.Reply{Kind: command.Error, Text: refusal}
	case own != nil:
		answer = own.run(r, argv)
	default:
		r.wrote = r.wrote || c.Writes()
		answer, size = r.store.Do(c, argv, r.db)
	}
	r.call.Counts.add(name, refusal != "", &answer)
	return answer, size
}

// find looks up a command, one of which own and c has. Both are nil if scripts can't call it, and
// name is "" if there is no such command.
func find(argv [][]byte) (name string, own *ownCommand, c *command.Command) {
	known := func(name string) bool { return command.Describe(name).Arity != 0 }
	name = strings.ToLower(string(argv[0]))
	if own, c = ownCommands[name], byName[name]; own != nil || c != nil {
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

// refusal is the error for a command that must not run, or "".
func (r *run) refusal(name string, own *ownCommand, c *command.Command, argv [][]byte) string {
	switch args := len(argv); {
	case name == "":
		return "ERR Unknown Redis command called from script" + command.StringsOnly
	case own == nil && c == nil, c == command.Watch, name == "lcs": // which takes long for short values
		return "ERR This Redis command is not allowed from script"
	case own != nil && (args < own.least || args > own.most), c != nil && !c.Fits(args):
		return "ERR Wrong number of args calling Redis command from script"
	}
	if why, object := r.check(name, argv); why != acl.Allowed {
		r.call.Denied = append(r.call.Denied, Denied{why, object})
		return "ERR The user executing the script " + denials[why]
	}
	switch {
	case (own != nil && own.writes || c != nil && c.Writes()) && !r.call.Writes():
		return "ERR Write commands are not allowed from read-only scripts."
	case c != nil && c.Grows() && r.call.Full && !r.call.Script.whenFull && !r.wrote:
		return fault.MaxMemory
	}
	return ""
}

// denials are worded as in Redis.
var denials = [...]string{
	acl.DeniedCommand: "can't run this command or subcommand",
	acl.DeniedKey:     "can't access at least one of the keys mentioned in the command arguments",
	acl.DeniedChannel: "can't publish to the channel mentioned in the command",
}

// check compares a command with the rights of the script's user.
func (r *run) check(name string, argv [][]byte) (why acl.Reason, object string) {
	if r.call.User == nil {
		return acl.Allowed, ""
	}
	about := command.Describe(name)
	return r.call.User.Check(name, &about, argv)
}

// ownCommand is a command that is not about keys.
type ownCommand struct {
	least, most int // arguments, the name included
	writes      bool
	run         func(r *run, argv [][]byte) command.Reply
}

var ownCommands = map[string]*ownCommand{
	"ping": {1, 2, false, func(_ *run, argv [][]byte) command.Reply {
		if len(argv) == 2 {
			return command.Reply{Kind: command.Bulk, Bytes: argv[1]}
		}
		return command.Reply{Kind: command.Word, Text: "PONG"}
	}},
	"publish":  {3, 3, true, publish},
	"spublish": {3, 3, true, publish},
	"echo": {2, 2, false, func(_ *run, argv [][]byte) command.Reply {
		return command.Reply{Kind: command.Bulk, Bytes: argv[1]}
	}},
	"time": {1, 1, false, func(r *run, _ [][]byte) command.Reply {
		var both command.Folded
		ms := r.store.Wall()
		for _, n := range []int64{ms / 1000, ms % 1000 * 1000} {
			both.Add(command.List, &command.Reply{Kind: command.Bulk, Text: lua.FormatNumber(float64(n))})
		}
		return both.Reply
	}},
	"select": {2, 2, false, func(r *run, argv [][]byte) command.Reply {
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
	"flushdb": {1, 2, true, func(r *run, _ [][]byte) command.Reply {
		r.store.Empty(r.db)
		return command.Reply{Kind: command.OK}
	}},
	"flushall": {1, 2, true, func(r *run, _ [][]byte) command.Reply {
		for db := range r.store.Databases() {
			r.store.Empty(kv.DB(db))
		}
		return command.Reply{Kind: command.OK}
	}},
}

// publish notes a message. It is sent once the script has ended: until then it may have to begin
// again.
func publish(r *run, argv [][]byte) command.Reply {
	answer := command.Reply{Kind: command.Int}
	if r.call.Receivers != nil {
		answer.N = int64(r.call.Receivers(len(argv[0]) == len("spublish"), argv[1]))
	}
	r.call.Messages = append(r.call.Messages, argv)
	return answer
}
