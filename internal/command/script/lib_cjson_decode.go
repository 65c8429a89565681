package script

import (
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// jsonDecoder implements cjson.decode. encoding/json is unsuitable, because Lua strings may hold arbitrary
// bytes and it replaces invalid UTF-8.
type jsonDecoder struct {
	c   lua.Call
	s   string
	pos int
}

func decodeJSON(c lua.Call) []lua.Value {
	if len(c.Args) != 1 {
		c.ArgError(1, "expected 1 argument")
	}
	d := jsonDecoder{c: c, s: c.Str(1)}
	v := d.decodeValue(0)
	if d.peek() != endOfText {
		d.expected("the end")
	}
	return c.One(v)
}

const endOfText = 0

// peek skips white space and returns the next character.
func (d *jsonDecoder) peek() byte {
	for ; d.pos < len(d.s); d.pos++ {
		if c := d.s[d.pos]; c != ' ' && c != '\t' && c != '\n' && c != '\r' {
			return c
		}
	}
	return endOfText
}

// expected raises a syntax error that names the expected and the actual token.
func (d *jsonDecoder) expected(token string) {
	found := "invalid token"
	switch c := d.peek(); {
	case d.pos >= len(d.s):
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
	d.c.Fail("Expected %s but found %s at character %d", token, found, d.pos+1)
}

var jsonWords = []struct {
	text  string
	value lua.Value
}{{"null", null}, {"true", true}, {"false", false}}

func (d *jsonDecoder) decodeValue(depth int) lua.Value {
	d.c.ChargeSteps(2)
	if depth > d.c.Host.(*execution).json.decodeDepth {
		d.c.Fail("Found too many nested data structures (%d)", depth)
	}
	switch c := d.peek(); c {
	case '{':
		return d.decodeObject(depth)
	case '[':
		return d.decodeArray(depth)
	case '"':
		return d.decodeString()
	default:
		for _, w := range jsonWords {
			if strings.HasPrefix(d.s[d.pos:], w.text) {
				d.pos += len(w.text)
				return w.value
			}
		}
		return d.decodeNumber()
	}
}

func (d *jsonDecoder) decodeNumber() lua.Value {
	from := d.pos
	for d.pos < len(d.s) && strings.IndexByte("+-.0123456789eExXabcdfABCDF", d.s[d.pos]) >= 0 {
		d.pos++
	}
	n, ok := lua.ToNumber(d.s[from:d.pos])
	if !ok || from == d.pos {
		d.pos = from
		d.expected("value")
	}
	return lua.Number(n)
}

func (d *jsonDecoder) decodeObject(depth int) lua.Value {
	t := d.c.NewTable()
	d.pos++
	if d.peek() == '}' {
		d.pos++
		return t
	}
	for {
		if d.peek() != '"' {
			d.expected("object key string")
		}
		key := d.decodeString()
		if d.peek() != ':' {
			d.expected("colon")
		}
		d.pos++
		d.c.SetRaw(t, key, d.decodeValue(depth+1))
		switch d.peek() {
		case '}':
			d.pos++
			return t
		case ',':
			d.pos++
		default:
			d.expected("comma or object end")
		}
	}
}

func (d *jsonDecoder) decodeArray(depth int) lua.Value {
	t := d.c.NewTable()
	d.pos++
	if d.peek() == ']' {
		d.pos++
		return t
	}
	for i := 1.0; ; i++ {
		d.c.SetRaw(t, lua.Number(i), d.decodeValue(depth+1))
		switch d.peek() {
		case ']':
			d.pos++
			return t
		case ',':
			d.pos++
		default:
			d.expected("comma or array end")
		}
	}
}

// decodeString decodes a string, starting at its opening quote.
func (d *jsonDecoder) decodeString() string {
	d.pos++
	if s, _, ok := strings.Cut(d.s[d.pos:], `"`); ok && strings.IndexByte(s, '\\') < 0 {
		d.pos += len(s) + 1
		return d.c.String(s)
	}
	var b strings.Builder
	for {
		n := strings.IndexAny(d.s[d.pos:], `"\`)
		if n < 0 {
			d.pos = len(d.s)
			d.expected("string end")
		}
		b.WriteString(d.s[d.pos : d.pos+n])
		d.pos += n + 1
		if d.s[d.pos-1] == '"' {
			return d.c.String(b.String())
		}
		d.decodeEscape(&b)
	}
}

func (d *jsonDecoder) decodeEscape(b *strings.Builder) {
	if d.pos >= len(d.s) {
		d.expected("string end")
	}
	c := d.s[d.pos]
	d.pos++
	if i := strings.IndexByte(`"\/bfnrt`, c); i >= 0 {
		b.WriteByte("\"\\/\b\f\n\r\t"[i])
		return
	}
	r := d.hex4()
	if c != 'u' || r < 0 {
		d.c.Fail("Expected value but found invalid escape code at character %d", d.pos)
	}
	if utf16.IsSurrogate(r) && strings.HasPrefix(d.s[d.pos:], `\u`) {
		d.pos += 2
		r = utf16.DecodeRune(r, d.hex4())
	}
	b.WriteRune(r)
}

// hex4 decodes four hexadecimal digits, or returns -1.
func (d *jsonDecoder) hex4() rune {
	if d.pos+4 > len(d.s) {
		return -1
	}
	n, err := strconv.ParseUint(d.s[d.pos:d.pos+4], 16, 32)
	if err != nil {
		return -1
	}
	d.pos += 4
	return rune(n)
}
