package script

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script/lua"
	"github.com/distributedstorage/ds/internal/kv"
)

// Limits bounds the operations and memory of one script run.
type Limits = lua.Limits

// DefaultLimits sets no limits: the store stops a runaway script by its time and by a shared memory budget.
var DefaultLimits = Limits{}

// Call is one invocation of a script, with its arguments. It implements command.Script.
type Call struct {
	Script    *Script
	Keys      []string
	Args      []string
	DB        kv.DB         // initially selected database
	ReadOnly  bool          // invoked by EVAL_RO, EVALSHA_RO or FCALL_RO
	InCluster bool          // the store runs with --cluster
	Rules     command.Rules // of the client, with the slot of Keys
	Seed      uint64
	Limits    Limits

	// Host runs the commands without keys. If it is nil, they fail.
	Host Host
	// Effects holds the last run's changes outside the store, such as messages, for the caller to apply.
	Effects []func()
	// Monitored makes a run record its commands in Executed, for MONITOR.
	Monitored bool
	Executed  []ExecutedCommand
	// Denied holds the last run's ACL denials.
	Denied []Denied
	// Counts holds the last run's command statistics.
	Counts Stats
	cost   int64 // operations used by the last run
}

// Cost implements command.Script.
func (c *Call) Cost() int64 { return c.cost }

// DeclaresKeys implements command.Script.
func (c *Call) DeclaresKeys() bool { return c.Script.declaresKeys }

// Writes reports whether the script may call commands that write.
func (c *Call) Writes() bool { return !c.ReadOnly && !c.Script.noWrites }

// Kind implements command.Script.
func (c *Call) Kind() command.ScriptKind {
	if c.Script.function != "" {
		return command.Function
	}
	return command.Eval
}

// ExecutedCommand is a command that a script called.
type ExecutedCommand struct {
	DB   kv.DB
	Argv [][]byte // must not be modified
}

// Denied is an ACL denial of a command that a script called.
type Denied struct {
	Reason acl.Reason
	Object string
}

// Rejected stands in for a script that cannot run. Its value is the error reply.
type Rejected string

// Run implements command.Script.
func (r Rejected) Run(command.Store) (reply command.Reply, rejection string) {
	return command.Reply{Kind: command.Error, Text: string(r)}, ""
}

// Cost implements command.Script.
func (r Rejected) Cost() int64 { return 0 }

// DeclaresKeys implements command.Script.
func (r Rejected) DeclaresKeys() bool { return true }

// Kind implements command.Script.
func (r Rejected) Kind() command.ScriptKind { return command.Builtin }

// execution is the state of one run of a Call.
type execution struct {
	*lua.VM
	call   *Call
	store  command.Store
	db     kv.DB
	rules  command.Rules
	resp3  bool // the script selected RESP3 with redis.setresp
	hits   uint32
	misses uint32
	json   jsonSettings
}

const errOOM = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"

// Run implements command.Script.
func (c *Call) Run(store command.Store) (reply command.Reply, rejection string) {
	limits := Limits{Steps: raiseLimit(c.Limits.Steps, c.Script.setup.Steps), Bytes: raiseLimit(c.Limits.Bytes, c.Script.setup.Bytes)}
	r := &execution{VM: lua.NewVM(limits, c.Seed), call: c, store: store, db: c.DB, rules: c.initialRules()}
	r.Host, r.Meter = r, store
	c.resetResults()
	r.json.encodeDepth, r.json.decodeDepth = maxJSONDepth, maxJSONDepth
	if c.ReadOnly && c.Script.function != "" && !c.Script.noWrites {
		return command.Reply{Kind: command.Error, Text: "ERR Can not execute a script with write flag using *_ro command."}, ""
	}
	if s := c.Script; c.Rules.OverMaxMemory && s.hasShebang && !s.allowOOM && c.Writes() {
		return command.Reply{Kind: command.Error, Text: errOOM}, ""
	}
	if c.InCluster && c.Script.noCluster {
		return command.Reply{Kind: command.Error, Text: errNoCluster}, ""
	}
	limit := lua.CatchLimit(func() {
		results, err := r.start()
		switch {
		case err != nil:
			reply = command.Reply{Kind: command.Error, Text: r.errorText(err)}
			c.Counts.uncountReturnedError(err.Value)
		case len(results) == 0:
			reply = command.Reply{Kind: command.Nil}
		default:
			reply = r.toReply(results[0], 0)
			c.Counts.uncountReturnedError(results[0])
		}
	})
	c.cost = r.Used().Steps
	if limit != "" {
		c.resetResults()
		return command.Reply{}, r.limitError(limit)
	}
	reply.Hits, reply.Misses = r.hits, r.misses
	return reply, ""
}

// raiseLimit adds to a limit, if there is one.
func raiseLimit(limit, by int64) int64 {
	if limit == 0 {
		return 0
	}
	return min(limit, math.MaxInt64-by) + by
}

// start runs the script, or the library's program and then the function.
func (r *execution) start() ([]lua.Value, *lua.Error) {
	s, keys, args := r.call.Script, stringsToTable(r.call.Keys), stringsToTable(r.call.Args)
	if s.function == "" {
		r.Keys, r.Argv = keys, args
		return r.Run(s.program)
	}
	reg := registration{wanted: s.function}
	if err := reg.run(r.VM, s.program); err != nil {
		return nil, err
	}
	return r.Invoke(reg.callback, keys, args)
}

// resetResults discards the effects, commands, denials and statistics of the last run.
func (c *Call) resetResults() { c.Effects, c.Executed, c.Denied, c.Counts = nil, nil, nil, Stats{} }

func stringsToTable(words []string) *lua.Table {
	t := &lua.Table{}
	for _, w := range words {
		t.Append(w)
	}
	return t
}

func (r *execution) limitError(limit string) string {
	if limit == "budget" {
		return "ERR the script needs more memory than is available to scripts and transactions (--transaction-budget); nothing was done"
	}
	n, setting := r.call.Limits.Steps, "--script-operations"
	if limit == "bytes" {
		n, setting = r.call.Limits.Bytes, "--script-bytes"
	}
	return fmt.Sprintf("ERR the script exceeded the limit of %d %s (%s); nothing was done", n, limit, setting)
}

// errorText returns the error reply for an uncaught script error, worded as in Redis.
func (r *execution) errorText(e *lua.Error) string {
	s := r.call.Script
	return fmt.Sprintf("%s script: %s, on %s:%d.", errorMessage(e), cmp.Or(s.function, s.SHA), e.Chunk, e.Line)
}

// errorMessage returns the text of a raised value, with an error prefix.
func errorMessage(e *lua.Error) string {
	text := "ERR unknown error"
	if s, ok := lua.ToString(e.Value); ok {
		text = "ERR " + s
	} else if t, ok := e.Value.(*lua.Table); ok {
		if s, ok := lua.ToString(t.Get("err")); ok {
			text = s
		}
	} else if e.Value == nil {
		text = "ERR nil"
	}
	return strings.TrimPrefix(text, "-")
}
