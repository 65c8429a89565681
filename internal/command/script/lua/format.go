package lua

import (
	"fmt"
	"math"
	"strings"
)

// format implements string.format.
func format(c Call) []Value {
	text := c.Str(1)
	var b strings.Builder
	c.ChargeSteps(len(text) / 8)
	arg := 1
	for i := 0; i < len(text); i++ {
		if text[i] != '%' {
			b.WriteByte(text[i])
			continue
		}
		if i++; i < len(text) && text[i] == '%' {
			b.WriteByte('%')
			continue
		}
		from := i
		for i < len(text) && strings.IndexByte("-+ #0", text[i]) >= 0 {
			i++
		}
		flags := text[from:i]
		width := digits(text, &i)
		precision := ""
		if i < len(text) && text[i] == '.' {
			i++
			precision = "." + digits(text, &i)
		}
		if len(flags) > 5 || len(width) > 2 || len(precision) > 3 {
			c.Fail("invalid format (width or precision too long)")
		}
		if i >= len(text) {
			c.Fail("invalid option '%%' to 'format'")
		}
		arg++
		c.ChargeSteps(4)
		s := c.formatVerb(arg, text[i], flags, width, precision)
		c.ChargeBytes(len(s))
		b.WriteString(s)
	}
	return c.One(c.String(b.String()))
}

func digits(s string, i *int) string {
	from := *i
	for *i < len(s) && s[*i] >= '0' && s[*i] <= '9' {
		*i++
	}
	return s[from:*i]
}

// formatVerb formats one argument, as C's printf does.
func (c Call) formatVerb(arg int, verb byte, flags, width, precision string) string {
	spec := "%" + flags + width + precision
	switch verb {
	case 'd', 'i':
		return fmt.Sprintf(spec+"d", ToInt(c.Num(arg)))
	case 'u', 'o', 'x', 'X':
		if verb == 'u' {
			verb = 'd'
		}
		return fmt.Sprintf(spec+string(verb), uint64(ToInt(c.Num(arg))))
	case 'c':
		return pad(string([]byte{byte(c.Int(arg))}), flags, width)
	case 'e', 'E', 'f', 'g', 'G':
		n := c.Num(arg)
		if math.IsInf(n, 0) || math.IsNaN(n) {
			return pad(FormatNumber(n), flags, width)
		}
		if precision == "" {
			spec += ".6"
		}
		return fmt.Sprintf(spec+string(verb), n)
	case 'q':
		return quote(c.Str(arg))
	case 's':
		s := c.Str(arg)
		if precision != "" {
			limit := 0
			for _, d := range precision[1:] {
				limit = 10*limit + int(d-'0')
			}
			s = s[:min(limit, len(s))]
		}
		return pad(s, flags, width)
	}
	c.Fail("invalid option '%%%c' to 'format'", verb)
	return ""
}

// pad pads s with spaces to width bytes.
func pad(s, flags, width string) string {
	n := 0
	for _, d := range width {
		n = 10*n + int(d-'0')
	}
	space := strings.Repeat(" ", max(0, n-len(s)))
	if strings.Contains(flags, "-") {
		return s + space
	}
	return space + s
}

// quote returns s as a Lua string literal.
func quote(s string) string {
	return `"` + strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`).Replace(s) + `"`
}
