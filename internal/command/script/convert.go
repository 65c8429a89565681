package script

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// exact writes a number with all its digits, as a command's argument has it.
func exact(n float64) string {
	if i := lua.Whole(n); float64(i) == n && n < 1e17 && n > -1e17 {
		return strconv.Itoa(i)
	}
	return strconv.FormatFloat(n, 'g', 17, 64)
}

// value turns the answer of a command into what redis.call returns.
func (r *run) value(a *command.Reply) lua.Value {
	switch a.Kind {
	case command.Nil:
		if r.resp3 {
			return nil
		}
		return false
	case command.OK:
		return field("ok", "OK")
	case command.Word:
		return field("ok", a.Text+string(a.Bytes))
	case command.Int:
		return float64(a.N)
	case command.Array:
		t := &lua.Table{}
		r.Take(64 * int(a.N))
		for i, rest := 1.0, a.Bytes; len(rest) > 0; i++ {
			var one command.Reply
			one, rest = command.Next(rest)
			t.Set(i, r.value(&one))
		}
		return t
	}
	return a.Text + string(a.Bytes)
}

// maxReplyDepth is how deep the tables in an answer may be nested.
const maxReplyDepth = 100

// reply turns what a script returns into its answer, as Redis documents it.
func (r *run) reply(v lua.Value, depth int) command.Reply {
	r.Spend(1)
	switch v := v.(type) {
	case string:
		return command.Reply{Kind: command.Bulk, Bytes: []byte(v)}
	case float64:
		return command.Reply{Kind: command.Int, N: int64(lua.Whole(v))}
	case bool:
		switch {
		case r.resp3:
			return command.Reply{Kind: command.Bool, N: truth(v)}
		case v:
			return command.Reply{Kind: command.Int, N: 1}
		}
	case *lua.Table:
		if depth == maxReplyDepth {
			return command.Reply{Kind: command.Error, Text: "ERR reached lua stack limit"}
		}
		return r.table(v, depth+1)
	}
	return command.Reply{Kind: command.Nil}
}

func truth(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// table answers with a table. Some names in it make it another type than an array.
func (r *run) table(t *lua.Table, depth int) command.Reply {
	if s, ok := t.Get("err").(string); ok {
		return command.Reply{Kind: command.Error, Text: s}
	}
	if s, ok := t.Get("ok").(string); ok {
		return command.Reply{Kind: command.Word, Text: s}
	}
	if n, ok := t.Get("double").(float64); ok {
		return command.Reply{Kind: command.Double, Text: exact(n)}
	}
	if s, ok := t.Get("big_number").(string); ok {
		return command.Reply{Kind: command.BigNumber, Text: s}
	}
	if s, ok := t.Get("verbatim_string").(*lua.Table); ok {
		format, ok1 := s.Get("format").(string)
		text, ok2 := s.Get("string").(string)
		if ok1 && ok2 && len(format) == 3 {
			return command.Reply{Kind: command.Verbatim, Text: format + ":" + text}
		}
	}
	var all command.Folded
	add := func(v lua.Value) {
		one := r.reply(v, depth)
		r.Take(16 + len(one.Text) + len(one.Bytes)) // a table may be in the answer many times
		all.Add(command.List, &one)
	}
	if m, ok := t.Get("map").(*lua.Table); ok {
		m.Pairs(func(k, v lua.Value) bool {
			add(k)
			add(v)
			return true
		})
		all.Kind, all.N = command.Map, all.N/2
		return all.Reply
	}
	if m, ok := t.Get("set").(*lua.Table); ok {
		m.Pairs(func(k, _ lua.Value) bool {
			add(k)
			return true
		})
		all.Kind = command.Members
		return all.Reply
	}
	for i := 1; t.Index(i) != nil; i++ {
		add(t.Index(i))
	}
	all.Kind = command.Array
	return all.Reply
}
