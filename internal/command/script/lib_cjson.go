package script

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// This file implements the "cjson" library for scripts, except for the decoder.

// null is cjson.null, which represents JSON null in decoded data.
var null = &lua.Userdata{Text: "userdata: (nil)"}

const (
	maxJSONDepth = 1000
	// An array is excessively sparse, and cannot be encoded, if its largest index exceeds both sparseFrom
	// and sparseRatio times its number of elements.
	sparseFrom, sparseRatio = 10, 2
)

var jsonLibrary = lua.Library(map[string]func(c lua.Call) []lua.Value{
	"encode": func(c lua.Call) []lua.Value {
		if len(c.Args) != 1 {
			c.ArgError(1, "expected 1 argument")
		}
		j := &c.Host.(*execution).json
		e := jsonEncoder{c: c, b: j.buffer[:0]}
		e.encodeValue(c.Arg(1), 0)
		j.buffer = e.b
		return c.One(c.String(string(e.b)))
	},
	"decode":           decodeJSON,
	"encode_max_depth": func(c lua.Call) []lua.Value { return depthSetting(c, &c.Host.(*execution).json.encodeDepth) },
	"decode_max_depth": func(c lua.Call) []lua.Value { return depthSetting(c, &c.Host.(*execution).json.decodeDepth) },
	"encode_invalid_numbers": func(c lua.Call) []lua.Value {
		j := &c.Host.(*execution).json
		if len(c.Args) > 0 {
			j.allowInvalidNumbers = c.Arg(1) == true
		}
		return c.One(j.allowInvalidNumbers)
	},
	"encode_keep_buffer": func(c lua.Call) []lua.Value { return c.One(c.Arg(1) != false) }, // no effect
}, map[string]lua.Value{"null": null})

// jsonSettings holds the cjson settings. They last for one run, whereas in Redis they persist across
// scripts.
type jsonSettings struct {
	encodeDepth, decodeDepth int
	allowInvalidNumbers      bool   // allow encoding NaN and infinities
	buffer                   []byte // the encoder's, for reuse
}

// depthSetting sets the depth limit if an argument is given, and returns the limit.
func depthSetting(c lua.Call, depth *int) []lua.Value {
	if n := c.IntOr(1, *depth); n < 1 || n > maxJSONDepth {
		c.ArgError(1, "expected integer between 1 and %d", maxJSONDepth)
	} else {
		*depth = n
	}
	return c.One(float64(*depth))
}

type jsonEncoder struct {
	c lua.Call
	b []byte
}

func (e *jsonEncoder) encodeValue(v lua.Value, depth int) {
	e.c.ChargeSteps(1)
	switch v := v.(type) {
	case nil:
		e.b = append(e.b, "null"...)
	case bool:
		e.b = strconv.AppendBool(e.b, v)
	case float64:
		if !e.c.Host.(*execution).json.allowInvalidNumbers && (math.IsNaN(v) || math.IsInf(v, 0)) {
			e.c.Fail("Cannot serialise number: must not be NaN or Inf")
		}
		e.b = append(e.b, lua.FormatNumber(v)...)
	case string:
		e.encodeString(v)
	case *lua.Table:
		if depth == e.c.Host.(*execution).json.encodeDepth {
			e.c.Fail("Cannot serialise, excessive depth (%d)", depth+1)
		}
		e.encodeTable(v, depth+1)
	default:
		if v != null {
			e.c.Fail("Cannot serialise %s: type not supported", lua.TypeName(v))
		}
		e.b = append(e.b, "null"...)
	}
}

// jsonEscapes matches cjson, which escapes more characters than JSON requires.
var jsonEscapes = func() [256]string {
	escapes := [256]string{
		'"': `\"`, '\\': `\\`, '/': `\/`, '\b': `\b`, '\t': `\t`, '\n': `\n`, '\f': `\f`, '\r': `\r`, 127: `\u007f`,
	}
	for c := range ' ' {
		escapes[c] = cmp.Or(escapes[c], fmt.Sprintf(`\u%04x`, c))
	}
	return escapes
}()

func (e *jsonEncoder) encodeString(s string) {
	e.c.ChargeBytes(len(s) + 2)
	e.c.ChargeSteps(len(s) / 16)
	b, from := append(e.b, '"'), 0
	for i := range len(s) {
		if escape := jsonEscapes[s[i]]; escape != "" {
			b, from = append(append(b, s[from:i]...), escape...), i+1
		}
	}
	e.b = append(append(b, s[from:]...), '"')
}

func (e *jsonEncoder) encodeTable(t *lua.Table, depth int) {
	e.c.ChargeBytes(2)
	if n := e.arrayLength(t); n > 0 {
		e.b = append(e.b, '[')
		for i := 1; i <= n; i++ {
			if i > 1 {
				e.b = append(e.b, ',')
			}
			e.encodeValue(t.Index(i), depth)
		}
		e.b = append(e.b, ']')
		return
	}
	e.b = append(e.b, '{')
	first := true
	t.Pairs(func(k, v lua.Value) bool {
		if !first {
			e.b = append(e.b, ',')
		}
		first = false
		name, ok := lua.ToString(k)
		if !ok {
			e.c.Fail("Cannot serialise %s: table key must be a number or string", lua.TypeName(k))
		}
		e.encodeString(name)
		e.b = append(e.b, ':')
		e.encodeValue(v, depth)
		return true
	})
	e.b = append(e.b, '}')
}

// arrayLength returns the table's largest index if it is an array, and 0 otherwise.
func (e *jsonEncoder) arrayLength(t *lua.Table) int {
	e.c.ChargeSteps(t.Size() / 8)
	maxIndex, items := 0, 0
	t.Pairs(func(k, _ lua.Value) bool {
		n, ok := k.(float64)
		if i := lua.ToInt(n); !ok || i < 1 || float64(i) != n {
			maxIndex = 0
			return false
		}
		maxIndex, items = max(maxIndex, lua.ToInt(n)), items+1
		return true
	})
	if maxIndex > sparseFrom && maxIndex > items*sparseRatio {
		e.c.Fail("Cannot serialise table: excessively sparse array")
	}
	return maxIndex
}
