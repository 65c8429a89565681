package lua

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// Globals returns a new map of the standard library's global variables.
func Globals() map[string]Value {
	g := map[string]Value{
		"_VERSION": "Lua 5.1",
		"string":   stringLibrary, "table": tableLibrary, "math": mathLibrary,
	}
	for _, library := range []map[string]func(c Call) []Value{baseLibrary, loadLibrary} {
		for name, run := range library {
			g[name] = &Builtin{name, run}
		}
	}
	return g
}

var stringLibrary = Library(stringFunctions(), nil)

func init() {
	stringMeta.Set("__index", stringLibrary)
}

var baseLibrary = map[string]func(c Call) []Value{
	"assert": func(c Call) []Value {
		if isTruthy(c.Arg(1)) {
			return c.Args
		}
		if !c.Has(2) {
			c.Fail("assertion failed!")
		}
		c.Fail("%s", c.Str(2))
		return nil
	},
	"error": func(c Call) []Value {
		v := c.Arg(1)
		if s, ok := ToString(v); ok {
			v = c.String(c.where(c.IntOr(2, 1)) + s)
		}
		c.Throw(v)
		return nil
	},
	"pcall": func(c Call) []Value {
		if len(c.Args) == 0 {
			c.ArgError(1, "value expected")
		}
		return c.protectedCall(c.Args[0], c.Args[1:], nil)
	},
	"xpcall": func(c Call) []Value { return c.protectedCall(c.Arg(1), nil, c.Arg(2)) },
	"ipairs": func(c Call) []Value { return []Value{nextElement, c.table(1), 0.0} },
	"pairs":  func(c Call) []Value { return []Value{nextPair, c.table(1), nil} },
	"next":   next,
	"type": func(c Call) []Value {
		if len(c.Args) == 0 {
			c.ArgError(1, "value expected")
		}
		return c.One(TypeName(c.Arg(1)))
	},
	"tostring": func(c Call) []Value {
		if len(c.Args) == 0 {
			c.ArgError(1, "value expected")
		}
		return c.One(c.toDisplayString(c.Arg(1)))
	},
	"tonumber": toNumber,
	"rawequal": func(c Call) []Value { return c.One(c.Arg(1) == c.Arg(2)) },
	"rawget":   func(c Call) []Value { return c.One(c.table(1).Get(c.Arg(2))) },
	"rawset": func(c Call) []Value {
		c.SetRaw(c.table(1), c.Arg(2), c.Arg(3))
		return c.One(c.Arg(1))
	},
	"getmetatable": func(c Call) []Value {
		m := metaOf(c.Arg(1))
		if m == nil {
			return c.One(nil)
		}
		if hidden := m.Get("__metatable"); hidden != nil {
			return c.One(hidden)
		}
		return c.One(m)
	},
	"setmetatable":   setMetatable,
	"select":         selectArgs,
	"unpack":         unpack,
	"collectgarbage": func(c Call) []Value { return c.One(0.0) },
}

var (
	nextPair    = &Builtin{"next", next}
	nextElement = &Builtin{"ipairs", func(c Call) []Value {
		i := c.Int(2) + 1
		v := c.table(1).Index(i)
		if v == nil {
			return nil
		}
		return []Value{Number(float64(i)), v}
	}}
)

func next(c Call) []Value {
	k, v, steps, ok := c.table(1).Next(c.Arg(2))
	if !ok {
		c.Fail("invalid key to 'next'")
	}
	c.ChargeSteps(steps / 8)
	if k == nil {
		return c.One(nil)
	}
	return []Value{k, v}
}

// protectedCall implements pcall and xpcall. If handler is not nil, it is called with the error.
func (c Call) protectedCall(fn Value, args []Value, handler Value) []Value {
	results, err := c.try(fn, args)
	if err == nil {
		c.ChargeBytes(16 * len(results))
		return append([]Value{true}, results...)
	}
	if handler != nil {
		return append([]Value{false}, c.call(handler, []Value{err.Value})...)
	}
	// Redis raises some errors as tables that used to be strings, and its pcall converts them back for
	// compatibility.
	if t, ok := err.Value.(*Table); ok {
		if text, ok := t.Get("err").(string); ok {
			return []Value{false, text}
		}
	}
	return []Value{false, err.Value}
}

// toDisplayString implements tostring. All tables have the same text, because results must not depend on
// memory addresses.
func (vm *VM) toDisplayString(v Value) string {
	if m := vm.metamethod(v, "__tostring"); m != nil {
		s, _ := ToString(at(vm.call(m, []Value{v}), 0))
		return s
	}
	switch v := v.(type) {
	case string:
		return v
	case float64:
		return vm.String(FormatNumber(v))
	case bool:
		return strconv.FormatBool(v)
	case nil:
		return "nil"
	case *Userdata:
		return v.Text
	}
	return TypeName(v) + ": 0x0"
}

func toNumber(c Call) []Value {
	base := c.IntOr(2, 10)
	if base == 10 {
		if len(c.Args) == 0 {
			c.ArgError(1, "value expected")
		}
		if n, ok := ToNumber(c.Arg(1)); ok {
			return c.One(n)
		}
		return c.One(nil)
	}
	if base < 2 || base > 36 {
		c.ArgError(2, "base out of range")
	}
	s := strings.ToLower(strings.Trim(c.Str(1), " \t\n\v\f\r"))
	if base == 16 {
		s = strings.TrimPrefix(s, "0x")
	}
	n, err := strconv.ParseUint(strings.TrimPrefix(s, "-"), base, 64)
	switch {
	case err != nil:
		return c.One(nil)
	case s[0] == '-':
		return c.One(-float64(n))
	}
	return c.One(float64(n))
}

func setMetatable(c Call) []Value {
	t := c.table(1)
	m, ok := c.Arg(2).(*Table)
	switch {
	case !ok && (c.Arg(2) != nil || len(c.Args) < 2):
		c.ArgError(2, "nil or table expected")
	case t.ReadOnly:
		c.Fail(errReadOnly)
	case t.meta != nil && t.meta.Get("__metatable") != nil:
		c.Fail("cannot change a protected metatable")
	}
	t.meta = m
	return c.One(t)
}

func selectArgs(c Call) []Value {
	if c.Arg(1) == "#" {
		return c.One(float64(len(c.Args) - 1))
	}
	n := c.Int(1)
	if n < 0 {
		n += len(c.Args)
	}
	switch {
	case n < 1:
		c.ArgError(1, "index out of range")
	case n >= len(c.Args):
		return nil
	}
	return c.Args[n:]
}

// maxResults limits the number of values that unpack returns, as in the reference implementation.
const maxResults = 8000

func unpack(c Call) []Value {
	t, from := c.table(1), c.IntOr(2, 1)
	to := c.IntOr(3, t.Len())
	if from > to {
		return nil
	}
	if n := uint(to) - uint(from); n >= maxResults {
		c.Fail("too many results to unpack")
	}
	c.ChargeBytes(16 * (to - from + 1))
	list := make([]Value, 0, to-from+1)
	for i := from; i <= to; i++ {
		list = append(list, t.Index(i))
	}
	c.ChargeSteps(len(list) / 8)
	return list
}
