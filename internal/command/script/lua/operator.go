package lua

import "github.com/yuin/gopher-lua/ast"

// This file implements indexing and metamethods, and the operators that operand.go does not.

const errReadOnly = "Attempt to modify a readonly table"

// maxMetaChain limits the length of an __index or __newindex chain.
const maxMetaChain = 100

// typeError raises an error for an operand of the wrong type. name describes the operand and may be empty.
func (vm *VM) typeError(operation, name string, v Value) {
	if name == "" {
		vm.Fail("attempt to %s a %s value", operation, TypeName(v))
	}
	vm.Fail("attempt to %s %s (a %s value)", operation, name, TypeName(v))
}

// stringMeta is the metatable of all strings.
var stringMeta = &Table{ReadOnly: true}

func metaOf(v Value) *Table {
	switch v := v.(type) {
	case *Table:
		return v.meta
	case string:
		return stringMeta
	}
	return nil
}

func (vm *VM) metamethod(v, event Value) Value {
	if m := metaOf(v); m != nil {
		return m.Get(event)
	}
	return nil
}

func (vm *VM) index(o, key Value, name string) Value {
	for range maxMetaChain {
		t, isTable := o.(*Table)
		if isTable {
			if v := t.Get(key); v != nil || t.meta == nil {
				return v
			}
		}
		m := vm.metamethod(o, "__index")
		if m == nil {
			if !isTable {
				vm.typeError("index", name, o)
			}
			return nil
		}
		if TypeName(m) == "function" {
			return at(vm.call(m, []Value{o, key}), 0)
		}
		o, name = m, ""
	}
	vm.Fail("loop in gettable")
	return nil
}

func (vm *VM) setIndex(o, key, value Value, name string) {
	for range maxMetaChain {
		t, isTable := o.(*Table)
		var m Value
		if !isTable {
			if m = vm.metamethod(o, "__newindex"); m == nil {
				vm.typeError("index", name, o)
			}
		} else if t.meta != nil && t.Get(key) == nil {
			m = t.meta.Get("__newindex")
		}
		if m == nil {
			vm.SetRaw(t, key, value)
			return
		}
		if TypeName(m) == "function" {
			vm.call(m, []Value{o, key, value})
			return
		}
		o, name = m, ""
	}
	vm.Fail("loop in settable")
}

// SetRaw sets the value of a key, without metatables.
func (vm *VM) SetRaw(t *Table, key, value Value) {
	switch n, ok := key.(float64); {
	case t.ReadOnly:
		vm.Fail(errReadOnly)
	case key == nil:
		vm.Fail("table index is nil")
	case ok && n != n:
		vm.Fail("table index is NaN")
	}
	before := len(t.array)
	if grown := t.Set(key, value); grown && len(t.array) > before {
		vm.ChargeBytes(32)
	} else if grown {
		vm.ChargeSteps(5)
		vm.ChargeBytes(entryBytes)
	}
}

// operation compiles arithmetic, comparison, concatenation and length operators.
func (c *compiler) operation(n ast.Expr) func(f *frame) Value {
	if yieldsNumber(n) {
		x := c.numeric(n)
		return func(f *frame) Value { return x(f).value() }
	}
	switch n := n.(type) {
	case *ast.RelationalOpExpr:
		return c.relation(n)
	case *ast.StringConcatOpExpr:
		a, b, left, right, line := c.expr(n.Lhs), c.expr(n.Rhs), c.describe(n.Lhs), c.describe(n.Rhs), n.Line()
		return func(f *frame) Value {
			x, y := a(f), b(f)
			f.line = line
			return f.vm.concat(x, y, left, right)
		}
	}
	c.fail(n, "syntax error")
	return nil
}

func (vm *VM) concat(a, b Value, left, right string) Value {
	x, ok1 := ToString(a)
	y, ok2 := ToString(b)
	if ok1 && ok2 {
		vm.ChargeBytes(len(x) + len(y) + 16)
		return x + y
	}
	m := vm.metamethod(a, "__concat")
	if m == nil {
		m = vm.metamethod(b, "__concat")
	}
	if m != nil {
		return at(vm.call(m, []Value{a, b}), 0)
	}
	if ok1 {
		a, left = b, right
	}
	vm.typeError("concatenate", left, a)
	return nil
}

func (vm *VM) arithmeticMeta(event string, a, b Value, left, right string) Value {
	m := vm.metamethod(a, event)
	if m == nil {
		m = vm.metamethod(b, event)
	}
	if m != nil {
		return at(vm.call(m, []Value{a, b}), 0)
	}
	if _, ok := ToNumber(a); ok {
		a, left = b, right
	}
	vm.typeError("perform arithmetic on", left, a)
	return nil
}

func (vm *VM) equal(a, b Value) bool {
	if a == b {
		return true
	}
	s, ok1 := a.(*Table)
	t, ok2 := b.(*Table)
	if !ok1 || !ok2 || s.meta == nil || t.meta == nil {
		return false
	}
	m := s.meta.Get("__eq")
	return m != nil && m == t.meta.Get("__eq") && isTruthy(at(vm.call(m, []Value{a, b}), 0))
}

func (vm *VM) less(a, b Value) bool {
	switch x := a.(type) {
	case float64:
		if y, ok := b.(float64); ok {
			return x < y
		}
	case string:
		if y, ok := b.(string); ok {
			return x < y
		}
	}
	m := vm.lessMetamethod(a, b)
	return isTruthy(at(vm.call(m, []Value{a, b}), 0))
}

func (vm *VM) lessOrEqual(a, b Value) bool {
	switch x := a.(type) {
	case float64:
		if y, ok := b.(float64); ok {
			return x <= y
		}
	case string:
		if y, ok := b.(string); ok {
			return x <= y
		}
	}
	if m := vm.metamethod(a, "__le"); m != nil && m == vm.metamethod(b, "__le") {
		return isTruthy(at(vm.call(m, []Value{a, b}), 0))
	}
	return !isTruthy(at(vm.call(vm.lessMetamethod(a, b), []Value{b, a}), 0))
}

// lessMetamethod returns the __lt metamethod shared by a and b, or raises an error if there is none.
func (vm *VM) lessMetamethod(a, b Value) Value {
	if m := vm.metamethod(a, "__lt"); m != nil && m == vm.metamethod(b, "__lt") {
		return m
	}
	if x, y := TypeName(a), TypeName(b); x != y {
		vm.Fail("attempt to compare %s with %s", x, y)
	}
	vm.Fail("attempt to compare two %s values", TypeName(a))
	return nil
}
