package engine

import "math"

// expression computes a value of APPLY or FILTER from a record. It reports an error through the budget.
type expression func(b *budget, r *record) value

// operator is a binary operator.
type operator struct {
	symbol  string
	level   int // a higher one binds more tightly
	combine func(left, right expression) expression
}

// The levels of the operators. As in Redis, "!" covers a whole comparison.
const (
	orLevel = iota
	andLevel
	comparisonLevel
	sumLevel
	productLevel
	powerLevel
)

// operators has each symbol before its prefixes.
var operators = []operator{
	{"||", orLevel, shortCircuit(true)},
	{"&&", andLevel, shortCircuit(false)},
	{"==", comparisonLevel, testEquality(true)},
	{"!=", comparisonLevel, testEquality(false)},
	{"<=", comparisonLevel, testOrder(func(order int) bool { return order <= 0 })},
	{">=", comparisonLevel, testOrder(func(order int) bool { return order >= 0 })},
	{"<", comparisonLevel, testOrder(func(order int) bool { return order < 0 })},
	{">", comparisonLevel, testOrder(func(order int) bool { return order > 0 })},
	{"+", sumLevel, calculate(func(x, y float64) float64 { return x + y })},
	{"-", sumLevel, calculate(func(x, y float64) float64 { return x - y })},
	{"*", productLevel, multiply},
	{"/", productLevel, calculate(func(x, y float64) float64 { return x / y })},
	{"%", productLevel, calculate(math.Mod)},
	{"^", powerLevel, calculate(math.Pow)},
}

var multiply = calculate(func(x, y float64) float64 { return x * y })

// fail ends the work with an error, unless it has ended already.
func (b *budget) fail(format string, args ...any) {
	if b.err == nil {
		b.err = errorf(format, args...)
	}
}

func yieldConstant(v value) expression { return func(*budget, *record) value { return v } }

func yieldProperty(name string, slot int) expression {
	return func(b *budget, r *record) value {
		v := r.values[slot]
		if v == nil {
			b.fail("Could not find the value for a parameter name, consider using EXISTS if applicable for %s", name)
		}
		if !b.spend(measureValue(v)) {
			return nil
		}
		return v
	}
}

func testPresence(slot int) expression {
	return func(_ *budget, r *record) value { return fromBool(!isAbsent(r.values[slot])) }
}

func negate(operand expression) expression {
	return func(b *budget, r *record) value { return fromBool(!isTrue(operand(b, r))) }
}

// shortCircuit returns the operator whose result is decided by a left operand with this truth.
func shortCircuit(decisive bool) func(left, right expression) expression {
	return func(left, right expression) expression {
		return func(b *budget, r *record) value {
			if isTrue(left(b, r)) == decisive {
				return fromBool(decisive)
			}
			return fromBool(isTrue(right(b, r)))
		}
	}
}

func testEquality(want bool) func(left, right expression) expression {
	return func(left, right expression) expression {
		return func(b *budget, r *record) value {
			order, ok := compareValues(left(b, r), right(b, r))
			return fromBool((ok && order == 0) == want)
		}
	}
}

func testOrder(holds func(order int) bool) func(left, right expression) expression {
	return func(left, right expression) expression {
		return func(b *budget, r *record) value {
			order, ok := compareValues(left(b, r), right(b, r))
			if !ok {
				b.fail("Error converting string to a number for a comparison")
			}
			return fromBool(holds(order))
		}
	}
}

func calculate(operation func(x, y float64) float64) func(left, right expression) expression {
	return func(left, right expression) expression {
		return func(b *budget, r *record) value {
			x, okX := toNumber(left(b, r))
			y, okY := toNumber(right(b, r))
			if !okX || !okY {
				b.fail("Invalid numeric value in an arithmetic expression")
			}
			return operation(x, y)
		}
	}
}
