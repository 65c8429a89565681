package lua

import "strings"

// matcher matches a Lua pattern, which is no regular expression. Every step counts, for some
// patterns take exponential time.
type matcher struct {
	vm       *VM
	s, p     string
	captures []capture
	depth    int
	work     int
}

// capture is what a pair of parentheses has matched.
type capture struct{ from, length int }

const (
	open     = -1 // the length of a capture whose end is not found yet
	position = -2 // the length of a capture that is only a position

	maxCaptures     = 32
	maxPatternDepth = 200
)

// match matches the pattern from pi on with the string from si on. It returns the end of the match,
// or -1.
func (m *matcher) match(si, pi int) int {
	if m.depth == 0 {
		m.captures = m.captures[:0]
	}
	if m.depth++; m.depth > maxPatternDepth {
		m.vm.Fail("pattern too complex")
	}
	end := m.items(si, pi)
	m.depth--
	return end
}

func (m *matcher) tick() {
	if m.work++; m.work%4 == 0 {
		m.vm.Spend(1)
	}
}

func (m *matcher) items(si, pi int) int {
	for pi < len(m.p) {
		m.tick()
		switch {
		case m.p[pi] == '(':
			return m.begin(si, pi)
		case m.p[pi] == ')':
			return m.end(si, pi)
		case m.p[pi] == '$' && pi+1 == len(m.p):
			if si == len(m.s) {
				return si
			}
			return -1
		case m.p[pi] == '%' && pi+1 < len(m.p) && m.p[pi+1] == 'b':
			if si = m.balance(si, pi+2); si < 0 {
				return -1
			}
			pi += 4
			continue
		case m.p[pi] == '%' && pi+1 < len(m.p) && m.p[pi+1] == 'f':
			next := m.classEnd(pi + 2)
			if !m.frontier(si, pi+2, next) {
				return -1
			}
			pi = next
			continue
		case m.p[pi] == '%' && pi+1 < len(m.p) && m.p[pi+1] >= '0' && m.p[pi+1] <= '9':
			if si = m.again(si, m.p[pi+1]); si < 0 {
				return -1
			}
			pi += 2
			continue
		}
		next := m.classEnd(pi)
		if next < len(m.p) {
			switch m.p[next] {
			case '?':
				if m.fits(si, pi, next) {
					if end := m.match(si+1, next+1); end >= 0 {
						return end
					}
				}
				pi = next + 1
				continue
			case '*':
				return m.longest(si, pi, next)
			case '+':
				if !m.fits(si, pi, next) {
					return -1
				}
				return m.longest(si+1, pi, next)
			case '-':
				return m.shortest(si, pi, next)
			}
		}
		if !m.fits(si, pi, next) {
			return -1
		}
		si, pi = si+1, next
	}
	return si
}

func (m *matcher) longest(si, pi, next int) int {
	n := 0
	for m.fits(si+n, pi, next) {
		m.tick()
		n++
	}
	for ; n >= 0; n-- {
		if end := m.match(si+n, next+1); end >= 0 {
			return end
		}
	}
	return -1
}

func (m *matcher) shortest(si, pi, next int) int {
	for {
		if end := m.match(si, next+1); end >= 0 {
			return end
		}
		if !m.fits(si, pi, next) {
			return -1
		}
		si++
	}
}

func (m *matcher) begin(si, pi int) int {
	if len(m.captures) >= maxCaptures {
		m.vm.Fail("too many captures")
	}
	c, next := capture{si, open}, pi+1
	if next < len(m.p) && m.p[next] == ')' {
		c.length, next = position, next+1
	}
	n := len(m.captures)
	m.captures = append(m.captures, c)
	end := m.match(si, next)
	if end < 0 {
		m.captures = m.captures[:n]
	}
	return end
}

func (m *matcher) end(si, pi int) int {
	for i := len(m.captures) - 1; i >= 0; i-- {
		if c := &m.captures[i]; c.length == open {
			c.length = si - c.from
			end := m.match(si, pi+1)
			if end < 0 {
				m.captures[i].length = open
			}
			return end
		}
	}
	m.vm.Fail("invalid pattern capture")
	return -1
}

// balance matches %bxy: from an x to the y that belongs to it.
func (m *matcher) balance(si, pi int) int {
	if pi+1 >= len(m.p) {
		m.vm.Fail("unbalanced pattern")
	}
	if si >= len(m.s) || m.s[si] != m.p[pi] {
		return -1
	}
	for deep := 1; ; {
		m.tick()
		if si++; si >= len(m.s) {
			return -1
		}
		switch m.s[si] {
		case m.p[pi+1]:
			if deep--; deep == 0 {
				return si + 1
			}
		case m.p[pi]:
			deep++
		}
	}
}

