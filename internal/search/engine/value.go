package engine

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"
)

// value is a property of a record: a float64, a string, a []value, null, or nil if the record lacks the property.
type value any

// null is the key of the group whose records lack a property. Unlike nil, a reply shows it.
type null struct{}

func isAbsent(v value) bool { return v == nil || v == null{} }

func orNull(v value) value {
	if v == nil {
		return null{}
	}
	return v
}

func fromBool(b bool) value {
	if b {
		return 1.0
	}
	return 0.0
}

func isTrue(v value) bool {
	switch v := v.(type) {
	case float64:
		return v != 0
	case string:
		return v != ""
	case []value:
		return len(v) > 0
	}
	return false
}

func toNumber(v value) (number float64, ok bool) {
	if text, isText := v.(string); isText {
		return parseNumber(text)
	}
	number, ok = v.(float64)
	return number, ok
}

// toText returns a string, or a number with Redis' digits. It returns "" for other values.
func toText(v value) string {
	const digits = 12
	number, isNumber := v.(float64)
	switch {
	case !isNumber:
		text, _ := v.(string)
		return text
	case math.IsNaN(number):
		return "nan"
	case number == math.Trunc(number) && number >= math.MinInt64 && number < math.MaxInt64:
		return strconv.FormatInt(int64(number), 10)
	}
	return formatNumber(number, digits)
}

// compareValues orders two values, with null first. A string is converted if the other value is a number. If that
// fails, ok is false, and the order is that of their texts.
func compareValues(a, b value) (order int, ok bool) {
	if isAbsent(a) || isAbsent(b) {
		return compareBools(!isAbsent(a), !isAbsent(b)), true
	}
	switch a := a.(type) {
	case string:
		if b, same := b.(string); same {
			return strings.Compare(a, b), true
		}
	case []value:
		if b, same := b.([]value); same {
			return slices.CompareFunc(a, b, orderValues), true
		}
	}
	x, okX := toNumber(a)
	y, okY := toNumber(b)
	if okX && okY {
		return cmp.Compare(x, y), true
	}
	return strings.Compare(toText(a), toText(b)), false
}

func orderValues(a, b value) int {
	order, _ := compareValues(a, b)
	return order
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// appendIdentity appends bytes that are equal only for equal values of one type. v must not be a list.
func appendIdentity(b []byte, v value) []byte {
	switch v := v.(type) {
	case float64:
		if v == 0 || math.IsNaN(v) { // each has several encodings
			return append(append(b, 'z'), toText(v)[0])
		}
		return binary.LittleEndian.AppendUint64(append(b, 'n'), math.Float64bits(v))
	case string:
		return append(binary.AppendUvarint(append(b, 's'), uint64(len(v))), v...)
	}
	return append(b, '_')
}

// measureValue returns the memory of a value, which is also the cost of comparing it.
func measureValue(v value) int {
	const boxBytes = 32
	bytes := boxBytes
	switch v := v.(type) {
	case string:
		bytes += len(v)
	case []value:
		for _, item := range v {
			bytes += measureValue(item)
		}
	}
	return bytes
}

func (w *writer) appendValue(v value) {
	list, isList := v.([]value)
	switch {
	case isAbsent(v):
		w.null()
	case isList:
		w.array(len(list))
		for _, item := range list {
			w.appendValue(item)
		}
	default:
		w.texts(toText(v))
	}
}
