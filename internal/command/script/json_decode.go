package script

import (
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// jsonDecoder reads JSON. Strings may have any bytes, so encoding/json can't do it: it would change
// those that are no UTF-8.
type jsonDecoder struct {
	c  lua.Call
	s  string
	at int
}

func decodeJSON(c lua.Call) []lua.Value {
	if len(c.Args) != 1 {
		c.Bad(1, "expected 1 argument")
	}
	d := jsonDecoder{c: c, s: c.Str(1)}
	v := d.value(0)
	if d.peek() != endOfText {
		d.expected("the end")
	}
	return c.One(v)
}

const endOfText = 0

// peek returns the next character that is no space.
func (d *jsonDecoder) peek() byte {
	for ; d.at < len(d.s); d.at++ {
		if c := d.s[d.at]; c != ' ' && c != '\t' && c != '\n' && c != '\r' {
			return c
		}
	}
	return endOfText
}

// expected throws that something else was found.
func (d *jsonDecoder) expected(what string) {
	found := "invalid token"
	switch c := d.peek(); {
	case d.at >= len(d.s):
		found = "T_END"
	case c == '{':
		found = "T_OBJ_BEGIN"
	case c == '}':
		found = "T_OBJ_END"
	case c == '[':
		found = "T_ARR_BEGIN"
	case c == ']':
		found = "T_ARR_END"
	case c == '"':
		found = "T_STRING"
	case c == ':':
		found = "T_COLON"
	case c == ',':
		found = "T_COMMA"
	case c == '-' || c >= '0' && c <= '9':
		found = "T_NUMBER"
	}
	d.c.Fail("Expected %s but found %s at character %d", what, found, d.at+1)
}

var jsonWords = []struct {
	text  string
	value lua.Value
}{{"null", null}, {"true", true}, {"false", false}}

func (d *jsonDecoder) value(depth int) lua.Value {
	d.c.Spend(2)
	if depth > d.c.Host.(*run).json.decodeDepth {
		d.c.Fail("Found too many nested data structures (%d)", depth)
	}
	switch c := d.peek(); c {
	case '{':
		return d.object(depth)
	case '[':
		return d.array(depth)
	case '"':
		return d.text()
	default:
		for _, w := range jsonWords {
			if strings.HasPrefix(d.s[d.at:], w.text) {
				d.at += len(w.text)
				return w.value
			}
		}
		return d.number()
	}
}

func (d *jsonDecoder) number() lua.Value {
	from := d.at
	for d.at < len(d.s) && strings.IndexByte("+-.0123456789eExXabcdfABCDF", d.s[d.at]) >= 0 {
		d.at++
	}
	n, ok := lua.ToNumber(d.s[from:d.at])
	if !ok || from == d.at {
		d.at = from
		d.expected("value")
	}
	return n
}

func (d *jsonDecoder) object(depth int) lua.Value {
	t := d.c.NewTable()
	d.at++
	if d.peek() == '}' {
		d.at++
		return t
	}
	for {
		if d.peek() != '"' {
			d.expected("object key string")
		}
		key := d.text()
		if d.peek() != ':' {
			d.expected("colon")
		}
		d.at++
		d.c.SetRaw(t, key, d.value(depth+1))
		switch d.peek() {
		case '}':
			d.at++
			return t
		case ',':
			d.at++
		default:
			d.expected("comma or object end")
		}
	}
}

func (d *jsonDecoder) array(depth int) lua.Value {
	t := d.c.NewTable()
	d.at++
	if d.peek() == ']' {
		d.at++
		return t
	}
	for i := 1.0; ; i++ {
		d.c.SetRaw(t, i, d.value(depth+1))
		switch d.peek() {
		case ']':
			d.at++
			return t
		case ',':
			d.at++
		default:
			d.expected("comma or array end")
		}
	}
}

// text reads a string. The next character is its first quote.
func (d *jsonDecoder) text() string {
	var b strings.Builder
	for d.at++; ; {
		n := strings.IndexAny(d.s[d.at:], `"\`)
		if n < 0 {
			d.at = len(d.s)
			d.expected("string end")
		}
		b.WriteString(d.s[d.at : d.at+n])
		d.at += n + 1
		if d.s[d.at-1] == '"' {
			return d.c.String(b.String())
		}
		d.escape(&b)
	}
}

func (d *jsonDecoder) escape(b *strings.Builder) {
	if d.at >= len(d.s) {
		d.expected("string end")
	}
	c := d.s[d.at]
	d.at++
	if i := strings.IndexByte(`"\/bfnrt`, c); i >= 0 {
		b.WriteByte("\"\\/\b\f\n\r\t"[i])
		return
	}
	r := d.unit()
	if c != 'u' || r < 0 {
		d.c.Fail("Expected value but found invalid escape code at character %d", d.at)
	}
	if utf16.IsSurrogate(r) && strings.HasPrefix(d.s[d.at:], `\u`) {
		d.at += 2
		r = utf16.DecodeRune(r, d.unit())
	}
	b.WriteRune(r)
}

// unit reads four hexadecimal digits, or returns -1.
func (d *jsonDecoder) unit() rune {
	if d.at+4 > len(d.s) {
		return -1
	}
	n, err := strconv.ParseUint(d.s[d.at:d.at+4], 16, 32)
	if err != nil {
		return -1
	}
	d.at += 4
	return rune(n)
}
