package script

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script/lua"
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
		valid, allowed := false, false
		if text == "" {
			valid, allowed = c.Host.(*execution).checkPermission(argv)
		}
		if !valid {
			raiseError(c, "ERR Invalid command passed to redis.acl_check_cmd()")
		}
		return c.One(allowed)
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
