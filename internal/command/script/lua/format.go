package lua

import (
	"math"
	"strconv"
	"strings"
)

// directive is a conversion specification of C's printf.
type directive struct {
	flags     string
	width     int
	precision int // -1 if there is none
	verb      byte
}

func (d *directive) has(flag byte) bool { return strings.IndexByte(d.flags, flag) >= 0 }

// format implements string.format. Unlike Redis, it does not cut a short string off at a zero byte.
func format(c Call) int {
	text, b := c.Str(1), c.NewBuffer()
	for arg := 1; ; {
		at := c.IndexFrom(text, "%", 0)
		if at < 0 {
			b.Add(text)
			return c.Return(b.Finish())
		}
		c.Work(1)
		if b.Add(text[:at]); byteAt(text, at+1) == '%' {
			b.AddByte('%')
			text = text[at+2:]
			continue
		}
		if arg++; arg > c.Count {
			c.ArgError(arg, "no value")
		}
		c.ChargeSteps(2)
		d, length := c.parseDirective(text[at+1:])
		c.formatArg(&b, &d, arg)
		text = text[at+1+length:]
	}
}

func (c Call) parseDirective(s string) (d directive, length int) {
	const flags = "-+ #0"
	for strings.IndexByte(flags, byteAt(s, length)) >= 0 {
		if length++; length > len(flags) {
			c.Fail("invalid format (repeated flags)")
		}
	}
	number := func() (n int) {
		for start := length; isDigit(byteAt(s, length)); length++ {
			if length == start+2 {
				c.Fail("invalid format (width or precision too long)")
			}
			n = 10*n + int(s[length]-'0')
		}
		return n
	}
	d.flags, d.precision = s[:length], -1
	if d.width = number(); byteAt(s, length) == '.' {
		length++
		d.precision = number()
	}
	d.verb = byteAt(s, length)
	return d, length + 1
}

func (c Call) formatArg(b *Buffer, d *directive, arg int) {
	switch d.verb {
	case 'd', 'i':
		n := c.Int(arg)
		d.pad(b, d.sign(n < 0), d.integer(uint64(max(n, -n)), 10), d.precision < 0)
	case 'u', 'o', 'x', 'X':
		prefix, digits := d.unsigned(ToUint(c.Num(arg)))
		d.pad(b, prefix, digits, d.precision < 0)
	case 'e', 'E', 'f', 'g', 'G':
		n := c.Num(arg)
		digits := d.float(math.Abs(n))
		if c.Work(len(digits)); d.verb < 'a' {
			digits = strings.ToUpper(digits)
		}
		d.pad(b, d.sign(math.Signbit(n)), digits, isFinite(n))
	case 'c':
		d.pad(b, "", string([]byte{byte(c.Int(arg))}), false)
	case 's':
		s := c.Str(arg)
		if d.precision >= 0 {
			s = s[:min(d.precision, len(s))]
		}
		d.pad(b, "", s, false)
	case 'q':
		b.AddQuoted(c.Str(arg), &literalEscapes)
	default:
		c.Fail("invalid option '%%%s' to 'format'", Excerpt(string([]byte{d.verb})))
	}
}

func (d *directive) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case d.has('+'):
		return "+"
	case d.has(' '):
		return " "
	}
	return ""
}

func (d *directive) integer(n uint64, base int) string {
	if n == 0 && d.precision == 0 {
		return ""
	}
	digits := strconv.FormatUint(n, base)
	return strings.Repeat("0", max(0, d.precision-len(digits))) + digits
}

func (d *directive) unsigned(n uint64) (prefix, digits string) {
	switch d.verb {
	case 'u':
		return "", d.integer(n, 10)
	case 'o':
		if digits = d.integer(n, 8); d.has('#') && byteAt(digits, 0) != '0' {
			prefix = "0"
		}
		return prefix, digits
	}
	if digits = d.integer(n, 16); d.has('#') && n != 0 {
		prefix = "0x"
	}
	if d.verb == 'X' {
		return strings.ToUpper(prefix), strings.ToUpper(digits)
	}
	return prefix, digits
}

// float formats a number without a sign, in lower case.
func (d *directive) float(n float64) string {
	if !isFinite(n) {
		return Number(n).String()
	}
	verb, precision := d.verb|0x20, d.precision
	if precision < 0 {
		precision = 6
	}
	s := strconv.FormatFloat(n, verb, precision, 64)
	if !d.has('#') {
		return s
	}
	mantissa, _, _ := strings.Cut(s, "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	if verb == 'g' { // the flag keeps trailing zeros
		significant := max(1, len(strings.TrimLeft(whole+fraction, "0")))
		fraction += strings.Repeat("0", max(0, precision-significant))
	}
	return whole + "." + fraction + s[len(mantissa):]
}

// pad appends a field of the directive's width. The flag 0 applies only if it is numeric.
func (d *directive) pad(b *Buffer, prefix, body string, numeric bool) {
	switch n := max(0, d.width-len(prefix)-len(body)); {
	case d.has('-'):
		body += strings.Repeat(" ", n)
	case d.has('0') && numeric:
		prefix += strings.Repeat("0", n)
	default:
		b.Add(strings.Repeat(" ", n))
	}
	b.Add(prefix)
	b.Add(body)
}

var literalEscapes = [256]string{'"': `\"`, '\\': `\\`, '\n': "\\\n", '\r': `\r`, 0: `\000`}

// AddQuoted appends s in double quotes, and replaces each byte that has an escape.
func (b *Buffer) AddQuoted(s string, escapes *[256]string) {
	b.reserve(len(s) + len(s)/16 + 2)
	b.b = append(b.b, '"')
	for s != "" {
		piece, n := s[:min(len(s), PieceBytes)], 0
		for n < len(piece) && escapes[piece[n]] == "" {
			n++
		}
		b.vm.Work(1 + n/64)
		b.reserve(n)
		if b.b = append(b.b, piece[:n]...); n < len(piece) {
			b.Add(escapes[piece[n]])
			n++
		}
		s = s[n:]
	}
	b.AddByte('"')
}
