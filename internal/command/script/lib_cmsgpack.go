package script

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// This file implements the "cmsgpack" (MessagePack) library for scripts.

// maxPackDepth is the maximum nesting of packed tables. Deeper tables are packed as nil, as in cmsgpack.
const maxPackDepth = 16

var msgpackLibrary = lua.Library(map[string]lua.Func{
	"pack": func(c lua.Call) int {
		if c.Count == 0 {
			c.ArgError(0, "MessagePack pack needs input.")
		}
		p := packer{c, c.NewBuffer()}
		for i := range c.Count {
			p.packValue(c.Arg(i+1), 0)
		}
		return c.Return(p.b.Finish())
	},
	"unpack":       func(c lua.Call) int { return unpackLimit(c, 0, 0) },
	"unpack_one":   func(c lua.Call) int { return unpackLimit(c, 1, c.IntOr(2, 0)) },
	"unpack_limit": func(c lua.Call) int { return unpackLimit(c, c.Int(2), c.IntOr(3, 0)) },
}, map[string]lua.Value{"_NAME": lua.Constant("cmsgpack"), "_VERSION": lua.Constant("lua-cmsgpack 0.4.0")})

// unpackLimit returns the offset at which to continue (-1 at the end), followed by up to limit values. If
// both limit and offset are 0, it returns all values and no offset.
func unpackLimit(c lua.Call, limit, offset int) int {
	u, all := unpacker{c: c, s: c.Str(1), pos: offset}, limit == 0 && offset == 0
	if offset < 0 || limit < 0 {
		c.Fail("Invalid request to unpack with offset of %d and limit of %d.", offset, len(u.s))
	}
	if offset > len(u.s) {
		c.Fail("Start offset %d greater than input length %d.", offset, len(u.s))
	}
	if !all {
		c.Push(lua.Int(-1))
	}
	for n := 0; (all || n < limit) && u.pos < len(u.s); n++ {
		c.Push(u.unpackValue(0))
	}
	if u.pos < len(u.s) {
		c.Pushed()[0] = lua.Int(u.pos)
	}
	return len(c.Pushed())
}

type packer struct {
	c lua.Call
	b lua.Buffer
}

func (p *packer) packValue(v lua.Value, depth int) {
	p.c.ChargeSteps(1)
	switch s, isString := v.Str(); {
	case isString:
		p.writeLength(len(s), 0xa0, 32, 0xd9)
		p.b.Add(s)
	case v.Type() == lua.TypeBoolean:
		p.b.AddByte(0xc2 + byte(command.BoolToInt(v.IsTrue())))
	case v.Type() == lua.TypeNumber:
		p.packNumber(v.Num())
	case v.Type() == lua.TypeTable && depth < maxPackDepth:
		p.packTable(v.Table(), depth+1)
	default:
		p.b.AddByte(0xc0)
	}
}

// writeUint writes a type byte, and then the low bytes of n in big-endian order.
func (p *packer) writeUint(kind byte, n uint64, bytes int) {
	for p.b.AddByte(kind); bytes > 0; bytes-- {
		p.b.AddByte(byte(n >> (8 * (bytes - 1))))
	}
}

// writeLength writes the type and length header. A length below small is merged into the type byte fixed.
// Otherwise the type byte is long, long+1 or long+2, followed by a 1-, 2- or 4-byte length. Arrays and maps
// have no 1-byte form, so for them long is the type byte of the 2-byte form minus one.
func (p *packer) writeLength(n int, fixed byte, small int, long byte) {
	switch {
	case n < small:
		p.b.AddByte(fixed | byte(n))
	case n < 1<<8 && long == 0xd9:
		p.writeUint(long, uint64(n), 1)
	case n < 1<<16:
		p.writeUint(long+1, uint64(n), 2)
	default:
		p.writeUint(long+2, uint64(n), 4)
	}
}

func (p *packer) packNumber(n float64) {
	switch i := lua.ToInt(n); {
	case float64(i) != n && float64(float32(n)) == n:
		p.writeUint(0xca, uint64(math.Float32bits(float32(n))), 4)
	case float64(i) != n:
		p.writeUint(0xcb, math.Float64bits(n), 8)
	case i >= -32 && i < 128:
		p.b.AddByte(byte(i))
	default:
		kind, significant, bytes := byte(0xcc), uint64(i), 1
		if i < 0 {
			kind, significant = 0xd0, ^significant<<1
		}
		for significant>>(8*bytes) != 0 {
			kind, bytes = kind+1, 2*bytes
		}
		p.writeUint(kind, uint64(i), bytes)
	}
}

