package lua

import "fmt"

// Has reports whether there is an argument i that is not nil. Arguments are counted from 1.
func (c Call) Has(i int) bool { return c.Arg(i) != nil }

// Arg returns argument i, or nil if there is none.
func (c Call) Arg(i int) Value { return at(c.Args, i-1) }

// Bad throws that argument i can't be used.
func (c Call) Bad(i int, format string, args ...any) {
	c.Fail("bad argument #%d to '%s' (%s)", i, c.Name, fmt.Sprintf(format, args...))
}

func (c Call) wants(i int, what string) {
	got := "no value"
	if i <= len(c.Args) {
		got = TypeName(c.Arg(i))
	}
	c.Bad(i, "%s expected, got %s", what, got)
}

// Str returns argument i as a string.
func (c Call) Str(i int) string {
	s, ok := ToString(c.Arg(i))
	if !ok {
		c.wants(i, "string")
	}
	return s
}

// Num returns argument i as a number.
func (c Call) Num(i int) float64 {
	n, ok := ToNumber(c.Arg(i))
	if !ok {
		c.wants(i, "number")
	}
	return n
}

// Int returns argument i as a whole number. What does not fit becomes the least one, as in C on
// amd64.
func (c Call) Int(i int) int { return Whole(c.Num(i)) }

// IntOr is like Int, with a value for an argument that is absent.
func (c Call) IntOr(i, otherwise int) int {
	if !c.Has(i) {
		return otherwise
	}
	return c.Int(i)
}

// table returns argument i, which must be a table.
func (c Call) table(i int) *Table {
	t, ok := c.Arg(i).(*Table)
	if !ok {
		c.wants(i, "table")
	}
	return t
}

// Whole cuts off the fraction of a number. What does not fit into an int becomes the least one, on
// every machine.
func Whole(n float64) int {
	const limit = 1 << 63
	if n >= -limit && n < limit {
		return int(n)
	}
	return -limit
}

// Library makes a table of builtins that nobody can change.
func Library(functions map[string]func(c Call) []Value, constants map[string]Value) *Table {
	t := &Table{Fixed: true}
	for _, name := range sorted(functions) {
		t.Set(name, &Builtin{name, functions[name]})
	}
	for _, name := range sorted(constants) {
		t.Set(name, constants[name])
	}
	return t
}
