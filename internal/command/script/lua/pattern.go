package lua

import "strings"

// matcher is a backtracking matcher for Lua patterns. Its steps count against the operation limit, because
// some patterns take exponential time.
type matcher struct {
	vm       *VM
	subject  Value
	s, p     string // the subject and the pattern
	captures []capture
	depth    int
	work     int
}

// capture is the span matched by a parenthesized subpattern.
type capture struct{ from, length int }

const (
	captureOpen     = -1 // length of a capture that is not closed yet
	capturePosition = -2 // length of a position capture, "()"

	maxCaptures     = 32
	maxPatternDepth = 5000
)

// match matches p[pi:] against s[si:]. It returns the end of the match, or -1.
func (m *matcher) match(si, pi int) int {
	if m.depth == 0 {
		m.captures = m.captures[:0]
	}
	if m.depth++; m.depth > maxPatternDepth {
		m.vm.Fail("pattern too complex")
	}
	m.vm.ChargeRecursion(m.depth)
	end := m.matchItems(si, pi)
	m.depth--
	return end
}

func (m *matcher) chargeStep() {
	if m.work++; m.work%4 == 0 {
		m.vm.ChargeSteps(1)
	}
}

func (m *matcher) matchItems(si, pi int) int {
	for pi < len(m.p) {
		m.chargeStep()
		switch {
		case m.p[pi] == '(':
			return m.openCapture(si, pi)
		case m.p[pi] == ')':
			return m.closeCapture(si, pi)
		case m.p[pi] == '$' && pi+1 == len(m.p):
			if si == len(m.s) {
				return si
			}
			return -1
		case m.p[pi] == '%' && pi+1 < len(m.p) && m.p[pi+1] == 'b':
			if si = m.matchBalance(si, pi+2); si < 0 {
				return -1
			}
			pi += 4
			continue
		case m.p[pi] == '%' && pi+1 < len(m.p) && m.p[pi+1] == 'f':
			if byteAt(m.p, pi+2) != '[' {
				m.vm.Fail("missing '[' after '%%f' in pattern")
			}
			next := m.classEnd(pi + 2)
			if !m.matchFrontier(si, pi+2, next) {
				return -1
			}
			pi = next
			continue
		case m.p[pi] == '%' && pi+1 < len(m.p) && m.p[pi+1] >= '0' && m.p[pi+1] <= '9':
			if si = m.matchBackReference(si, m.p[pi+1]); si < 0 {
				return -1
			}
			pi += 2
			continue
		}
		next := m.classEnd(pi)
		if next < len(m.p) {
			switch m.p[next] {
			case '?':
				if m.matchesClass(si, pi, next) {
					if end := m.match(si+1, next+1); end >= 0 {
						return end
					}
				}
				pi = next + 1
				continue
			case '*':
				return m.matchGreedy(si, pi, next)
			case '+':
				if !m.matchesClass(si, pi, next) {
					return -1
				}
				return m.matchGreedy(si+1, pi, next)
			case '-':
				return m.matchLazy(si, pi, next)
			}
		}
		if !m.matchesClass(si, pi, next) {
			return -1
		}
		si, pi = si+1, next
	}
	return si
}

func (m *matcher) matchGreedy(si, pi, next int) int {
	n := 0
	for m.matchesClass(si+n, pi, next) {
		m.chargeStep()
		n++
	}
	for ; n >= 0; n-- {
		if end := m.match(si+n, next+1); end >= 0 {
			return end
		}
	}
	return -1
}

func (m *matcher) matchLazy(si, pi, next int) int {
	for {
		if end := m.match(si, next+1); end >= 0 {
			return end
		}
		if !m.matchesClass(si, pi, next) {
			return -1
		}
		si++
	}
}

func (m *matcher) openCapture(si, pi int) int {
	if len(m.captures) >= maxCaptures {
		m.vm.Fail("too many captures")
	}
	c, next := capture{si, captureOpen}, pi+1
	if next < len(m.p) && m.p[next] == ')' {
		c.length, next = capturePosition, next+1
	}
	n := len(m.captures)
	m.captures = append(m.captures, c)
	end := m.match(si, next)
	if end < 0 {
		m.captures = m.captures[:n]
	}
	return end
}

func (m *matcher) closeCapture(si, pi int) int {
	for i := len(m.captures) - 1; i >= 0; i-- {
		if c := &m.captures[i]; c.length == captureOpen {
			c.length = si - c.from
			end := m.match(si, pi+1)
			if end < 0 {
				m.captures[i].length = captureOpen
			}
			return end
		}
	}
	m.vm.Fail("invalid pattern capture")
	return -1
}

// matchBalance matches %bxy: text from an x to its balancing y.
func (m *matcher) matchBalance(si, pi int) int {
	if pi+1 >= len(m.p) {
		m.vm.Fail("unbalanced pattern")
	}
	if si >= len(m.s) || m.s[si] != m.p[pi] {
		return -1
	}
	for deep := 1; ; {
		m.chargeStep()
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

// matchFrontier matches %f[set]: a transition from a character outside the set to one inside it.
func (m *matcher) matchFrontier(si, pi, next int) bool {
	var before, here byte
	if si > 0 {
		before = m.s[si-1]
	}
	if si < len(m.s) {
		here = m.s[si]
	}
	return !m.inSet(before, pi, next-1) && m.inSet(here, pi, next-1)
}

// matchBackReference matches %1 to %9: a repetition of that capture.
func (m *matcher) matchBackReference(si int, digit byte) int {
	i := int(digit) - '1'
	if i < 0 || i >= len(m.captures) || m.captures[i].length == captureOpen {
		m.vm.Fail("invalid capture index")
	}
	c := m.captures[i]
	text := m.s[c.from : c.from+max(0, c.length)]
	m.vm.ChargeSteps(len(text) / 64)
	if c.length != capturePosition && strings.HasPrefix(m.s[si:], text) {
		return si + len(text)
	}
	return -1
}

// classEnd returns the offset just past the character class at pi.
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
			m.chargeStep()
		}
		if pi >= len(m.p) {
			m.vm.Fail("malformed pattern (missing ']')")
		}
		return pi + 1
	}
	return pi
}

// matchesClass reports whether the character at si belongs to the class p[pi:next].
func (m *matcher) matchesClass(si, pi, next int) bool {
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
		m.chargeStep()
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

// inClass reports whether c belongs to a class such as %a. An upper-case letter denotes the complement.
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

// pushCaptures pushes the captures, and returns their number. If there are none and whole is true, it pushes
// the whole match.
func (m *matcher) pushCaptures(from, end int, whole bool) int {
	n := max(len(m.captures), boolToInt(whole))
	for i := range n {
		m.vm.Push(m.capture(i, from, end))
	}
	return n
}

func (m *matcher) capture(i, from, end int) Value {
	c := m.span(i, from, end)
	if m.vm.Work(1); c.length == capturePosition {
		return Int(c.from + 1)
	}
	return m.vm.slice(m.subject, c.from, c.from+c.length)
}

// span returns capture i of a match. In a pattern without captures, the first is the whole match.
func (m *matcher) span(i, from, end int) capture {
	switch {
	case i == 0 && len(m.captures) == 0:
		return capture{from, end - from}
	case i >= len(m.captures):
		m.vm.Fail("invalid capture index")
	case m.captures[i].length == captureOpen:
		m.vm.Fail("unfinished capture")
	}
	return m.captures[i]
}
