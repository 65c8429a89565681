package script

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script/lua"
	"github.com/distributedstorage/ds/internal/kv"
)

// Limits are what one run of a script may take.
type Limits = lua.Limits

// DefaultLimits are what one run of a script may take. So many operations take at most about 50 ms.
var DefaultLimits = Limits{Steps: 500_000, Bytes: 32 << 20}

// Call is a script with its arguments. It implements command.Script.
type Call struct {
	Script   *Script
	Keys     []string
	Args     []string
	DB       kv.DB     // where its commands begin
	ReadOnly bool      // it was called by EVAL_RO
	Full     bool      // the store holds too much: the first command that writes must take no memory
	User     *acl.User // whose rights count; nil: he may do everything
	Seed     uint64
	Limits   Limits

	// Receivers tells a script how many clients PUBLISH and SPUBLISH reach. nil: none.
	Receivers func(shard bool, channel []byte) int
	// Messages are what the last run wants to be published: the arguments of those commands.
	Messages [][][]byte
	// Watched makes a run note all its commands in Done, for MONITOR.
	Watched bool
	Done    []Done
	// Denied is what the user lacked a right for in the last run.
	Denied []Denied
	// Counts are of the last run.
	Counts Counts
	took   int64 // operations, likewise
}

// Took implements command.Script.
func (c *Call) Took() int64 { return c.took }

// Writes reports whether the script may call commands that write.
func (c *Call) Writes() bool { return !c.ReadOnly && !c.Script.noWrites }

// Done is a command that a script has called.
type Done struct {
	DB   kv.DB
	Argv [][]byte // nobody changes it
}

// Denied is a command that the user of a script may not run.
type Denied struct {
	Why    acl.Reason
	Object string
}

// Refused is a script that can't run. Its text is the error for the client.
type Refused string

// Run implements command.Script.
func (r Refused) Run(command.Store) (answer command.Reply, refusal string) {
	return command.Reply{Kind: command.Error, Text: string(r)}, ""
}

// Took implements command.Script.
func (r Refused) Took() int64 { return 0 }

// run is one run of a call.
type run struct {
	*lua.VM
	call  *Call
	store command.Store
	db    kv.DB
	wrote bool // it has run a command that writes
	resp3 bool // the script has asked for RESP3: see redis.setresp
	hits  uint32
	miss  uint32
	json  jsonSettings
}

const errFull = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"

// Run runs the script from its beginning: see command.Script.
func (c *Call) Run(store command.Store) (answer command.Reply, refusal string) {
	r := &run{VM: lua.NewVM(c.Limits, c.Seed), call: c, store: store, db: c.DB}
	r.Host = r
	c.forget()
	r.json.encodeDepth, r.json.decodeDepth = maxJSONDepth, maxJSONDepth
	r.Keys, r.Argv = list(c.Keys), list(c.Args)
	if s := c.Script; c.Full && s.flagged && !s.whenFull && c.Writes() {
		return command.Reply{Kind: command.Error, Text: errFull}, ""
	}
	limit := lua.Within(func() {
		results, err := r.Run(c.Script.program)
		switch {
		case err != nil:
			answer = command.Reply{Kind: command.Error, Text: r.errorText(err)}
			c.Counts.pass(err.Value)
		case len(results) == 0:
			answer = command.Reply{Kind: command.Nil}
		default:
			answer = r.reply(results[0], 0)
			c.Counts.pass(results[0])
		}
	})
	c.took = c.Limits.Steps - r.Left().Steps
	if limit != "" {
		c.forget()
		return command.Reply{}, r.limitText(limit)
	}
	answer.Hits, answer.Misses = r.hits, r.miss
	return answer, ""
}

// forget drops what the last run wants to be told to others.
func (c *Call) forget() { c.Messages, c.Done, c.Denied, c.Counts = nil, nil, nil, Counts{} }

func list(words []string) *lua.Table {
	t := &lua.Table{}
	for _, w := range words {
		t.Append(w)
	}
	return t
}

func (r *run) limitText(limit string) string {
	n, setting := r.call.Limits.Steps, "--script-operations"
	if limit == "bytes" {
		n, setting = r.call.Limits.Bytes, "--script-bytes"
	}
	return fmt.Sprintf("ERR the script takes more than %d %s, the limit (%s): nothing was done", n, limit, setting)
}

// errorText is the answer to a script that has ended with an error, worded as in Redis.
func (r *run) errorText(e *lua.Error) string {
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
	return fmt.Sprintf("%s script: %s, on %s:%d.", strings.TrimPrefix(text, "-"), r.call.Script.SHA, e.Chunk, e.Line)
}
