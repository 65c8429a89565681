package lua

import (
	"math"
	"strconv"
	"strings"
)

// This file converts numbers as the C library does on amd64.

// Precision is the number of significant digits with which Lua converts a number to a string.
const Precision = 14

// maxNumberBytes bounds the text that AppendNumber appends.
const maxNumberBytes = 32

// AppendNumber appends n as printf's %g does, with a precision of at most 17.
func AppendNumber(b []byte, n float64, precision int) []byte {
	if i := ToInt(n); float64(i) == n && i != 0 && math.Abs(n) < math.Pow10(precision) {
		return strconv.AppendInt(b, int64(i), 10)
	}
	if isFinite(n) {
		return strconv.AppendFloat(b, n, 'g', precision, 64)
	}
	if math.Signbit(n) {
		b = append(b, '-')
	}
	if math.IsNaN(n) {
		return append(b, "nan"...)
	}
	return append(b, "inf"...)
}

func isFinite(n float64) bool { return math.Abs(n) <= math.MaxFloat64 }

// ToInt truncates n to an integer. A value out of range yields the minimum int.
func ToInt(n float64) int {
	const limit = 1 << 63
	if n >= -limit && n < limit {
		return int(n)
	}
	return -limit
}

// ToUint truncates n to an unsigned integer. A negative value wraps around.
func ToUint(n float64) uint64 {
	if n >= 1<<63 {
		return uint64(ToInt(n-1<<63)) ^ 1<<63
	}
	return uint64(ToInt(n))
}

// ToNumber converts a number or a numeric string.
func (vm *VM) ToNumber(v Value) (n float64, ok bool) {
	s, ok := v.Str()
	if !ok {
		return v.n, v.isNumber()
	}
	vm.Work(len(s) / 8)
	s = skipSpace(s)
	n, length := ParseNumber(s)
	return n, length > 0 && endsNumber(s[length:])
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

func isDigit(c byte) bool { return c-'0' <= 9 }

func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }

// digitValue returns the value of a digit in a base of up to 36, and 36 for any other character.
func digitValue(c byte) int {
	switch {
	case isDigit(c):
		return int(c - '0')
	case isLetter(c):
		return int((c|0x20)-'a') + 10
	}
	return 36
}

// byteAt returns s[i], or 0 beyond the end.
func byteAt(s string, i int) byte {
	if i < len(s) {
		return s[i]
	}
	return 0
}

func skipSpace(s string) string {
	for isSpace(byteAt(s, 0)) {
		s = s[1:]
	}
	return s
}

// endsNumber reports whether rest may follow the number in a numeric string.
func endsNumber(rest string) bool { return byteAt(skipSpace(rest), 0) == 0 }

func skipDigits(s string, i, base int) int {
	for digitValue(byteAt(s, i)) < base {
		i++
	}
	return i
}

func skipSign(s string, i int) int { return i + boolToInt(byteAt(s, i) == '-' || byteAt(s, i) == '+') }

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

// ParseNumber parses the longest prefix of s that is a number, as strtod does. length is 0 if there is none.
func ParseNumber(s string) (n float64, length int) {
	start := skipSign(s, 0)
	if n, length = parseMagnitude(s[start:]); length == 0 {
		return 0, 0
	}
	if s[0] == '-' {
		n = -n
	}
	return n, start + length
}

func parseMagnitude(s string) (n float64, length int) {
	for ; length < 15 && isDigit(byteAt(s, length)); length++ { // 15 digits are exact
		n = n*10 + float64(s[length]-'0')
	}
	switch next := byteAt(s, length); {
	case next != '.' && digitValue(next) == 36:
		return n, length
	case hasPrefixFold(s, "infinity"):
		return math.Inf(1), len("infinity")
	case hasPrefixFold(s, "inf"):
		return math.Inf(1), len("inf")
	case hasPrefixFold(s, "nan"):
		return quietNaN, len("nan")
	case hasPrefixFold(s, "0x"):
		if length = floatLength(s[2:], 16, 'p'); length > 0 {
			if s = s[:2+length]; !strings.ContainsAny(s, "pP") {
				s += "p0"
			}
			n, _ = strconv.ParseFloat(s, 64)
			return n, 2 + length
		}
	}
	if length = floatLength(s, 10, 'e'); length > 0 {
		n, _ = strconv.ParseFloat(s[:length], 64) // an overflow yields infinity
	}
	return n, length
}

// floatLength returns the length of the digits, fraction and exponent at the start of s.
func floatLength(s string, base int, exponent byte) int {
	end := skipDigits(s, 0, base)
	if byteAt(s, end) == '.' {
		if end = skipDigits(s, end+1, base); end == 1 {
			return 0
		}
	}
	if at := skipSign(s, end+1); end > 0 && byteAt(s, end)|0x20 == exponent && isDigit(byteAt(s, at)) {
		return skipDigits(s, at, 10)
	}
	return end
}

// parseInBase parses a whole string as strtoul does: an overflow saturates, and a negative value wraps
// around.
func parseInBase(s string, base int) (n float64, ok bool) {
	s = skipSpace(s)
	start := skipSign(s, 0)
	if base == 16 && hasPrefixFold(s[start:], "0x") {
		start += 2
	}
	end := skipDigits(s, start, base)
	u, err := strconv.ParseUint(s[start:end], base, 64)
	if err == nil && s[0] == '-' {
		u = -u
	}
	return float64(u), end > start && endsNumber(s[end:])
}

// quietNaN is C's NAN. An invalid operation yields its negation.
var quietNaN = math.Float64frombits(0x7ff8 << 48)

// modulo implements the % operator. The conversion forbids a fused multiplication, which rounds differently.
func modulo(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }
