package lua

import (
	"math"

	"github.com/yuin/gopher-lua/ast"
)

// Storing a number in a Value allocates. So arithmetic, comparisons, indexes and local variables work on
// operands, and a number is boxed only when it goes into a table, a call or a captured variable.

// operand is a value that holds a number without an allocation.
type operand struct {
	v Value   // unboxed{} if the value is n
	n float64 // see v
}

type unboxed struct{}

func number(n float64) operand { return operand{unboxed{}, n} }

func (o operand) isNumber() bool {
	_, is := o.v.(unboxed)
	return is
}

// unbox returns v as an operand, for which isNumber holds if v is a number.
func unbox(v Value) operand {
	if n, ok := v.(float64); ok {
		return number(n)
	}
	return operand{v: v}
}

func (o operand) value() Value {
	if o.isNumber() {
		return Number(o.n)
	}
	return o.v
}

var smallIntegers = func() (list [1024]Value) {
	for i := range list {
		list[i] = float64(i)
	}
	return list
}()

// Number returns n as a Value. It does not allocate for a small positive integer.
func Number(n float64) Value {
	if n > 0 && n < float64(len(smallIntegers)) && n == float64(int(n)) {
		return smallIntegers[int(n)]
	}
	return n
}

// operand compiles an expression to a closure that yields a single value, with a number unboxed.
func (c *compiler) operand(n ast.Expr) func(f *frame) operand {
	if yieldsNumber(n) {
		c.enter(n)
		defer c.leave()
		return c.numeric(n)
	}
	x := c.expr(n)
	if _, ok := n.(*ast.NumberExpr); ok {
		constant := unbox(x(nil))
		return func(*frame) operand { return constant }
	}
	if v := c.localOf(n); v != nil {
		return func(f *frame) operand {
			if o := f.locals[v.slot]; o.isNumber() {
				return o
			}
			return unbox(x(f))
		}
	}
	return func(f *frame) operand { return unbox(x(f)) }
}

// stored compiles the value of an assignment to a local variable. A number that is already boxed stays so.
func (c *compiler) stored(n ast.Expr) func(f *frame) operand {
	if yieldsNumber(n) || c.localOf(n) != nil {
		return c.operand(n)
	}
	x := c.expr(n)
	return func(f *frame) operand { return operand{v: x(f)} }
}

// localOf returns the local variable that the expression names, or nil.
func (c *compiler) localOf(n ast.Expr) *variable {
	if name, ok := n.(*ast.IdentExpr); ok {
		return c.local(name.Value)
	}
	return nil
}

// yieldsNumber reports whether the expression computes a number, unless a metamethod intervenes.
func yieldsNumber(n ast.Expr) bool {
	switch n.(type) {
	case *ast.ArithmeticOpExpr, *ast.UnaryMinusOpExpr, *ast.UnaryLenOpExpr:
		return true
	}
	return false
}

// numeric compiles an expression for which yieldsNumber holds.
func (c *compiler) numeric(n ast.Expr) func(f *frame) operand {
	line := n.Line()
	switch n := n.(type) {
	case *ast.UnaryMinusOpExpr:
		x, name := c.operand(n.Expr), c.describe(n.Expr)
		return func(f *frame) operand {
			o := x(f)
			if o.isNumber() {
				return number(-o.n)
			}
			if parsed, ok := ToNumber(o.v); ok {
				return number(-parsed)
			}
			f.line = line
			return unbox(f.vm.arithmeticMeta("__unm", o.v, o.v, name, name))
		}
	case *ast.UnaryLenOpExpr:
		x, name := c.expr(n.Expr), c.describe(n.Expr)
		return func(f *frame) operand {
			switch v := x(f).(type) {
			case string:
				return number(float64(len(v)))
			case *Table:
				return number(float64(v.Len()))
			default:
				f.line = line
				f.vm.typeError("get length of", name, v)
				return operand{}
			}
		}
	}
	return c.arithmetic(n.(*ast.ArithmeticOpExpr))
}

// arithmeticEvents maps each arithmetic operator to its metamethod.
var arithmeticEvents = map[byte]string{'+': "__add", '-': "__sub", '*': "__mul", '/': "__div", '%': "__mod", '^': "__pow"}

// calculate applies an arithmetic operator other than ^. It is small enough to be inlined.
func calculate(op byte, a, b float64) float64 {
	switch op {
	case '+':
		return a + b
	case '-':
		return a - b
	case '*':
		return a * b
	case '/':
		return a / b
	}
	return a - float64(math.Floor(a/b)*b) // the conversion prevents a fused multiply-add
}

func (c *compiler) arithmetic(n *ast.ArithmeticOpExpr) func(f *frame) operand {
	a, b, left, right := c.operand(n.Lhs), c.operand(n.Rhs), c.describe(n.Lhs), c.describe(n.Rhs)
	op, line := n.Operator[0], n.Line()
	general := func(f *frame, x, y operand) operand {
		p, ok1 := x.toNumber()
		q, ok2 := y.toNumber()
		switch {
		case !ok1 || !ok2:
			f.line = line
			return unbox(f.vm.arithmeticMeta(arithmeticEvents[op], x.value(), y.value(), left, right))
		case op == '^':
			return number(math.Pow(p, q))
		}
		return number(calculate(op, p, q))
	}
	if op == '^' {
		return func(f *frame) operand { return general(f, a(f), b(f)) }
	}
	// A variable on the left and a constant on the right are common enough to save their calls.
	slot, constant := -1, operand{}
	if v := c.localOf(n.Lhs); v != nil {
		slot = v.slot
	}
	if _, ok := n.Rhs.(*ast.NumberExpr); ok {
		constant = b(nil)
	}
	return func(f *frame) operand {
		var x operand
		if slot >= 0 && f.locals[slot].isNumber() {
			x = f.locals[slot]
		} else {
			x = a(f)
		}
		y := constant
		if y.v == nil {
			y = b(f)
		}
		if x.isNumber() && y.isNumber() {
			return number(calculate(op, x.n, y.n))
		}
		return general(f, x, y)
	}
}

func (o operand) toNumber() (float64, bool) {
	if o.isNumber() {
		return o.n, true
	}
	return ToNumber(o.v)
}

func (c *compiler) relation(n *ast.RelationalOpExpr) func(f *frame) Value {
	a, b, line := c.operand(n.Lhs), c.operand(n.Rhs), n.Line()
	op := n.Operator
	swapped, orEqual := op[0] == '>', len(op) == 2
	if op == "==" || op == "~=" {
		want := op == "=="
		return func(f *frame) Value {
			x, y := a(f), b(f)
			if x.isNumber() || y.isNumber() {
				return (x.isNumber() && y.isNumber() && x.n == y.n) == want
			}
			f.line = line
			return f.vm.equal(x.v, y.v) == want
		}
	}
	return func(f *frame) Value {
		x, y := a(f), b(f)
		if swapped {
			x, y = y, x
		}
		if x.isNumber() && y.isNumber() {
			return x.n < y.n || orEqual && x.n == y.n
		}
		if f.line = line; orEqual {
			return f.vm.lessOrEqual(x.value(), y.value())
		}
		return f.vm.less(x.value(), y.value())
	}
}

// element returns the place of the array element that key selects, or nil if there is none.
func (t *Table) element(key operand) *Value {
	if i := int(key.n) - 1; key.isNumber() && uint(i) < uint(len(t.array)) && float64(i+1) == key.n && t.array[i] != nil {
		return &t.array[i]
	}
	return nil
}
