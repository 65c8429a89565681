package lua

import "math"

func one(f func(float64) float64) func(c Call) []Value {
	return func(c Call) []Value { return c.One(f(c.Num(1))) }
}

func two(f func(a, b float64) float64) func(c Call) []Value {
	return func(c Call) []Value { return c.One(f(c.Num(1), c.Num(2))) }
}

// best returns the number that is better than all others.
func best(better func(a, b float64) bool) func(c Call) []Value {
	return func(c Call) []Value {
		n := c.Num(1)
		for i := 2; i <= len(c.Args); i++ {
			if m := c.Num(i); better(m, n) {
				n = m
			}
		}
		return c.One(n)
	}
}

var mathLibrary = Library(map[string]func(c Call) []Value{
	"abs": one(math.Abs), "ceil": one(math.Ceil), "floor": one(math.Floor), "sqrt": one(math.Sqrt),
	"exp": one(math.Exp), "log": one(math.Log), "log10": one(math.Log10),
	"sin": one(math.Sin), "cos": one(math.Cos), "tan": one(math.Tan),
	"asin": one(math.Asin), "acos": one(math.Acos), "atan": one(math.Atan),
	"sinh": one(math.Sinh), "cosh": one(math.Cosh), "tanh": one(math.Tanh),
	"deg":   one(func(x float64) float64 { return x / (math.Pi / 180) }),
	"rad":   one(func(x float64) float64 { return x * (math.Pi / 180) }),
	"atan2": two(math.Atan2), "pow": two(math.Pow), "fmod": two(math.Mod), "mod": two(math.Mod),
	"ldexp": two(func(x, e float64) float64 { return math.Ldexp(x, int(e)) }),
	"max":   best(func(a, b float64) bool { return a > b }),
	"min":   best(func(a, b float64) bool { return a < b }),
	"modf": func(c Call) []Value {
		whole, rest := math.Modf(c.Num(1))
		return []Value{whole, rest}
	},
	"frexp": func(c Call) []Value {
		m, e := math.Frexp(c.Num(1))
		return []Value{m, float64(e)}
	},
	"randomseed": func(c Call) []Value {
		c.random = uint64(c.Int(1))
		return nil
	},
	"random": random,
}, map[string]Value{"pi": math.Pi, "huge": math.Inf(1)})

// random answers with the numbers of a generator that began with the VM's seed (SplitMix64).
func random(c Call) []Value {
	c.VM.random += 0x9e3779b97f4a7c15
	z := c.VM.random
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	r := float64((z^z>>31)>>11) / (1 << 53)
	low, high := 1.0, 0.0
	switch len(c.Args) {
	case 0:
		return c.One(r)
	case 1:
		high = float64(c.Int(1))
	case 2:
		low, high = float64(c.Int(1)), float64(c.Int(2))
	default:
		c.Fail("wrong number of arguments")
	}
	if low > high {
		c.Bad(len(c.Args), "interval is empty")
	}
	return c.One(math.Floor(r*(high-low+1)) + low)
}
