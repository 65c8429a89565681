package lua

import (
	"slices"
	"strings"
)

var tableLibrary = Library(map[string]func(c Call) []Value{
	"concat": tableConcat,
	"insert": tableInsert,
	"remove": tableRemove,
	"sort":   tableSort,
	"getn":   func(c Call) []Value { return c.One(float64(c.table(1).Len())) },
	"maxn": func(c Call) []Value {
		t := c.table(1)
		limit := float64(t.Len())
		c.ChargeSteps(len(t.entries) / 8)
		for _, e := range t.entries {
			if n, ok := e.key.(float64); ok && e.value != nil {
				limit = max(limit, n)
			}
		}
		return c.One(limit)
	},
	"foreach": func(c Call) []Value {
		t, fn := c.table(1), c.Arg(2)
		for k, v, _, _ := t.Next(nil); k != nil; k, v, _, _ = t.Next(k) {
			if got := at(c.call(fn, []Value{k, v}), 0); got != nil {
				return c.One(got)
			}
		}
		return nil
	},
	"foreachi": func(c Call) []Value {
		t, fn := c.table(1), c.Arg(2)
		for i := 1; i <= t.Len(); i++ {
			if got := at(c.call(fn, []Value{float64(i), t.Index(i)}), 0); got != nil {
				return c.One(got)
			}
		}
		return nil
	},
}, nil)

func tableConcat(c Call) []Value {
	t, sep := c.table(1), ""
	if c.Has(2) {
		sep = c.Str(2)
	}
	from := c.IntOr(3, 1)
	to := c.IntOr(4, t.Len())
	var b strings.Builder
	for i := from; i <= to; i++ {
		s, ok := ToString(t.Index(i))
		if !ok {
			c.Fail("invalid value (%s) at index %d in table for 'concat'", TypeName(t.Index(i)), i)
		}
		c.ChargeSteps(1)
		c.ChargeBytes(len(s) + len(sep))
		if b.WriteString(s); i < to {
			b.WriteString(sep)
		}
	}
	return c.One(b.String())
}

func tableInsert(c Call) []Value {
	t := c.table(1)
	n := t.Len()
	switch len(c.Args) {
	case 2:
		c.SetRaw(t, Number(float64(n+1)), c.Arg(2))
		return nil
	case 3:
	default:
		c.Fail("wrong number of arguments to 'insert'")
	}
	i, v := c.Int(2), c.Arg(3)
	if i < 1 || i > n || t.ReadOnly {
		c.SetRaw(t, float64(i), v)
		return nil
	}
	c.ChargeSteps((n - i) / 64)
	last := t.array[n-1]
	copy(t.array[i:], t.array[i-1:n-1])
	t.array[i-1] = v
	c.SetRaw(t, float64(n+1), last)
	return nil
}

func tableRemove(c Call) []Value {
	t := c.table(1)
	n := t.Len()
	i := c.IntOr(2, n)
	if i < 1 || i > n {
		return nil
	}
	if t.ReadOnly {
		c.Fail(errReadOnly)
	}
	c.ChargeSteps((n - i) / 64)
	v := t.array[i-1]
	copy(t.array[i-1:], t.array[i:])
	t.Set(float64(n), nil)
	return c.One(v)
}

func tableSort(c Call) []Value {
	t, before := c.table(1), c.Arg(2)
	if t.ReadOnly {
		c.Fail(errReadOnly)
	}
	less := c.less
	if before != nil {
		less = func(a, b Value) bool { return isTruthy(at(c.call(before, []Value{a, b}), 0)) }
	}
	list := slices.Clone(t.array) // the function may change the table
	c.ChargeBytes(16 * len(list))
	slices.SortFunc(list, func(a, b Value) int {
		c.ChargeSteps(1)
		switch {
		case less(a, b):
			return -1
		case less(b, a):
			return 1
		}
		return 0
	})
	for i, v := range list {
		c.SetRaw(t, float64(i+1), v)
	}
	return nil
}
