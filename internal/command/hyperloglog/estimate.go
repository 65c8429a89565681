package hyperloglog

import (
	"math"
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv/murmur"
)

// rankBits is the number of bits of a hash that do not select the register.
const rankBits = 64 - indexBits

// Locate returns an element's register, and the value to which the element raises it.
func Locate(element []byte) (index int, value uint8) {
	h := murmur.Hash64A(element, 0xadc83b19)
	return int(h % numRegisters), uint8(bits.TrailingZeros64(h>>indexBits|1<<rankBits)) + 1
}

// Estimate returns the estimated number of distinct elements. It implements algorithm 6 of Otmar Ertl, "New
// cardinality estimation algorithms for HyperLogLog sketches" (2017).
//
// The conversions to float64 in this file prevent fused multiply-add, so all processors give the same result.
func (regs *Registers) Estimate() int64 {
	const m, alpha = numRegisters, 0.5 / math.Ln2
	var histogram [registerMask + 1]float64
	for _, value := range regs {
		histogram[value]++
	}
	z := float64(m * tau(1-histogram[rankBits+1]/m))
	for k := rankBits; k >= 1; k-- {
		z = float64((z + histogram[k]) * 0.5)
	}
	z += float64(m * sigma(histogram[0]/m))
	if estimate := math.Round(alpha * m * m / z); estimate < 1<<63 {
		return int64(estimate)
	}
	return math.MaxInt64 // only with crafted registers
}

func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	z := x
	for y, last := 1.0, -1.0; z != last; y += y {
		x *= x
		last, z = z, z+float64(x*y)
	}
	return z
}

func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	z := 1 - x
	for y, last := 0.5, -1.0; z != last; y *= 0.5 {
		x = math.Sqrt(x)
		last, z = z, z-float64((1-x)*(1-x)*y)
	}
	return z / 3
}
