package lua

import (
	"strings"
)

// stringFunctions returns the builtins of the "string" library.
func stringFunctions() map[string]func(c Call) []Value {
	return map[string]func(c Call) []Value{
		"len":   func(c Call) []Value { return c.One(float64(len(c.Str(1)))) },
		"lower": func(c Call) []Value { return c.One(c.String(shiftBytes(c.Str(1), 'A', 'Z', 'a'-'A'))) },
		"upper": func(c Call) []Value { return c.One(c.String(shiftBytes(c.Str(1), 'a', 'z', 'A'-'a'))) },
		"reverse": func(c Call) []Value {
			b := []byte(c.String(c.Str(1)))
			for i, j := 0, len(b)-1; i < j; i, j = i+1, j-1 {
				b[i], b[j] = b[j], b[i]
			}
			return c.One(string(b))
		},
		"dump": func(c Call) []Value {
			if _, ok := c.Arg(1).(*function); !ok {
				c.Fail("unable to dump given function")
			}
			return c.One(bytecodeSignature)
		},
		"rep": func(c Call) []Value {
			s, n := c.Str(1), max(0, c.Int(2))
			if len(s) > 0 && n > (1<<40)/len(s) {
				c.ChargeBytes(1 << 40)
			}
			c.ChargeBytes(len(s) * n)
			if s == "" {
				return c.One("")
			}
			return c.One(strings.Repeat(s, n))
		},
		"sub": func(c Call) []Value {
			s := c.Str(1)
			from, to := sliceBounds(len(s), c.Int(2), c.IntOr(3, -1))
			return c.One(s[from:to])
		},
		"byte": func(c Call) []Value {
			s, i := c.Str(1), c.IntOr(2, 1)
			from, to := sliceBounds(len(s), i, c.IntOr(3, i))
			if to-from >= maxResults {
				c.Fail("string slice too long")
			}
			var list []Value
			for ; from < to; from++ {
				list = append(list, float64(s[from]))
			}
			return list
		},
		"char": func(c Call) []Value {
			b := make([]byte, len(c.Args))
			for i := range c.Args {
				n := c.Int(i + 1)
				if n < 0 || n > 255 {
					c.ArgError(i+1, "invalid value")
				}
				b[i] = byte(n)
			}
			return c.One(c.String(string(b)))
		},
		"format": format,
		"find":   func(c Call) []Value { return find(c, true) },
		"match":  func(c Call) []Value { return find(c, false) },
		"gmatch": gmatch, "gfind": gmatch,
		"gsub": gsub,
	}
}

// shiftBytes adds add to every byte of s in the range [from, to].
func shiftBytes(s string, from, to byte, add int) string {
	b := []byte(s)
	for i, c := range b {
		if c >= from && c <= to {
			b[i] = byte(int(c) + add)
		}
	}
	return string(b)
}

// sliceBounds converts Lua positions, which are 1-based, inclusive and possibly negative, to slice bounds.
func sliceBounds(length, i, j int) (from, to int) {
	if i < 0 {
		i = max(i+length+1, 1)
	}
	if j < 0 {
		j += length + 1
	}
	i, j = max(i, 1), min(j, length)
	if i > j {
		return 0, 0
	}
	return i - 1, j
}

// searchStart returns the 0-based start offset given by argument i.
func searchStart(c Call, i, length int) int {
	from := c.IntOr(i, 1)
	if from < 0 {
		from += length + 1
	}
	return min(max(from-1, 0), length)
}

// patternSpecials are the metacharacters of Lua patterns.
const patternSpecials = "^$*+?.([%-"

func find(c Call, positions bool) []Value {
	s, pattern := c.Str(1), c.Str(2)
	from := searchStart(c, 3, len(s))
	if positions && (isTruthy(c.Arg(4)) || !strings.ContainsAny(pattern, patternSpecials)) {
		c.ChargeSteps((len(s) - from) / 64)
		at := strings.Index(s[from:], pattern)
		if at < 0 {
			return c.One(nil)
		}
		return []Value{float64(from + at + 1), float64(from + at + len(pattern))}
	}
	m := matcher{vm: c.VM, s: s, p: pattern}
	anchored := strings.HasPrefix(pattern, "^")
	for ; from <= len(s); from++ {
		if end := m.match(from, boolToInt(anchored)); end >= 0 {
			if positions {
				return append([]Value{float64(from + 1), float64(end)}, m.results(from, end, false)...)
			}
			return m.results(from, end, true)
		}
		if anchored {
			break
		}
	}
	return c.One(nil)
}

func gmatch(c Call) []Value {
	s, pattern, from := c.Str(1), c.Str(2), 0
	return c.One(&Builtin{"gmatch_aux", func(c Call) []Value {
		m := matcher{vm: c.VM, s: s, p: pattern}
		for ; from <= len(s); from++ {
			if end := m.match(from, 0); end >= 0 {
				begin := from
				from = end + boolToInt(end == begin)
				return m.results(begin, end, true)
			}
		}
		return c.One(nil)
	}})
}

func gsub(c Call) []Value {
	s, pattern, by := c.Str(1), c.Str(2), c.Arg(3)
	switch by.(type) {
	case string, float64, *Table, *function, *Builtin:
	default:
		c.ArgError(3, "string/function/table expected")
	}
	limit := c.IntOr(4, len(s)+1)
	m := matcher{vm: c.VM, s: s, p: pattern}
	anchored := strings.HasPrefix(pattern, "^")
	var b strings.Builder
	c.ChargeBytes(len(s))
	from, done := 0, 0
	for done < limit {
		end := m.match(from, boolToInt(anchored))
		if end >= 0 {
			done++
			r := m.replacement(by, from, end)
			c.ChargeBytes(len(r))
			b.WriteString(r)
		}
		if end > from {
			from = end
		} else if from < len(s) {
			b.WriteByte(s[from])
			from++
		} else {
			break
		}
		if anchored {
			break
		}
	}
	b.WriteString(s[min(from, len(s)):])
	return []Value{b.String(), float64(done)}
}

// replacement returns the text that gsub substitutes for a match.
func (m *matcher) replacement(by Value, from, end int) string {
	var v Value
	switch by := by.(type) {
	case *Table:
		v = m.vm.index(by, m.results(from, end, true)[0], "")
	case *function, *Builtin:
		v = at(m.vm.call(by, m.results(from, end, true)), 0)
	default:
		s, _ := ToString(by)
		return m.expand(s, from, end)
	}
	if !isTruthy(v) {
		return m.s[from:end]
	}
	s, ok := ToString(v)
	if !ok {
		m.vm.Fail("invalid replacement value (a %s)", TypeName(v))
	}
	return s
}

// expand substitutes %0 to %9 in a replacement string.
func (m *matcher) expand(text string, from, end int) string {
	if !strings.Contains(text, "%") {
		return text
	}
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] != '%' || i+1 == len(text) {
			b.WriteByte(text[i])
			continue
		}
		i++
		switch d := text[i]; {
		case d == '0':
			m.vm.ChargeBytes(end - from)
			b.WriteString(m.s[from:end])
		case d >= '1' && d <= '9':
			s, _ := ToString(m.capture(int(d-'1'), from, end))
			m.vm.ChargeBytes(len(s))
			b.WriteString(s)
		default:
			b.WriteByte(d)
		}
	}
	return b.String()
}
