package script

import (
	"encoding/binary"
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// This file implements the "cmsgpack" (MessagePack) library for scripts.

// maxPackDepth is the maximum nesting of packed tables. Deeper tables are packed as nil, as in cmsgpack.
const maxPackDepth = 16

var msgpackLibrary = lua.Library(map[string]func(c lua.Call) []lua.Value{
	"pack": func(c lua.Call) []lua.Value {
		if len(c.Args) == 0 {
			c.ArgError(0, "MessagePack pack needs input.")
		}
		p := packer{c: c}
		for _, v := range c.Args {
			p.packValue(v, 0)
		}
		return c.One(c.String(string(p.b)))
	},
	"unpack": func(c lua.Call) []lua.Value {
		u := unpacker{c: c, s: c.Str(1)}
		var list []lua.Value
		for u.pos < len(u.s) {
			list = append(list, u.unpackValue(0))
		}
		return list
	},
	"unpack_one":   func(c lua.Call) []lua.Value { return unpackLimit(c, 1, c.IntOr(2, 0)) },
	"unpack_limit": func(c lua.Call) []lua.Value { return unpackLimit(c, c.Int(2), c.IntOr(3, 0)) },
}, nil)

// unpackLimit returns the offset at which to continue (-1 at the end), followed by up to limit values.
func unpackLimit(c lua.Call, limit, offset int) []lua.Value {
	u := unpacker{c: c, s: c.Str(1), pos: offset}
	if offset < 0 || limit < 0 {
		c.Fail("Invalid request to unpack with offset of %d and limit of %d.", offset, len(u.s))
	}
	if offset > len(u.s) {
		c.Fail("Start offset %d greater than input length %d.", offset, len(u.s))
	}
	list := []lua.Value{-1.0}
	for n := 0; n < limit && u.pos < len(u.s); n++ {
		list = append(list, u.unpackValue(0))
	}
	if u.pos < len(u.s) {
		list[0] = float64(u.pos)
	}
	return list
}

type packer struct {
	c lua.Call
	b []byte
}

func (p *packer) packValue(v lua.Value, depth int) {
	p.c.ChargeSteps(1)
	p.c.ChargeBytes(9)
	switch v := v.(type) {
	case bool:
		p.b = append(p.b, 0xc2+byte(command.BoolToInt(v)))
	case float64:
		p.packNumber(v)
	case string:
		p.c.ChargeBytes(len(v))
		p.writeLength(len(v), 0xa0, 32, 0xd9)
		p.b = append(p.b, v...)
	case *lua.Table:
		if depth == maxPackDepth {
			p.b = append(p.b, 0xc0)
			return
		}
		p.packTable(v, depth+1)
	default:
		p.b = append(p.b, 0xc0)
	}
}

// writeLength writes the type and length header. A length below small is merged into the type byte fixed.
// Otherwise the type byte is long, long+1 or long+2, followed by a 1-, 2- or 4-byte length. Arrays and maps
// have no 1-byte form, so for them long is the type byte of the 2-byte form minus one.
func (p *packer) writeLength(n int, fixed byte, small int, long byte) {
	switch {
	case n < small:
		p.b = append(p.b, fixed|byte(n))
	case n < 1<<8 && long == 0xd9:
		p.b = append(p.b, long, byte(n))
	case n < 1<<16:
		p.b = binary.BigEndian.AppendUint16(append(p.b, long+1), uint16(n))
	default:
		p.b = binary.BigEndian.AppendUint32(append(p.b, long+2), uint32(n))
	}
}

func (p *packer) packNumber(n float64) {
	i := int64(lua.ToInt(n))
	if float64(i) != n {
		if f := float32(n); float64(f) == n {
			p.b = binary.BigEndian.AppendUint32(append(p.b, 0xca), math.Float32bits(f))
		} else {
			p.b = binary.BigEndian.AppendUint64(append(p.b, 0xcb), math.Float64bits(n))
		}
		return
	}
	switch {
	case i >= -32 && i < 128:
		p.b = append(p.b, byte(i))
	case i >= 0 && i < 1<<8:
		p.b = append(p.b, 0xcc, byte(i))
	case i >= 0 && i < 1<<16:
		p.b = binary.BigEndian.AppendUint16(append(p.b, 0xcd), uint16(i))
	case i >= 0 && i < 1<<32:
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xce), uint32(i))
	case i >= 0:
		p.b = binary.BigEndian.AppendUint64(append(p.b, 0xcf), uint64(i))
	case i >= math.MinInt8:
		p.b = append(p.b, 0xd0, byte(i))
	case i >= math.MinInt16:
		p.b = binary.BigEndian.AppendUint16(append(p.b, 0xd1), uint16(i))
	case i >= math.MinInt32:
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xd2), uint32(i))
	default:
		p.b = binary.BigEndian.AppendUint64(append(p.b, 0xd3), uint64(i))
	}
}

