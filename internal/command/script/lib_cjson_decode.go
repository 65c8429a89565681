package script

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// jsonDecoder implements cjson.decode. encoding/json is unsuitable, because Lua strings may hold arbitrary
// bytes and it replaces invalid UTF-8.
type jsonDecoder struct {
	*jsonSettings
	c   lua.Call
	s   string
	pos int
}

func (j *jsonSettings) decode(c lua.Call) int {
	if c.Count != 1 {
		c.ArgError(1, "expected 1 argument")
	}
	d := jsonDecoder{jsonSettings: j, c: c, s: c.Str(1)}
	if len(d.s) >= 2 && (d.s[0] == 0 || d.s[1] == 0) {
		c.Fail("JSON parser does not support UTF-16 or UTF-32")
	}
	v := d.decodeValue(0)
	d.expect(endOfText, "the end")
	return c.Return(v)
}

const endOfText = 0

// The names of tokens in error messages.
var (
	jsonPunctuation = [256]string{
		'{': "T_OBJ_BEGIN", '}': "T_OBJ_END", '[': "T_ARR_BEGIN", ']': "T_ARR_END", ':': "T_COLON", ',': "T_COMMA", endOfText: "T_END",
	}
	jsonScalars = [...]string{lua.TypeString: "T_STRING", lua.TypeNumber: "T_NUMBER", lua.TypeBoolean: "T_BOOLEAN", lua.TypeUserdata: "T_NULL"}
)

func (d *jsonDecoder) at(i int) byte {
	if i < len(d.s) {
		return d.s[i]
	}
	return endOfText
}

// peek skips white space and returns the next character.
func (d *jsonDecoder) peek() byte {
	for ; ; d.pos++ {
		if c := d.at(d.pos); c != ' ' && c != '\t' && c != '\n' && c != '\r' {
			return c
		} else if d.pos%32 == 0 {
			d.c.Work(1)
		}
	}
}

// accept consumes the next character if it is c.
func (d *jsonDecoder) accept(c byte) bool {
	if d.peek() != c {
		return false
	}
	d.pos++
	return true
}

func (d *jsonDecoder) expect(c byte, wanted string) {
	if !d.accept(c) {
		d.failAtToken(wanted)
	}
}

func (d *jsonDecoder) fail(wanted, found string) {
	d.c.Fail("Expected %s but found %s at character %d", wanted, found, d.pos+1)
}

func (d *jsonDecoder) failAtToken(wanted string) {
	found := jsonPunctuation[d.peek()]
	if start := d.pos; found == "" {
		found, d.pos = jsonScalars[d.decodeScalar(wanted).Type()], start
	}
	d.fail(wanted, found)
}

func (d *jsonDecoder) decodeValue(depth int) lua.Value {
	d.c.ChargeSteps(2)
	c := d.peek()
	if jsonPunctuation[c] == "" {
		return d.decodeScalar("value")
	}
	if c != '{' && c != '[' {
		d.failAtToken("value")
	}
	if d.pos, depth = d.pos+1, depth+1; depth > min(int(d.decodeDepth), maxDataDepth) {
		d.c.Fail("Found too many nested data structures (%d) at character %d", depth, d.pos)
	}
	d.c.ChargeRecursion(depth)
	var v lua.Value
	switch {
	case c == '{' && !d.accept('}'):
		v = d.decodePairs(depth)
	case c == '[' && !d.accept(']'):
		v = d.decodeElements(depth)
	default:
		v = d.c.NewTable(0, 0).Value()
	}
	if c == '[' && d.marksArrays == switchOn {
		v.Table().SetMetatable(arrayMetatable)
	}
	return v
}

// initialItems is the room with which a decoded table starts.
const initialItems = 4

func (d *jsonDecoder) decodeElements(depth int) lua.Value {
	t := d.c.NewTable(initialItems, 0)
	for i := 1; i == 1 || d.accept(','); i++ {
		d.c.Set(t, lua.Int(i), d.decodeValue(depth))
	}
	d.expect(']', "comma or array end")
	return t.Value()
}

func (d *jsonDecoder) decodePairs(depth int) lua.Value {
	t := d.c.NewTable(0, initialItems)
	const wanted = "object key string"
	for more := true; more; more = d.accept(',') {
		if d.peek() != '"' {
			d.failAtToken(wanted)
		}
		key := d.decodeString(wanted)
		d.expect(':', "colon")
		d.c.Set(t, key, d.decodeValue(depth))
	}
	d.expect('}', "comma or object end")
	return t.Value()
}

