package lua

import "math"

func unaryMath(f func(float64) float64) func(c Call) []Value {
	return func(c Call) []Value { return c.One(f(c.Num(1))) }
}

func binaryMath(f func(a, b float64) float64) func(c Call) []Value {
	return func(c Call) []Value { return c.One(f(c.Num(1), c.Num(2))) }
}

// extremum returns a builtin that selects the best of its arguments, for math.min and math.max.
func extremum(better func(a, b float64) bool) func(c Call) []Value {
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
	"abs": unaryMath(math.Abs), "ceil": unaryMath(math.Ceil), "floor": unaryMath(math.Floor), "sqrt": unaryMath(math.Sqrt),
	"exp": unaryMath(math.Exp), "log": unaryMath(math.Log), "log10": unaryMath(math.Log10),
	"sin": unaryMath(math.Sin), "cos": unaryMath(math.Cos), "tan": unaryMath(math.Tan),
	"asin": unaryMath(math.Asin), "acos": unaryMath(math.Acos), "atan": unaryMath(math.Atan),
	"sinh": unaryMath(math.Sinh), "cosh": unaryMath(math.Cosh), "tanh": unaryMath(math.Tanh),
	"deg":   unaryMath(func(x float64) float64 { return x / (math.Pi / 180) }),
	"rad":   unaryMath(func(x float64) float64 { return x * (math.Pi / 180) }),
	"atan2": binaryMath(math.Atan2), "pow": binaryMath(math.Pow), "fmod": binaryMath(math.Mod), "mod": binaryMath(math.Mod),
	"ldexp": binaryMath(func(x, e float64) float64 { return math.Ldexp(x, int(e)) }),
	"max":   extremum(func(a, b float64) bool { return a > b }),
	"min":   extremum(func(a, b float64) bool { return a < b }),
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

// random implements math.random with a SplitMix64 generator, seeded from the VM's seed.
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
		c.ArgError(len(c.Args), "interval is empty")
	}
	return c.One(math.Floor(r*(high-low+1)) + low)
}
