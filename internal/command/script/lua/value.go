package lua

import (
	"hash/maphash"
	"math"
)

// Value is a Lua value. The zero Value is nil.
type Value struct {
	o any // nil, bool, numberTag, nullTag, *str, *Table, *function, *builtin, *thread, or *cell in a register
	n float64
}

type (
	numberTag struct{} // the number is in Value.n, so it needs no allocation
	nullTag   struct{}
)

// Nil is nil, and Null is the userdata that stands for JSON's null.
var Nil, Null = Value{}, Value{o: nullTag{}}

// object is the header of everything that has an identity.
type object struct {
	mark mark
	id   uint32 // replaces the address, on which no result may depend
}

func (o *object) header() *object { return o }

// str is a string.
type str struct {
	s     string
	owner *str // the string whose bytes s is a part of, or nil
	mark  mark
	hash  uint32 // 0 until it is needed
}

// function is a Lua closure.
type function struct {
	object
	code     *prototype
	upvalues []*cell
}

// cell holds a variable that a closure has captured.
type cell struct {
	object
	v Value
}

// hashSeed protects tables from keys that are chosen to collide. No result or count depends on it.
var hashSeed = maphash.MakeSeed()

func (s *str) hashCode() uint32 {
	if s.hash == 0 {
		s.hash = uint32(maphash.String(hashSeed, s.s)) | 1<<31
	}
	return s.hash
}

// share prepares the string for concurrent runs, which then never write to it.
func (s *str) share() {
	if s.mark != exempt {
		s.mark = exempt
		s.hashCode()
	}
}

// Constant returns a string that all runs may share, and for which none is charged.
func Constant(s string) Value {
	c := &str{s: s}
	c.share()
	return Value{o: c}
}

// Number returns n as a Value.
func Number(n float64) Value { return Value{numberTag{}, n} }

// Int returns n as a Value.
func Int(n int) Value { return Value{numberTag{}, float64(n)} }

// Bool returns b as a Value.
func Bool(b bool) Value { return Value{o: b} }

// IsNil reports whether the value is nil.
func (v Value) IsNil() bool { return v.o == nil }

// IsTrue reports whether the value is neither nil nor false.
func (v Value) IsTrue() bool {
	if b, ok := v.o.(bool); ok {
		return b
	}
	return v.o != nil
}

func (v Value) isNumber() bool {
	_, ok := v.o.(numberTag)
	return ok
}

// setNumber avoids the write of a pointer if the value is a number already.
func (v *Value) setNumber(n float64) {
	if v.n = n; !v.isNumber() {
		v.o = numberTag{}
	}
}

// Num returns the value of a number, and 0 for other types.
func (v Value) Num() float64 {
	if v.isNumber() {
		return v.n
	}
	return 0
}

// Str returns the value of a string. ok is false for other types.
func (v Value) Str() (s string, ok bool) {
	if s, ok := v.o.(*str); ok {
		return s.s, true
	}
	return "", false
}

// ToString converts a string or number. ok is false for other types.
func (v Value) ToString() (s string, ok bool) {
	if v.isNumber() {
		var b [maxNumberBytes]byte
		return string(AppendNumber(b[:0], v.n, Precision)), true
	}
	return v.Str()
}

// Table returns the value of a table, and nil for other types.
func (v Value) Table() *Table {
	t, _ := v.o.(*Table)
	return t
}

// position returns the value if it is an integer that can be a position in an array, and 0 otherwise.
func (v Value) position() int {
	if i := int(v.n); v.isNumber() && float64(i) == v.n && i > 0 && i < math.MaxInt32 {
		return i
	}
	return 0
}

// Type is the type of a Value.
type Type uint8

// The types.
const (
	TypeNil Type = iota
	TypeBoolean
	TypeNumber
	TypeString
	TypeTable
	TypeFunction
	TypeThread
	TypeUserdata
)

var typeNames = [...]Value{
	Constant("nil"), Constant("boolean"), Constant("number"), Constant("string"),
	Constant("table"), Constant("function"), Constant("thread"), Constant("userdata"),
}

// String returns the result of Lua's type function.
func (t Type) String() string { return typeNames[t].o.(*str).s }

// Type returns the type of the value.
func (v Value) Type() Type {
	switch v.o.(type) {
	case nil:
		return TypeNil
	case bool:
		return TypeBoolean
	case numberTag:
		return TypeNumber
	case *str:
		return TypeString
	case *Table:
		return TypeTable
	case *thread:
		return TypeThread
	case nullTag:
		return TypeUserdata
	}
	return TypeFunction
}

// rawEqual compares two values without metamethods.
func rawEqual(a, b Value) bool {
	switch x := a.o.(type) {
	case numberTag:
		return b.isNumber() && a.n == b.n
	case *str:
		y, ok := b.o.(*str)
		return ok && x.s == y.s
	}
	return a.o == b.o
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
