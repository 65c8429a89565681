package lua

import "math"

// unaryMath returns a builtin for a function that costs the given operations.
func unaryMath(f func(float64) float64, steps int) Func {
	return func(c Call) int {
		x := c.Num(1)
		c.Work(steps)
		return c.Return(Number(signNaN(f(x), x, x)))
	}
}

// partialMath returns a builtin for a function whose NaN outside its domain is positive in C.
func partialMath(f func(float64) float64) Func {
	return func(c Call) int {
		x := c.Num(1)
		c.Work(powerSteps)
		return c.Return(Number(signNaN(f(x), x, quietNaN)))
	}
}

func binaryMath(f func(x, y float64) float64) Func {
	return func(c Call) int {
		y, x := c.Num(2), c.Num(1) // Redis checks them in this order
		c.Work(powerSteps)
		return c.Return(Number(signNaN(f(x, y), x, y)))
	}
}

// extremum returns a builtin that selects the best of its arguments, for math.min and math.max.
func extremum(better func(a, b float64) bool) Func {
	return func(c Call) int {
		n := c.Num(1)
		for i := 2; i <= c.Count; i++ {
			if m := c.Num(i); better(m, n) {
				n = m
			}
		}
		return c.Return(Number(n))
	}
}

var mathLibrary = Library(map[string]Func{
	"ceil": unaryMath(math.Ceil, 0), "floor": unaryMath(math.Floor, 0), "sqrt": unaryMath(math.Sqrt, 0),
	"exp": unaryMath(exp, powerSteps), "log": unaryMath(log, powerSteps), "log10": partialMath(log10),
	"sin": unaryMath(math.Sin, 0), "cos": unaryMath(math.Cos, 0), "tan": unaryMath(math.Tan, 0),
	"asin": partialMath(math.Asin), "acos": partialMath(math.Acos), "atan": unaryMath(math.Atan, 0),
	"sinh": unaryMath(math.Sinh, 0), "cosh": unaryMath(math.Cosh, 0), "tanh": unaryMath(math.Tanh, 0),
	"atan2": binaryMath(math.Atan2), "pow": binaryMath(power), "fmod": binaryMath(math.Mod), "mod": binaryMath(math.Mod),

	"abs":   func(c Call) int { return c.Return(Number(math.Abs(c.Num(1)))) },
	"deg":   unaryMath(func(x float64) float64 { return x / (math.Pi / 180) }, 0),
	"rad":   unaryMath(func(x float64) float64 { return x * (math.Pi / 180) }, 0),
	"ldexp": binaryMath(func(x, e float64) float64 { return math.Ldexp(x, int(int32(ToInt(e)))) }),
	"max":   extremum(func(a, b float64) bool { return a > b }),
	"min":   extremum(func(a, b float64) bool { return a < b }),
	"modf": func(c Call) int {
		whole, rest := math.Modf(c.Num(1))
		if math.IsInf(whole, 0) {
			rest = math.Copysign(0, whole)
		}
		return c.Return(Number(whole), Number(rest))
	},
	"frexp": func(c Call) int {
		m, e := math.Frexp(c.Num(1))
		return c.Return(Number(m), Int(e))
	},
	"randomseed": func(c Call) int {
		c.random = uint64(c.Int(1))<<16 | 0x330e
		return 0
	},
	"random": random,
}, map[string]Value{"pi": Number(math.Pi), "huge": Number(math.Inf(1))})

// scramble is the mixing function of SplitMix64. It gives unrelated numbers to runs with close seeds.
func scramble(z uint64) uint64 {
	z += 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// random implements math.random with POSIX's lrand48, as Redis does.
func random(c Call) int {
	c.random = (c.random*0x5deece66d + 0xb) & (1<<48 - 1)
	r := float64(c.random>>17%math.MaxInt32) / math.MaxInt32
	low, high := 1.0, 0.0
	switch c.Count {
	case 0:
		return c.Return(Number(r))
	case 1:
		high = float64(c.Int(1))
	case 2:
		low, high = float64(c.Int(1)), float64(c.Int(2))
	default:
		c.Fail("wrong number of arguments")
	}
	if low > high {
		c.ArgError(c.Count, "interval is empty")
	}
	return c.Return(Number(math.Floor(r*(high-low+1)) + low))
}