// frontier matches %f[set]: the place where the set begins.
func (m *matcher) frontier(si, pi, next int) bool {
	if pi >= len(m.p) || m.p[pi] != '[' {
		m.vm.Fail("missing '[' after '%%f' in pattern")
	}
	var before, here byte
	if si > 0 {
		before = m.s[si-1]
	}
	if si < len(m.s) {
		here = m.s[si]
	}
	return !m.inSet(before, pi, next-1) && m.inSet(here, pi, next-1)
}

// again matches %1 to %9: what that capture has matched.
func (m *matcher) again(si int, digit byte) int {
	i := int(digit) - '1'
	if i < 0 || i >= len(m.captures) || m.captures[i].length == open {
		m.vm.Fail("invalid capture index")
	}
	c := m.captures[i]
	text := m.s[c.from : c.from+max(0, c.length)]
	m.vm.Spend(len(text) / 64)
	if strings.HasPrefix(m.s[si:], text) {
		return si + len(text)
	}
	return -1
}

// classEnd returns where the single character or set at pi ends.
func (m *matcher) classEnd(pi int) int {
	if pi >= len(m.p) {
		return pi
	}
	c := m.p[pi]
	pi++
	switch c {
	case '%':
		if pi == len(m.p) {
			m.vm.Fail("malformed pattern (ends with '%%')")
		}
		return pi + 1
	case '[':
		if pi < len(m.p) && m.p[pi] == '^' {
			pi++
		}
		for first := true; first || pi < len(m.p) && m.p[pi] != ']'; first = false {
			if pi >= len(m.p) {
				break
			}
			if m.p[pi] == '%' {
				pi++
			}
			pi++
			m.tick()
		}
		if pi >= len(m.p) {
			m.vm.Fail("malformed pattern (missing ']')")
		}
		return pi + 1
	}
	return pi
}

// fits reports whether the character at si belongs to the class between pi and next.
func (m *matcher) fits(si, pi, next int) bool {
	if si >= len(m.s) {
		return false
	}
	switch c := m.s[si]; m.p[pi] {
	case '.':
		return true
	case '%':
		return inClass(c, m.p[pi+1])
	case '[':
		return m.inSet(c, pi, next-1)
	default:
		return m.p[pi] == c
	}
}

// inSet reports whether c belongs to the set whose brackets are at pi and last.
func (m *matcher) inSet(c byte, pi, last int) bool {
	inside := true
	if pi++; m.p[pi] == '^' {
		inside = false
		pi++
	}
	for ; pi < last; pi++ {
		m.tick()
		switch {
		case m.p[pi] == '%':
			if pi++; inClass(c, m.p[pi]) {
				return inside
			}
		case pi+2 < last && m.p[pi+1] == '-':
			if m.p[pi] <= c && c <= m.p[pi+2] {
				return inside
			}
			pi += 2
		case m.p[pi] == c:
			return inside
		}
	}
	return !inside
}

// inClass reports whether c belongs to a class such as %a. An upper case letter means all others.
func inClass(c, class byte) bool {
	letter := c|0x20 >= 'a' && c|0x20 <= 'z'
	digit := c >= '0' && c <= '9'
	var in bool
	switch class | 0x20 {
	case 'a':
		in = letter
	case 'd':
		in = digit
	case 'l':
		in = c >= 'a' && c <= 'z'
	case 'u':
		in = c >= 'A' && c <= 'Z'
	case 's':
		in = c == ' ' || c >= '\t' && c <= '\r'
	case 'w':
		in = letter || digit
	case 'x':
		in = digit || c|0x20 >= 'a' && c|0x20 <= 'f'
	case 'p':
		in = c > ' ' && c < 0x7f && !letter && !digit
	case 'c':
		in = c < ' ' || c == 0x7f
	case 'z':
		in = c == 0
	default:
		return class == c
	}
	if class&0x20 == 0 {
		return !in
	}
	return in
}

// results returns the captures. If there are none and whole is true, it returns the whole match.
func (m *matcher) results(from, end int, whole bool) []Value {
	n := len(m.captures)
	if n == 0 && whole {
		n = 1
	}
	list := make([]Value, n)
	for i := range list {
		list[i] = m.capture(i, from, end)
	}
	return list
}

func (m *matcher) capture(i, from, end int) Value {
	if i >= len(m.captures) {
		if i > 0 {
			m.vm.Fail("invalid capture index")
		}
		return m.s[from:end]
	}
	c := m.captures[i]
	switch c.length {
	case open:
		m.vm.Fail("unfinished capture")
	case position:
		return float64(c.from + 1)
	}
	return m.s[c.from : c.from+c.length]
}
