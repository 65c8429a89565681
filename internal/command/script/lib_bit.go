package script

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// This file implements the "bit" library (LuaBitOp) for scripts.

// argUint32 returns argument i, rounded, modulo 2^32. The addition moves it to the low bits of the mantissa,
// so that numbers beyond 2^51 also give the results of Redis.
func argUint32(c lua.Call, i int) uint32 { return uint32(math.Float64bits(c.Num(i) + 3<<51)) }

func int32Result(c lua.Call, n uint32) int { return c.Return(lua.Int(int(int32(n)))) }

// reduceBits returns a builtin that folds do over all its arguments.
func reduceBits(do func(a, b uint32) uint32) lua.Func {
	return func(c lua.Call) int {
		n := argUint32(c, 1)
		for i := c.Count; i > 1; i-- {
			n = do(n, argUint32(c, i))
		}
		return int32Result(c, n)
	}
}

func shift(do func(n uint32, by int) uint32) lua.Func {
	return func(c lua.Call) int { return int32Result(c, do(argUint32(c, 1), int(argUint32(c, 2)&31))) }
}

var bitLibrary = lua.Library(map[string]lua.Func{
	"tobit":   func(c lua.Call) int { return int32Result(c, argUint32(c, 1)) },
	"bnot":    func(c lua.Call) int { return int32Result(c, ^argUint32(c, 1)) },
	"bswap":   func(c lua.Call) int { return int32Result(c, bits.ReverseBytes32(argUint32(c, 1))) },
	"band":    reduceBits(func(a, b uint32) uint32 { return a & b }),
	"bor":     reduceBits(func(a, b uint32) uint32 { return a | b }),
	"bxor":    reduceBits(func(a, b uint32) uint32 { return a ^ b }),
	"lshift":  shift(func(n uint32, by int) uint32 { return n << by }),
	"rshift":  shift(func(n uint32, by int) uint32 { return n >> by }),
	"arshift": shift(func(n uint32, by int) uint32 { return uint32(int32(n) >> by) }),
	"rol":     shift(bits.RotateLeft32),
	"ror":     shift(func(n uint32, by int) uint32 { return bits.RotateLeft32(n, -by) }),
	"tohex": func(c lua.Call) int {
		n, digits, format := argUint32(c, 1), 8, "%08x"
		if c.Has(2) {
			if digits = int(int32(argUint32(c, 2))); digits < 0 {
				digits, format = -digits, "%08X"
			}
		}
		digits = min(digits, 8)
		return c.Return(c.String(fmt.Sprintf(format, n)[8-digits:]))
	},
}, nil)
