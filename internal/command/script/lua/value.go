package lua

import (
	"math"
	"strconv"
	"strings"
)

// Value is a Lua value: nil, bool, float64, string, *Table, *function, *Builtin or *Userdata.
type Value any

// Userdata is an opaque value that is equal only to itself.
type Userdata struct{ Text string }

// TypeName returns the result of Lua's type function.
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
	case *Userdata:
		return "userdata"
	}
	return "function"
}

func isTruthy(v Value) bool {
	b, isBool := v.(bool)
	return v != nil && (!isBool || b)
}

// FormatNumber formats a number as Lua does, with 14 significant digits.
func FormatNumber(n float64) string {
	if n == math.Trunc(n) && math.Abs(n) < 1e14 {
		if n == 0 && math.Signbit(n) {
			return "-0"
		}
		return strconv.FormatInt(int64(n), 10)
	}
	return cFloat(strconv.FormatFloat(n, 'g', 14, 64))
}

// cFloat converts Go's spelling of NaN and infinities to that of C.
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

// ToNumber converts a number or a numeric string.
func ToNumber(v Value) (n float64, ok bool) {
	switch v := v.(type) {
	case float64:
		return v, true
	case string:
		return parseNumber(v)
	}
	return 0, false
}

// parseNumber parses a number as C's strtod does.
func parseNumber(s string) (float64, bool) {
	if n, ok := parseDigits(s); ok {
		return n, true
	}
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

// parseDigits is the fast path of parseNumber, for an integer without a sign that a float64 holds exactly.
func parseDigits(s string) (float64, bool) {
	if s == "" || len(s) > 15 {
		return 0, false
	}
	n := int64(0)
	for i := range len(s) {
		if s[i]-'0' > 9 {
			return 0, false
		}
		n = n*10 + int64(s[i]-'0')
	}
	return float64(n), true
}

// Table is a Lua table, with an array part and an insertion-ordered hash part.
//
// Invariants:
//  1. The last element of array is not nil, so its length is a border, as the # operator requires.
//  2. The hash part has no value for an index in array, or for the index just after it.
type Table struct {
	array    []Value
	hash     map[Value]int // index of each key in entries; nil while there are few
	entries  []entry       // in insertion order, so that pairs is deterministic
	deleted  int           // number of entries with a nil value
	meta     *Table
	ReadOnly bool // scripts cannot modify the table
}

type entry struct{ key, value Value }

// maxUnindexed is the number of entries up to which a linear search is cheaper than building a map.
const maxUnindexed = 8

// find returns the index of a key in entries.
func (t *Table) find(key Value) (at int, ok bool) {
	if t.hash != nil {
		at, ok = t.hash[key]
		return at, ok
	}
	name, isString := key.(string)
	for i := range t.entries {
		if k := t.entries[i].key; !isString && k == key {
			return i, true
		} else if s, ok := k.(string); ok && isString && s == name {
			return i, true
		}
	}
	return 0, false
}

// addEntry appends an entry for a new key.
func (t *Table) addEntry(key, value Value) {
	switch {
	case t.entries == nil:
		t.entries = make([]entry, 0, maxUnindexed/2)
	case t.hash == nil && len(t.entries) == maxUnindexed:
		t.hash = make(map[Value]int, 2*maxUnindexed)
		for i, e := range t.entries {
			t.hash[e.key] = i
		}
	}
	if t.hash != nil {
		t.hash[key] = len(t.entries)
	}
	t.entries = append(t.entries, entry{key, value})
}

// Len returns the result of the # operator.
func (t *Table) Len() int { return len(t.array) }

// arrayIndex returns the 0-based array index for key, or -1 if key is not a positive integer.
func arrayIndex(key Value) int {
	n, ok := key.(float64)
	if i := int(n); ok && float64(i) == n && i > 0 {
		return i - 1
	}
	return -1
}

// Get returns the value of a key, without metatables.
func (t *Table) Get(key Value) Value {
	if i := arrayIndex(key); i >= 0 && i < len(t.array) {
		return t.array[i]
	}
	if at, ok := t.find(key); ok {
		return t.entries[at].value
	}
	return nil
}

// Index returns the element at the 1-based index i.
func (t *Table) Index(i int) Value {
	if i >= 1 && i <= len(t.array) {
		return t.array[i-1]
	}
	return t.Get(float64(i))
}

// Set sets the value of a key, without metatables. The key must not be nil or NaN. It reports
// whether the table has grown.
func (t *Table) Set(key, value Value) (grown bool) {
	switch i := arrayIndex(key); {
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
	if at, ok := t.find(key); ok {
		e := &t.entries[at]
		t.deleted += boolToInt(e.value != nil && value == nil) - boolToInt(e.value == nil && value != nil)
		e.value = value
		return false
	}
	if value == nil {
		return false
	}
	if t.deleted > maxUnindexed && t.deleted > len(t.entries)/2 {
		t.compactEntries()
	}
	t.addEntry(key, value)
	return true
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Append adds an element at the end of the array, and migrates any directly following elements from the
// hash part.
func (t *Table) Append(value Value) {
	if t.array == nil {
		t.array = make([]Value, 0, 4)
	}
	t.array = append(t.array, value)
	if len(t.entries) == 0 {
		return
	}
	t.deleteEntry(float64(len(t.array)))
	for {
		key := float64(len(t.array) + 1)
		at, ok := t.find(key)
		if !ok || t.entries[at].value == nil {
			return
		}
		t.array = append(t.array, t.entries[at].value)
		t.deleteEntry(key)
	}
}

// deleteEntry removes a key from the hash part. It leaves the entry in place, so that Next can continue
// from it.
func (t *Table) deleteEntry(key Value) {
	if at, ok := t.find(key); ok {
		t.deleted += boolToInt(t.entries[at].value != nil)
		t.entries[at].value = nil
	}
}

// compactEntries drops the deleted entries. The table has a map, because they exceed maxUnindexed.
func (t *Table) compactEntries() {
	kept := t.entries[:0]
	clear(t.hash)
	for _, e := range t.entries {
		if e.value != nil {
			t.hash[e.key] = len(kept)
			kept = append(kept, e)
		}
	}
	clear(t.entries[len(kept):])
	t.entries, t.deleted = kept, 0
}

// Next returns the pair after key, or the first pair if key is nil. At the end, next is nil. steps is the
// number of slots examined. ok is false if key is not in the table.
func (t *Table) Next(key Value) (next, value Value, steps int, ok bool) {
	at := 0
	if key != nil {
		if at = arrayIndex(key) + 1; at == 0 || at > len(t.array) {
			e, found := t.find(key)
			switch {
			case found:
				at = len(t.array) + e + 1
			case at == 0:
				return nil, nil, 0, false
			default:
				at = len(t.array) // key was at the end of the array and has been removed
			}
		}
	}
	for ; at < len(t.array); at++ {
		if steps++; t.array[at] != nil {
			return Number(float64(at + 1)), t.array[at], steps, true
		}
	}
	for at = max(0, at-len(t.array)); at < len(t.entries); at++ {
		if steps++; t.entries[at].value != nil {
			return t.entries[at].key, t.entries[at].value, steps, true
		}
	}
	return nil, nil, steps, true
}

// WithMeta sets the table's metatable and returns the table.
func (t *Table) WithMeta(m *Table) *Table {
	t.meta = m
	return t
}

// Pairs calls do for each pair, in the order of next, until it returns false.
func (t *Table) Pairs(do func(key, value Value) bool) {
	for i, v := range t.array {
		if v != nil && !do(Number(float64(i+1)), v) {
			return
		}
	}
	for _, e := range t.entries {
		if e.value != nil && !do(e.key, e.value) {
			return
		}
	}
}

// Size returns the number of slots that Pairs visits.
func (t *Table) Size() int { return len(t.array) + len(t.entries) }
