package script

import (
	"math"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// null is cjson.null: what stands for null in a decoded text.
var null = &lua.Token{Text: "userdata: (nil)"}

const (
	maxJSONDepth = 1000
	// A table whose largest index is above sparseFrom, and above sparseRatio times the number of
	// its elements, is no array.
	sparseFrom, sparseRatio = 10, 2
)

var jsonLibrary = lua.Library(map[string]func(c lua.Call) []lua.Value{
	"encode": func(c lua.Call) []lua.Value {
		if len(c.Args) != 1 {
			c.Bad(1, "expected 1 argument")
		}
		e := jsonEncoder{c: c}
		e.value(c.Arg(1), 0)
		return c.One(c.String(e.b.String()))
	},
	"decode":           decodeJSON,
	"encode_max_depth": func(c lua.Call) []lua.Value { return depthOf(c, &c.Host.(*run).json.encodeDepth) },
	"decode_max_depth": func(c lua.Call) []lua.Value { return depthOf(c, &c.Host.(*run).json.decodeDepth) },
	"encode_invalid_numbers": func(c lua.Call) []lua.Value {
		j := &c.Host.(*run).json
		if len(c.Args) > 0 {
			j.invalid = c.Arg(1) == true
		}
		return c.One(j.invalid)
	},
	"encode_keep_buffer": func(c lua.Call) []lua.Value { return c.One(c.Arg(1) != false) }, // changes nothing here
}, map[string]lua.Value{"null": null})

// jsonSettings are those that a script can change, for itself. In Redis they stay for all.
type jsonSettings struct {
	encodeDepth, decodeDepth int
	invalid                  bool // numbers that JSON does not have are written
}

// depthOf changes the setting if there is an argument, and returns it.
func depthOf(c lua.Call, depth *int) []lua.Value {
	if n := c.IntOr(1, *depth); n < 1 || n > maxJSONDepth {
		c.Bad(1, "expected integer between 1 and %d", maxJSONDepth)
	} else {
		*depth = n
	}
	return c.One(float64(*depth))
}

type jsonEncoder struct {
	c lua.Call
	b strings.Builder
}

func (e *jsonEncoder) value(v lua.Value, depth int) {
	e.c.Spend(1)
	switch v := v.(type) {
	case nil:
		e.b.WriteString("null")
	case bool:
		e.b.WriteString(strconv.FormatBool(v))
	case float64:
		if !e.c.Host.(*run).json.invalid && (math.IsNaN(v) || math.IsInf(v, 0)) {
			e.c.Fail("Cannot serialise number: must not be NaN or Inf")
		}
		e.b.WriteString(lua.FormatNumber(v))
	case string:
		e.text(v)
	case *lua.Table:
		if depth == e.c.Host.(*run).json.encodeDepth {
			e.c.Fail("Cannot serialise, excessive depth (%d)", depth+1)
		}
		e.table(v, depth+1)
	default:
		if v != null {
			e.c.Fail("Cannot serialise %s: type not supported", lua.TypeName(v))
		}
		e.b.WriteString("null")
	}
}

// jsonEscapes are written as cjson does it, with more of them than JSON needs.
var jsonEscapes = map[byte]string{
	'"': `\"`, '\\': `\\`, '/': `\/`, '\b': `\b`, '\t': `\t`, '\n': `\n`, '\f': `\f`, '\r': `\r`, 127: `\u007f`,
}

func (e *jsonEncoder) text(s string) {
	e.c.Take(len(s) + 2)
	e.c.Spend(len(s) / 16)
	e.b.WriteByte('"')
	for i := range len(s) {
		switch c := s[i]; {
		case jsonEscapes[c] != "":
			e.b.WriteString(jsonEscapes[c])
		case c < ' ':
			const hex = "0123456789abcdef"
			e.b.WriteString(`\u00` + string([]byte{hex[c>>4], hex[c&15]}))
		default:
			e.b.WriteByte(c)
		}
	}
	e.b.WriteByte('"')
}

func (e *jsonEncoder) table(t *lua.Table, depth int) {
	e.c.Take(2)
	if n := e.length(t); n > 0 {
		e.b.WriteByte('[')
		for i := 1; i <= n; i++ {
			if i > 1 {
				e.b.WriteByte(',')
			}
			e.value(t.Index(i), depth)
		}
		e.b.WriteByte(']')
		return
	}
	e.b.WriteByte('{')
	first := true
	t.Pairs(func(k, v lua.Value) bool {
		if !first {
			e.b.WriteByte(',')
		}
		first = false
		name, ok := lua.ToString(k)
		if !ok {
			e.c.Fail("Cannot serialise %s: table key must be a number or string", lua.TypeName(k))
		}
		e.text(name)
		e.b.WriteByte(':')
		e.value(v, depth)
		return true
	})
	e.b.WriteByte('}')
}

// length is how many elements the table has if it is an array, else 0.
func (e *jsonEncoder) length(t *lua.Table) int {
	e.c.Spend(t.Size() / 8)
	most, items := 0, 0
	t.Pairs(func(k, _ lua.Value) bool {
		n, ok := k.(float64)
		if i := lua.Whole(n); !ok || i < 1 || float64(i) != n {
			most = 0
			return false
		}
		most, items = max(most, lua.Whole(n)), items+1
		return true
	})
	if most > sparseFrom && most > items*sparseRatio {
		e.c.Fail("Cannot serialise table: excessively sparse array")
	}
	return most
}