var jsonWords = []struct {
	text  string
	value lua.Value
}{{"null", lua.Null}, {"true", lua.Bool(true)}, {"false", lua.Bool(false)}}

// decodeScalar decodes a token that is no punctuation. wanted is for the error if that token is malformed.
func (d *jsonDecoder) decodeScalar(wanted string) lua.Value {
	c := d.at(d.pos)
	if c == '"' {
		return d.decodeString(wanted)
	}
	for _, w := range jsonWords {
		if c == w.text[0] && strings.HasPrefix(d.s[d.pos:], w.text) {
			d.pos += len(w.text)
			return w.value
		}
	}
	n, length := lua.ParseNumber(d.s[d.pos:])
	d.c.Work(length / 8)
	strict := d.decodeInvalid == switchOff
	if c != '-' && !isDigit(c) && (strict || c == '.' || c != '+' && length == 0) {
		d.fail(wanted, "invalid token")
	}
	if length == 0 || strict && d.atExtendedNumber() {
		d.fail(wanted, "invalid number")
	}
	d.pos += length
	return lua.Number(n)
}

func isDigit(c byte) bool { return c-'0' <= 9 }

// atExtendedNumber reports whether the next number is a word, is hexadecimal, or has a leading zero.
func (d *jsonDecoder) atExtendedNumber() bool {
	i := d.pos
	if d.at(i) == '-' {
		i++
	}
	return d.at(i) > '9' || d.at(i) == '0' && (d.at(i+1)|0x20 == 'x' || isDigit(d.at(i+1)))
}

// plainLength returns the length of s up to a quote, a backslash or a zero byte.
func plainLength(s string) int {
	const short = 12 // a loop is faster than three searches
	for i := range min(len(s), short) {
		if c := s[i]; c == '"' || c == '\\' || c == endOfText {
			return i
		}
	}
	for _, c := range [...]byte{'"', '\\', endOfText} {
		if i := strings.IndexByte(s, c); i >= 0 {
			s = s[:i]
		}
	}
	return len(s)
}

// takePlainText consumes the characters of a string that stand for themselves.
func (d *jsonDecoder) takePlainText() string {
	const window = 512
	for start := d.pos; ; {
		n := plainLength(d.s[d.pos:min(len(d.s), d.pos+window)])
		d.c.Work(1 + n/128)
		if d.pos += n; n < window {
			return d.s[start:d.pos]
		}
	}
}

// decodeString decodes a string, starting at its opening quote.
func (d *jsonDecoder) decodeString(wanted string) lua.Value {
	d.pos++
	start := d.pos
	text := d.takePlainText()
	if d.accept('"') {
		return d.c.Substring(d.c.Arg(1), start, start+len(text))
	}
	b := d.c.NewBuffer()
	for b.Add(text); !d.accept('"'); b.Add(d.takePlainText()) {
		switch i := strings.IndexByte(`"\/bfnrt`, d.at(d.pos+1)); {
		case d.at(d.pos) == endOfText:
			d.fail(wanted, "unexpected end of string")
		case i >= 0:
			b.AddByte("\"\\/\b\f\n\r\t"[i])
			d.pos += 2
		case d.at(d.pos+1) == 'u':
			b.Add(string(d.decodeRune(wanted)))
		default:
			d.fail(wanted, "invalid escape code")
		}
	}
	return b.Finish()
}

const codeUnitBytes = len(`\u0000`)

func (d *jsonDecoder) decodeRune(wanted string) rune {
	r, length := d.codeUnitAt(d.pos), codeUnitBytes
	if utf16.IsSurrogate(r) {
		if r, length = utf16.DecodeRune(r, d.codeUnitAt(d.pos+length)), 2*length; r == unicode.ReplacementChar {
			r = -1
		}
	}
	if r < 0 {
		d.fail(wanted, "invalid unicode escape code")
	}
	d.pos += length
	return r
}

// codeUnitAt decodes an escape of four hexadecimal digits, or returns -1.
func (d *jsonDecoder) codeUnitAt(i int) rune {
	if s := d.s[i:]; len(s) >= codeUnitBytes && s[:2] == `\u` {
		if n, err := strconv.ParseUint(s[2:codeUnitBytes], 16, 16); err == nil {
			return rune(n)
		}
	}
	return -1
}
