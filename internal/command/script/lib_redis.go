package script

import (
	"crypto/sha1"
	"encoding/hex"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// This file implements the "redis" library (redis.call and related functions).

var redisConstants = map[string]lua.Value{
	"LOG_DEBUG": lua.Int(LogDebug), "LOG_VERBOSE": lua.Int(LogVerbose),
	"LOG_NOTICE": lua.Int(LogNotice), "LOG_WARNING": lua.Int(LogWarning),
	"REPL_NONE": lua.Int(0), "REPL_AOF": lua.Int(1), "REPL_SLAVE": lua.Int(2), "REPL_REPLICA": lua.Int(2), "REPL_ALL": lua.Int(3),
}

var redisFunctions = map[string]lua.Func{
	"call":          func(c lua.Call) int { return redisCall(c, true) },
	"pcall":         func(c lua.Call) int { return redisCall(c, false) },
	"log":           logLine,
	"acl_check_cmd": checkCommand,
	"error_reply":   errorReply,
	"status_reply":  statusReply,
	"sha1hex":       sha1Hex,
	"setresp":       setResp,
	// These are no-ops: a script's writes are always replicated by their effects, and there is no debugger.
	"replicate_commands": func(c lua.Call) int { return c.Return(lua.Bool(true)) },
	"set_repl":           setReplication,
	"breakpoint":         func(c lua.Call) int { return c.Return(lua.Bool(false)) },
	"debug":              func(lua.Call) int { return 0 },
}

// readClock implements os.clock, as the seconds since its first call in this run.
func readClock(c lua.Call) int {
	r := c.Host.(*execution)
	now := r.store.Micros()
	if r.clockStart == 0 {
		r.clockStart = now
	}
	return c.Return(lua.Number(float64(now-r.clockStart) / 1e6))
}

// raiseError raises a library error, whose text has no source position.
func raiseError(c lua.Call, text string) { c.Throw(errorTable(c.VM, text)) }

const errReplyArgument = "ERR wrong number or type of arguments"

func errorReply(c lua.Call) int {
	text, ok := c.Arg(1).Str()
	if text = strings.TrimPrefix(lua.Excerpt(text), "-"); !ok || c.Count != 1 {
		text = errReplyArgument
	}
	code, message, ok := strings.Cut(text, " ")
	if !ok {
		code, message = "ERR", text
	}
	return c.Return(errorTable(c.VM, code+" "+strings.Trim(message, "\r\n")))
}

func statusReply(c lua.Call) int {
	if c.Count != 1 || c.Arg(1).Type() != lua.TypeString {
		return c.Return(errorTable(c.VM, errReplyArgument))
	}
	return c.Return(singleFieldTable(c.VM, okField, c.Arg(1)))
}

// sha1Hex takes a value that is no text, such as the false of a missing key, as the empty string.
func sha1Hex(c lua.Call) int {
	if c.Count != 1 {
		raiseError(c, "ERR wrong number of arguments")
	}
	s, _ := c.Arg(1).ToString()
	digest, buffer := sha1.New(), make([]byte, min(len(s), lua.PieceBytes))
	c.Work(4)
	for piece := range c.Pieces(s, lua.PieceBytes) {
		c.ChargeSteps(len(piece) / 32)
		digest.Write(buffer[:copy(buffer, piece)])
	}
	return c.Return(c.String(hex.EncodeToString(digest.Sum(nil))))
}

func setResp(c lua.Call) int {
	if c.Count != 1 {
		raiseError(c, "ERR redis.setresp() requires one argument.")
	}
	n, _ := c.ToNumber(c.Arg(1))
	if protocol := lua.ToInt(n); protocol != 2 && protocol != 3 {
		raiseError(c, "ERR RESP version must be 2 or 3.")
	}
	c.Host.(*execution).resp3 = n >= 3
	return 0
}

func setReplication(c lua.Call) int {
	if c.Count != 1 {
		raiseError(c, "ERR redis.set_repl() requires one argument.")
	}
	if n, _ := c.ToNumber(c.Arg(1)); lua.ToInt(n)&^3 != 0 {
		raiseError(c, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return 0
}

func checkCommand(c lua.Call) int {
	argv, _, text := commandArgs(c)
	defer clear(c.Host.(*execution).args.list)
	if text != "" {
		raiseError(c, text)
	}
	valid, allowed := c.Host.(*execution).checkPermission(argv)
	if !valid {
		raiseError(c, "ERR Invalid command passed to redis.acl_check_cmd()")
	}
	return c.Return(lua.Bool(allowed))
}

const (
	// callSteps is the base cost of a command in operations, in addition to the cost of the bytes it processes.
	callSteps = 20
	// The memory of a command's argument beside its text, and that of a record that keeps a command.
	argumentBytes, recordBytes = 48, 192
)

// redisCall implements redis.call, which raises errors, and redis.pcall, which returns them.
func redisCall(c lua.Call, throws bool) int {
	r := c.Host.(*execution)
	argv, bytes, text := commandArgs(c)
	defer clear(r.args.list) // no census counts these arguments
	var failure lua.Value
	if text != "" {
		failure = errorTable(c.VM, text)
	} else if reply := r.runMetered(argv, bytes); reply.Kind == command.Error {
		failure = commandError(c.VM, reply.Text+string(reply.Bytes))
	} else {
		return c.Return(r.toLua(&reply))
	}
	if throws {
		c.Throw(failure)
	}
	return c.Return(failure)
}

// runMetered runs a command whose arguments have the given bytes, and counts its cost.
func (r *execution) runMetered(argv [][]byte, bytes int) command.Reply {
	c := r.call
	records := len(c.Effects) + len(c.Denied)
	if c.Monitored {
		c.Executed = append(c.Executed, ExecutedCommand{r.db, argv})
	}
	reply, size := r.runCommand(argv)
	if c.Monitored || len(c.Effects)+len(c.Denied) > records {
		r.Retain(recordBytes + argumentBytes*len(argv) + bytes + bytes/4)
	}
	r.ChargeSteps(callSteps + (bytes+size)/64)
	r.ChargeBytes(len(reply.Bytes))
	r.hits, r.misses = r.hits+reply.Hits, r.misses+reply.Misses
	return reply
}
