package script

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// word returns an argument as a number of 32 bits. Others are taken modulo 2^32.
func word(c lua.Call, i int) uint32 {
	n := math.Mod(math.RoundToEven(c.Num(i)), 1<<32)
	if n != n {
		return 0
	}
	return uint32(int64(n))
}

func signed(c lua.Call, n uint32) []lua.Value { return c.One(float64(int32(n))) }

// combine works on all arguments, one after the other.
func combine(do func(a, b uint32) uint32) func(c lua.Call) []lua.Value {
	return func(c lua.Call) []lua.Value {
		n := word(c, 1)
		for i := 2; i <= len(c.Args); i++ {
			n = do(n, word(c, i))
		}
		return signed(c, n)
	}
}

func shift(do func(n uint32, by int) uint32) func(c lua.Call) []lua.Value {
	return func(c lua.Call) []lua.Value { return signed(c, do(word(c, 1), int(word(c, 2)&31))) }
}

var bitLibrary = lua.Library(map[string]func(c lua.Call) []lua.Value{
	"tobit":   combine(nil),
	"bnot":    func(c lua.Call) []lua.Value { return signed(c, ^word(c, 1)) },
	"bswap":   func(c lua.Call) []lua.Value { return signed(c, bits.ReverseBytes32(word(c, 1))) },
	"band":    combine(func(a, b uint32) uint32 { return a & b }),
	"bor":     combine(func(a, b uint32) uint32 { return a | b }),
	"bxor":    combine(func(a, b uint32) uint32 { return a ^ b }),
	"lshift":  shift(func(n uint32, by int) uint32 { return n << by }),
	"rshift":  shift(func(n uint32, by int) uint32 { return n >> by }),
	"arshift": shift(func(n uint32, by int) uint32 { return uint32(int32(n) >> by) }),
	"rol":     shift(bits.RotateLeft32),
	"ror":     shift(func(n uint32, by int) uint32 { return bits.RotateLeft32(n, -by) }),
	"tohex": func(c lua.Call) []lua.Value {
		n, digits, format := word(c, 1), 8, "%08x"
		if c.Has(2) {
			if digits = int(int32(word(c, 2))); digits < 0 {
				digits, format = -digits, "%08X"
			}
		}
		digits = min(digits, 8)
		return c.One(fmt.Sprintf(format, n)[8-digits:])
	},
}, nil)
