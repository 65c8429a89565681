package lua

import "strings"

// This file implements the operators in general: with conversions, metamethods and errors.

// maxMetaChain limits the length of an __index or __newindex chain.
const maxMetaChain = 100

// stringMeta is the metatable of all strings.
var stringMeta *Table

func metaOf(v Value) *Table {
	switch o := v.o.(type) {
	case *Table:
		return o.meta
	case *str:
		return stringMeta
	}
	return nil
}

func metamethod(v Value, event string) Value {
	if m := metaOf(v); m != nil {
		return m.Field(event)
	}
	return Nil
}

// eitherMetamethod returns the metamethod of a, or else that of b.
func eitherMetamethod(a, b Value, event string) Value {
	if m := metamethod(a, event); !m.IsNil() {
		return m
	}
	return metamethod(b, event)
}

// commonMetamethod returns the metamethod of a if b has the same one.
func commonMetamethod(a, b Value, event string) Value {
	if m := metamethod(a, event); !m.IsNil() && rawEqual(m, metamethod(b, event)) {
		return m
	}
	return Nil
}

func (vm *VM) index(o, key Value) Value {
	for i := range maxMetaChain {
		t := o.Table()
		if t != nil {
			vm.chargeComparison(key)
			if v := t.get(key); !v.IsNil() || t.meta == nil {
				return v
			}
		}
		m := metamethod(o, "__index")
		switch {
		case m.IsNil() && t == nil:
			vm.failOnType("index", o, max(-i, unnamed))
		case m.IsNil():
			return Nil
		case m.Type() == TypeFunction:
			return vm.call(m, o, key)
		}
		vm.Work(1)
		o = m
	}
	vm.fail("loop in gettable")
	return Nil
}

func (vm *VM) setIndex(o, key, value Value) {
	for i := range maxMetaChain {
		t := o.Table()
		if t == nil {
			vm.failOnType("index", o, max(-i, unnamed))
		}
		if t.meta == nil || t.meta.Field("__newindex").IsNil() || !t.get(key).IsNil() {
			vm.Set(t, key, value)
			return
		}
		vm.checkKey(key)
		vm.chargeComparison(key)
		m := t.meta.Field("__newindex")
		if m.Type() == TypeFunction {
			vm.call(m, o, key, value)
			return
		}
		vm.Work(1)
		o = m
	}
	vm.fail("loop in settable")
}

func (vm *VM) lengthOf(v Value) int {
	if t := v.Table(); t != nil {
		return vm.length(t)
	}
	s, ok := v.Str()
	if !ok {
		vm.failOnType("get length of", v, 0)
	}
	return len(s)
}

var arithmeticOperators = [...]struct {
	event string
	apply func(x, y float64) float64
}{
	opAdd:      {"__add", func(x, y float64) float64 { return x + y }},
	opSubtract: {"__sub", func(x, y float64) float64 { return x - y }},
	opMultiply: {"__mul", func(x, y float64) float64 { return x * y }},
	opDivide:   {"__div", func(x, y float64) float64 { return x / y }},
	opModulo:   {"__mod", modulo},
	opPower:    {"__pow", power},
	opNegate:   {"__unm", func(x, _ float64) float64 { return -x }},
}

func (vm *VM) arithmetic(op opcode, a, b Value) Value {
	x, leftOK := vm.ToNumber(a)
	y, rightOK := vm.ToNumber(b)
	if leftOK && rightOK {
		vm.Work(powerSteps * boolToInt(op == opPower))
		return Number(arithmeticOperators[op].apply(x, y))
	}
	m := eitherMetamethod(a, b, arithmeticOperators[op].event)
	if m.IsNil() {
		wrong := boolToInt(leftOK)
		vm.failOnType("perform arithmetic on", [...]Value{a, b}[wrong], wrong)
	}
	return vm.call(m, a, b)
}

// isText reports whether v is a string or a number.
func isText(v Value) bool {
	_, ok := v.o.(*str)
	return ok || v.isNumber()
}

// concat concatenates n values of the stack, from the right. It clears them, because they may be large.
func (vm *VM) concat(first, n int) Value {
	for last := first + n - 1; last > first; {
		from := last - 1
		var result Value
		if a, b := vm.stack[from], vm.stack[last]; isText(a) && isText(b) {
			for from > first && isText(vm.stack[from-1]) {
				from--
			}
			result = vm.join(vm.stack[from:last+1], "")
		} else if m := eitherMetamethod(a, b, "__concat"); !m.IsNil() {
			result = vm.call(m, a, b)
		} else {
			wrong := from + boolToInt(isText(a))
			vm.failOnType("concatenate", vm.stack[wrong], wrong-first)
		}
		vm.stack[from], last = result, from
	}
	result := vm.stack[first]
	clear(vm.stack[first : first+n])
	return result
}

// join concatenates strings and numbers.
func (vm *VM) join(values []Value, separator string) Value {
	var short [128]byte
	b, length := short[:0], 0
	for i, v := range values { // measures the result, and builds it if it is short
		s, ok := v.Str()
		if vm.Work(1); !ok {
			var digits [maxNumberBytes]byte
			s = string(AppendNumber(digits[:0], v.n, Precision))
		}
		before := separator[:len(separator)*min(i, 1)]
		if length += len(before) + len(s); length <= len(short) {
			b = append(append(b, before...), s...)
		}
	}
	if vm.chargeString(length); length <= len(short) {
		return stringValue(string(b))
	}
	var long strings.Builder
	long.Grow(length)
	for i, v := range values {
		if vm.Work(1); i > 0 {
			vm.writeText(&long, separator)
		}
		s, _ := v.ToString()
		vm.writeText(&long, s)
	}
	return stringValue(long.String())
}

// compare applies opEqual, opLess or opLessEqual.
func (vm *VM) compare(op opcode, a, b Value) bool {
	if x, ok := a.Str(); ok {
		if y, ok := b.Str(); ok {
			vm.Work(min(len(x), len(y)) / 512)
			return op == opEqual && x == y || op == opLess && x < y || op == opLessEqual && x <= y
		}
	}
	switch {
	case op == opEqual:
		if same := rawEqual(a, b); same || a.Table() == nil {
			return same
		}
		m := commonMetamethod(a, b, "__eq")
		return !m.IsNil() && vm.call(m, a, b).IsTrue()
	case a.isNumber() && b.isNumber():
		return a.n < b.n || op == opLessEqual && a.n == b.n
	case a.Type() != b.Type():
		vm.fail("attempt to compare %s with %s", a.Type(), b.Type())
	case op == opLessEqual:
		if m := commonMetamethod(a, b, "__le"); !m.IsNil() {
			return vm.call(m, a, b).IsTrue()
		}
		return !vm.compare(opLess, b, a)
	}
	m := commonMetamethod(a, b, "__lt")
	if m.IsNil() {
		vm.fail("attempt to compare two %s values", a.Type())
	}
	return vm.call(m, a, b).IsTrue()
}