func (p *packer) packTable(t *lua.Table, depth int) {
	items, maxIndex, array := 0, 0.0, true
	for k := range p.c.Pairs(t) {
		n := k.Num()
		array = array && n > 0 && n == math.Floor(n)
		items, maxIndex = items+1, max(maxIndex, n)
	}
	if array && float64(items) == maxIndex {
		p.writeLength(items, 0x90, 16, 0xdb)
		for i := 1; i <= items; i++ {
			p.packValue(t.Index(i), depth)
		}
		return
	}
	p.writeLength(items, 0x80, 16, 0xdd)
	for k, v := range p.c.Pairs(t) {
		p.packValue(k, depth)
		p.packValue(v, depth)
	}
}

type unpacker struct {
	c   lua.Call
	s   string
	pos int
}

// readBytes consumes and returns the next n bytes.
func (u *unpacker) readBytes(n int) string {
	if n > len(u.s)-u.pos {
		u.c.Fail("Missing bytes in input.")
	}
	u.pos += n
	return u.s[u.pos-n : u.pos]
}

func (u *unpacker) readString(n int) lua.Value {
	u.readBytes(n)
	return u.c.Substring(u.c.Arg(1), u.pos-n, u.pos)
}

// readUint reads a big-endian unsigned integer of n bytes.
func (u *unpacker) readUint(n int) (v uint64) {
	for _, b := range []byte(u.readBytes(n)) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (u *unpacker) unpackValue(depth int) lua.Value {
	u.c.ChargeSteps(1)
	if u.c.ChargeRecursion(depth); depth > maxDataDepth {
		u.c.Fail("Bad data format in input.")
	}
	switch b := u.readBytes(1)[0]; {
	case b < 0x80:
		return lua.Number(float64(b))
	case b < 0x90:
		return u.unpackMap(int(b&15), depth)
	case b < 0xa0:
		return u.unpackArray(int(b&15), depth)
	case b < 0xc0:
		return u.readString(int(b & 31))
	case b >= 0xe0:
		return lua.Number(float64(int8(b)))
	case b == 0xc0:
		return lua.Nil
	case b == 0xc2 || b == 0xc3:
		return lua.Bool(b == 0xc3)
	case b >= 0xc4 && b <= 0xc6:
		return u.readString(int(u.readUint(1 << (b - 0xc4))))
	case b == 0xca:
		return lua.Number(float64(math.Float32frombits(uint32(u.readUint(4)))))
	case b == 0xcb:
		return lua.Number(math.Float64frombits(u.readUint(8)))
	case b >= 0xcc && b <= 0xcf:
		return lua.Number(float64(u.readUint(1 << (b - 0xcc))))
	case b >= 0xd0 && b <= 0xd3:
		bits := 64 - 8<<(b-0xd0)
		return lua.Number(float64(int64(u.readUint(1<<(b-0xd0))<<bits) >> bits))
	case b >= 0xd9 && b <= 0xdb:
		return u.readString(int(u.readUint(1 << (b - 0xd9))))
	case b == 0xdc || b == 0xdd:
		return u.unpackArray(int(u.readUint(2<<(b-0xdc))), depth)
	case b == 0xde || b == 0xdf:
		return u.unpackMap(int(u.readUint(2<<(b-0xde))), depth)
	}
	u.c.Fail("Bad data format in input.")
	return lua.Nil
}

// maxPresized limits the room that a table gets on the word of the input alone.
const maxPresized = 16

func (u *unpacker) unpackArray(n, depth int) lua.Value {
	t := u.c.NewTable(min(n, maxPresized), 0)
	for i := range n {
		u.c.Set(t, lua.Int(i+1), u.unpackValue(depth+1))
	}
	return t.Value()
}

func (u *unpacker) unpackMap(n, depth int) lua.Value {
	t := u.c.NewTable(0, min(n, maxPresized))
	for range n {
		k := u.unpackValue(depth + 1)
		u.c.Set(t, k, u.unpackValue(depth+1))
	}
	return t.Value()
}