func (p *packer) packTable(t *lua.Table, depth int) {
	p.c.ChargeSteps(t.Size() / 8)
	items, maxIndex, array := 0, 0.0, true
	t.Pairs(func(k, _ lua.Value) bool {
		n, ok := k.(float64)
		array = array && ok && n > 0 && n == math.Floor(n)
		items, maxIndex = items+1, max(maxIndex, n)
		return true
	})
	if array && float64(items) == maxIndex {
		p.writeLength(items, 0x90, 16, 0xdb)
		for i := 1; i <= items; i++ {
			p.packValue(t.Index(i), depth)
		}
		return
	}
	p.writeLength(items, 0x80, 16, 0xdd)
	t.Pairs(func(k, v lua.Value) bool {
		p.packValue(k, depth)
		p.packValue(v, depth)
		return true
	})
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

// readUint reads a big-endian unsigned integer of n bytes.
func (u *unpacker) readUint(n int) (v uint64) {
	for _, b := range []byte(u.readBytes(n)) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (u *unpacker) unpackValue(depth int) lua.Value {
	u.c.ChargeSteps(1)
	if depth > maxReplyDepth {
		u.c.Fail("Bad data format in input.")
	}
	switch b := u.readBytes(1)[0]; {
	case b < 0x80:
		return float64(b)
	case b < 0x90:
		return u.unpackMap(int(b&15), depth)
	case b < 0xa0:
		return u.unpackArray(int(b&15), depth)
	case b < 0xc0:
		return u.c.String(u.readBytes(int(b & 31)))
	case b >= 0xe0:
		return float64(int8(b))
	case b == 0xc0:
		return nil
	case b == 0xc2 || b == 0xc3:
		return b == 0xc3
	case b >= 0xc4 && b <= 0xc6:
		return u.c.String(u.readBytes(int(u.readUint(1 << (b - 0xc4)))))
	case b == 0xca:
		return float64(math.Float32frombits(uint32(u.readUint(4))))
	case b == 0xcb:
		return math.Float64frombits(u.readUint(8))
	case b >= 0xcc && b <= 0xcf:
		return float64(u.readUint(1 << (b - 0xcc)))
	case b >= 0xd0 && b <= 0xd3:
		bits := 64 - 8<<(b-0xd0)
		return float64(int64(u.readUint(1<<(b-0xd0))<<bits) >> bits)
	case b >= 0xd9 && b <= 0xdb:
		return u.c.String(u.readBytes(int(u.readUint(1 << (b - 0xd9)))))
	case b == 0xdc || b == 0xdd:
		return u.unpackArray(int(u.readUint(2<<(b-0xdc))), depth)
	case b == 0xde || b == 0xdf:
		return u.unpackMap(int(u.readUint(2<<(b-0xde))), depth)
	}
	u.c.Fail("Bad data format in input.")
	return nil
}

func (u *unpacker) unpackArray(n, depth int) lua.Value {
	t := u.c.NewTable()
	for i := range n {
		u.c.SetRaw(t, float64(i+1), u.unpackValue(depth+1))
	}
	return t
}

func (u *unpacker) unpackMap(n, depth int) lua.Value {
	t := u.c.NewTable()
	for range n {
		k := u.unpackValue(depth + 1)
		u.c.SetRaw(t, k, u.unpackValue(depth+1))
	}
	return t
}
