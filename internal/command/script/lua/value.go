package lua

import (
	"math"
	"strconv"
	"strings"
)

// Value is a Lua value: nil, bool, float64, string, *Table, *Function, *Builtin or *Token.
type Value any

// Token is a value that is only equal to itself, as C's userdata.
type Token struct{ Text string }

// TypeName is what Lua's type() answers.
func TypeName(v Value) string {
	switch v.(type) {
	case nil:
		return "nil"
	case bool:
		return "boolean"
	case float64:
		return "number"
	case string:
		return "string"
	case *Table:
		return "table"
	case *Token:
		return "userdata"
	}
	return "function"
}

func truth(v Value) bool {
	b, isBool := v.(bool)
	return v != nil && (!isBool || b)
}

// FormatNumber writes a number as Lua does, with 14 digits.
func FormatNumber(n float64) string {
	if n == math.Trunc(n) && math.Abs(n) < 1e14 {
		if n == 0 && math.Signbit(n) {
			return "-0"
		}
		return strconv.FormatInt(int64(n), 10)
	}
	return cFloat(strconv.FormatFloat(n, 'g', 14, 64))
}

// cFloat turns Go's names of what is no number into those of C.
func cFloat(s string) string {
	switch s {
	case "NaN":
		return "-nan"
	case "+Inf":
		return "inf"
	case "-Inf":
		return "-inf"
	}
	return s
}

// ToString converts a string or number. ok is false for other values.
func ToString(v Value) (s string, ok bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case float64:
		return FormatNumber(v), true
	}
	return "", false
}

// ToNumber converts a number, or a string that looks like one.
func ToNumber(v Value) (n float64, ok bool) {
	switch v := v.(type) {
	case float64:
		return v, true
	case string:
		return parseNumber(v)
	}
	return 0, false
}

// parseNumber reads a number as C's strtod does.
func parseNumber(s string) (float64, bool) {
	s = strings.Trim(s, " \t\n\v\f\r")
	digits := strings.TrimLeft(s, "+-")
	if len(s)-len(digits) > 1 || digits == "" || strings.ContainsRune(s, '_') {
		return 0, false
	}
	if hex := strings.ToLower(digits); strings.HasPrefix(hex, "0x") {
		if !strings.ContainsAny(hex, "p.") {
			n, err := strconv.ParseUint(hex[2:], 16, 64)
			if s[0] == '-' {
				return -float64(n), err == nil
			}
			return float64(n), err == nil
		}
		if !strings.Contains(hex, "p") {
			s += "p0"
		}
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil && !math.IsInf(n, 0) {
		return 0, false
	}
	return n, true
}

// Table is Lua's only structure: an array and a map in one.
//
// Invariants:
//  1. The last element of array is not nil, so its length is a border, as # wants it.
//  2. hash has no key that is a place in array, or the one after it.
type Table struct {
	array   []Value
	hash    map[Value]int // where the key is in entries
	entries []entry       // in the order in which they came, so that pairs is the same each time
	gone    int           // entries without a value
	meta    *Table
	Fixed   bool // nobody may change it
}

type entry struct{ key, value Value }

// Len is what the operator # answers.
func (t *Table) Len() int { return len(t.array) }

// place is the index in array for a key, or -1 if the key can't be there.
func place(key Value) int {
	n, ok := key.(float64)
	if i := int(n); ok && float64(i) == n && i > 0 {
		return i - 1
	}
	return -1
}

// Get returns the value of a key, without metatables.
func (t *Table) Get(key Value) Value {
	if i := place(key); i >= 0 && i < len(t.array) {
		return t.array[i]
	}
	if len(t.entries) == 0 {
		return nil
	}
	if at, ok := t.hash[key]; ok {
		return t.entries[at].value
	}
	return nil
}

// Index returns the element with a number from 1 on.
func (t *Table) Index(i int) Value {
	if i >= 1 && i <= len(t.array) {
		return t.array[i-1]
	}
	return t.Get(float64(i))
}

// Set sets the value of a key, without metatables. The key must not be nil or NaN. It reports
// whether the table has grown.
func (t *Table) Set(key, value Value) (grown bool) {
	switch i := place(key); {
	case i >= 0 && i < len(t.array):
		t.array[i] = value
		for n := len(t.array); n > 0 && t.array[n-1] == nil; n-- {
			t.array = t.array[:n-1]
		}
		return false
	case i == len(t.array) && value != nil:
		t.Append(value)
		return true
	}
	if at, ok := t.hash[key]; ok {
		e := &t.entries[at]
		t.gone += count(e.value != nil && value == nil) - count(e.value == nil && value != nil)
		e.value = value
		return false
	}
	if value == nil {
		return false
	}
	if t.gone > 8 && t.gone > len(t.entries)/2 {
		t.tidy()
	}
	if t.hash == nil {
		t.hash = map[Value]int{}
	}
	t.hash[key] = len(t.entries)
	t.entries = append(t.entries, entry{key, value})
	return true
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Append adds an element at the end. It takes over those that come behind it from the map.
func (t *Table) Append(value Value) {
	t.array = append(t.array, value)
	if len(t.hash) == 0 {
		return
	}
	t.forget(float64(len(t.array)))
	for {
		key := float64(len(t.array) + 1)
		at, ok := t.hash[key]
		if !ok || t.entries[at].value == nil {
			return
		}
		t.array = append(t.array, t.entries[at].value)
		t.forget(key)
	}
}

// forget takes a key out of the map. Its entry stays, so that next finds the one behind it.
func (t *Table) forget(key Value) {
	if at, ok := t.hash[key]; ok {
		t.gone += count(t.entries[at].value != nil)
		t.entries[at].value = nil
	}
}

// tidy drops the entries without a value.
func (t *Table) tidy() {
	kept := t.entries[:0]
	clear(t.hash)
	for _, e := range t.entries {
		if e.value != nil {
			t.hash[e.key] = len(kept)
			kept = append(kept, e)
		}
	}
	clear(t.entries[len(kept):])
	t.entries, t.gone = kept, 0
}

// Next returns the pair behind key, or the first if key is nil. At the end next is nil. steps is
// how many places it has looked at. ok is false if there is no such key.
func (t *Table) Next(key Value) (next, value Value, steps int, ok bool) {
	at := 0
	if key != nil {
		if at = place(key) + 1; at == 0 || at > len(t.array) {
			e, known := t.hash[key]
			switch {
			case known:
				at = len(t.array) + e + 1
			case at == 0:
				return nil, nil, 0, false
			default:
				at = len(t.array) // it was the last of the array until it was removed
			}
		}
	}
	for ; at < len(t.array); at++ {
		if steps++; t.array[at] != nil {
			return float64(at + 1), t.array[at], steps, true
		}
	}
	for at = max(0, at-len(t.array)); at < len(t.entries); at++ {
		if steps++; t.entries[at].value != nil {
			return t.entries[at].key, t.entries[at].value, steps, true
		}
	}
	return nil, nil, steps, true
}

// WithMeta gives the table a metatable, and returns it.
func (t *Table) WithMeta(m *Table) *Table {
	t.meta = m
	return t
}

// Pairs calls do for each pair, in the order of next, until it returns false.
func (t *Table) Pairs(do func(key, value Value) bool) {
	for i, v := range t.array {
		if v != nil && !do(float64(i+1), v) {
			return
		}
	}
	for _, e := range t.entries {
		if e.value != nil && !do(e.key, e.value) {
			return
		}
	}
}

// Size is how many places Pairs goes over.
func (t *Table) Size() int { return len(t.array) + len(t.entries) }
