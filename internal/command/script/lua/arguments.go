package lua

import "fmt"

// Has reports whether argument i of a builtin is present and not nil. Arguments are numbered from 1.
func (c Call) Has(i int) bool { return c.Arg(i) != nil }

// Arg returns argument i, or nil if there is none.
func (c Call) Arg(i int) Value { return at(c.Args, i-1) }

// ArgError raises a "bad argument" error for argument i.
func (c Call) ArgError(i int, format string, args ...any) {
	c.Fail("bad argument #%d to '%s' (%s)", i, c.Name, fmt.Sprintf(format, args...))
}

func (c Call) argTypeError(i int, name string) {
	got := "no value"
	if i <= len(c.Args) {
		got = TypeName(c.Arg(i))
	}
	c.ArgError(i, "%s expected, got %s", name, got)
}

// Str returns argument i as a string.
func (c Call) Str(i int) string {
	s, ok := ToString(c.Arg(i))
	if !ok {
		c.argTypeError(i, "string")
	}
	return s
}

// Num returns argument i as a number.
func (c Call) Num(i int) float64 {
	n, ok := ToNumber(c.Arg(i))
	if !ok {
		c.argTypeError(i, "number")
	}
	return n
}

// Int returns argument i as an integer. See ToInt.
func (c Call) Int(i int) int { return ToInt(c.Num(i)) }

// IntOr is like Int, but returns fallback if the argument is absent.
func (c Call) IntOr(i, fallback int) int {
	if !c.Has(i) {
		return fallback
	}
	return c.Int(i)
}

// table returns argument i, which must be a table.
func (c Call) table(i int) *Table {
	t, ok := c.Arg(i).(*Table)
	if !ok {
		c.argTypeError(i, "table")
	}
	return t
}

// ToInt truncates n to an integer. On every platform, an out-of-range value yields the minimum int, as in C
// on amd64.
func ToInt(n float64) int {
	const limit = 1 << 63
	if n >= -limit && n < limit {
		return int(n)
	}
	return -limit
}

// Library returns a read-only table of builtins and constants.
func Library(functions map[string]func(c Call) []Value, constants map[string]Value) *Table {
	t := &Table{ReadOnly: true}
	for _, name := range sortedKeys(functions) {
		t.Set(name, &Builtin{name, functions[name]})
	}
	for _, name := range sortedKeys(constants) {
		t.Set(name, constants[name])
	}
	return t
}
