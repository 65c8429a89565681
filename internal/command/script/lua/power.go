package lua

import "math"

// This file rounds powers and logarithms correctly, as the C library nearly always does. Package math is off
// in the last bits, which scripts notice: it has floor(log10(1e15)) = 14, and 10^-23 differs from 1e-23.

// powerSteps is the cost of one such function, in operations.
const powerSteps = 4

// wide is a number with twice the precision of a float64: the sum of its parts.
type wide struct{ high, low float64 }

var (
	ln2    = wide{math.Ln2, 2.3190468138462996e-17}
	log10E = wide{math.Log10E, 1.098319650216765e-17}
)

func normalize(high, low float64) wide {
	sum := high + low
	return wide{sum, low - (sum - high)}
}

func (a wide) add(b wide) wide {
	sum := a.high + b.high
	part := sum - a.high
	return normalize(sum, (a.high-(sum-part))+(b.high-part)+a.low+b.low)
}

func (a wide) multiply(b wide) wide {
	product := float64(a.high * b.high)
	return normalize(product, math.FMA(a.high, b.high, -product)+a.high*b.low+a.low*b.high)
}

// expParts returns m and k such that e^x = (1+m) * 2^k.
func expParts(x wide) (m wide, k int) {
	const halvings = 10 // after which the cubic term of the series needs no extra precision
	whole := math.Round(x.high / math.Ln2)
	r := x.add(ln2.multiply(wide{high: -whole})).multiply(wide{high: 1.0 / (1 << halvings)})
	h := r.high
	m = r.add(r.multiply(r).multiply(normalize(0.5, h*(1.0/6+h*(1.0/24+h*(1.0/120+h/720))))))
	for range halvings {
		m = m.multiply(m.add(wide{high: 2}))
	}
	return m, int(whole)
}

func wideExp(x wide) float64 {
	m, k := expParts(x)
	return math.Ldexp(m.add(wide{high: 1}).high, k)
}

// wideLog refines the logarithm of a positive finite number by a step of Newton's method.
func wideLog(x float64) wide {
	fraction, exponent := math.Frexp(x)
	if fraction < math.Sqrt2/2 {
		fraction, exponent = 2*fraction, exponent-1
	}
	guess := math.Log(fraction)
	m, k := expParts(wide{high: -guess})
	scaled := math.Ldexp(fraction, k)
	correction := m.multiply(wide{high: scaled}).add(wide{high: scaled - 1})
	return correction.add(wide{high: guess}).add(ln2.multiply(wide{high: float64(exponent)}))
}

func exp(x float64) float64 {
	if math.Abs(x) < 750 {
		return wideExp(wide{high: x})
	}
	return math.Exp(x)
}

func log(x float64) float64 {
	if x > 0 && isFinite(x) {
		return wideLog(x).high
	}
	return math.Log(x)
}

func log10(x float64) float64 {
	if x > 0 && isFinite(x) {
		return wideLog(x).multiply(log10E).high
	}
	return math.Log(x)
}

func power(x, y float64) float64 {
	rough := math.Pow(x, y)
	exact := x == math.Trunc(x) && y == math.Trunc(y) && y >= 0 && math.Abs(rough) <= 1<<53
	if exact || y == 2 || y == 0.5 || rough == 0 || !isFinite(rough) || !isFinite(x) || !isFinite(y) {
		return signNaN(rough, x, y)
	}
	return math.Copysign(wideExp(wideLog(math.Abs(x)).multiply(wide{high: y})), rough)
}

// signNaN returns the result of a function of x and y. A NaN gets the sign that it has in C, which shows in
// its text.
func signNaN(result, x, y float64) float64 {
	switch {
	case !math.IsNaN(result):
		return result
	case math.IsNaN(x):
		return x
	case math.IsNaN(y):
		return y
	}
	return -quietNaN
}
