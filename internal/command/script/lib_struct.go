package script

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// structLibrary is the "struct" library, which packs and unpacks binary data for scripts.
var structLibrary = lua.Library(map[string]func(c lua.Call) []lua.Value{
	"pack": packStruct, "unpack": unpackStruct, "size": sizeOfStruct,
}, nil)

// structFormat iterates over the options of a format string.
type structFormat struct {
	c         lua.Call
	text      string
	bigEndian bool
	align     int
	pos       int // current offset in the data
}

const maxIntBytes = 32

func newStructFormat(c lua.Call) *structFormat {
	return &structFormat{c: c, text: c.Str(1), align: 1}
}

// next returns the next data option, its size in bytes, and the alignment padding before it. At the end,
// option is 0.
func (f *structFormat) next() (option byte, size, padding int) {
	for f.text != "" {
		f.c.ChargeSteps(1)
		option, f.text = f.text[0], f.text[1:]
		switch option {
		case 'b', 'B', 'x':
			size = 1
		case 'h', 'H':
			size = 2
		case 'l', 'L', 'T', 'd':
			size = 8
		case 'f':
			size = 4
		case 's':
			return option, 0, 0
		case 'c':
			return option, f.parseCount(1), 0
		case 'i', 'I':
			if size = f.parseCount(4); size > maxIntBytes {
				f.c.Fail("integral size %d is larger than limit of %d", size, maxIntBytes)
			}
		default:
			f.applyControl(option)
			continue
		}
		if to := min(size, f.align); to > 1 {
			padding = (to - f.pos&(to-1)) & (to - 1)
		}
		return option, size, padding
	}
	return 0, 0, 0
}

// parseCount parses the number that follows an option, or returns fallback if there is none.
func (f *structFormat) parseCount(fallback int) int {
	rest := strings.TrimLeft(f.text, "0123456789")
	if len(rest) == len(f.text) {
		return fallback
	}
	n := 0
	for _, d := range f.text[:len(f.text)-len(rest)] {
		if n = 10*n + int(d-'0'); n > math.MaxInt32 {
			f.c.Fail("integral size overflow")
		}
	}
	f.text = rest
	return n
}

func (f *structFormat) applyControl(option byte) {
	switch option {
	case ' ':
	case '>', '<':
		f.bigEndian = option == '>'
	case '!':
		if f.align = f.parseCount(8); bits.OnesCount(uint(f.align)) != 1 {
			f.c.Fail("alignment %d is not a power of 2", f.align)
		}
	default:
		f.c.ArgError(1, "invalid format option '%c'", option)
	}
}

func packStruct(c lua.Call) []lua.Value {
	f := newStructFormat(c)
	var b []byte
	arg := 2
	for {
		option, size, padding := f.next()
		if option == 0 {
			return c.One(c.String(string(b)))
		}
		c.ChargeBytes(padding + size)
		b = append(b, make([]byte, padding)...)
		switch option {
		case 'x':
			b = append(b, 0)
			arg--
		case 'f':
			b = append(b, f.applyByteOrder(binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(c.Num(arg)))))...)
		case 'd':
			b = append(b, f.applyByteOrder(binary.LittleEndian.AppendUint64(nil, math.Float64bits(c.Num(arg))))...)
		case 'c', 's':
			s := c.Str(arg)
			if size == 0 {
				size = len(s)
			}
			if len(s) < size {
				c.ArgError(arg+1, "string too short")
			}
			c.ChargeBytes(size)
			if b = append(b, s[:size]...); option == 's' {
				b = append(b, 0)
			}
		default:
			b = append(b, f.applyByteOrder(encodeInteger(c.Num(arg), size))...)
		}
		arg++
		f.pos = len(b)
	}
}

// encodeInteger encodes n as a little-endian integer of size bytes.
func encodeInteger(n float64, size int) []byte {
	v := int64(lua.ToInt(n))
	if n >= 1<<63 && n < 1<<64 {
		v = int64(uint64(n))
	}
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(v)
		v >>= 8
	}
	return b
}

// applyByteOrder converts b in place between little-endian and the format's byte order.
func (f *structFormat) applyByteOrder(b []byte) []byte {
	if f.bigEndian {
		slices.Reverse(b)
	}
	return b
}

func unpackStruct(c lua.Call) []lua.Value {
	f, data := newStructFormat(c), c.Str(2)
	if f.pos = c.IntOr(3, 1) - 1; f.pos < 0 {
		c.ArgError(3, "offset must be 1 or greater")
	}
	var list []lua.Value
	for {
		option, size, padding := f.next()
		if option == 0 {
			return append(list, float64(f.pos+1))
		}
		f.pos += padding
		if f.pos > len(data) || size > len(data)-f.pos {
			c.ArgError(2, "data string too short")
		}
		switch option {
		case 'x':
			f.pos++
			continue
		case 's':
			if size = strings.IndexByte(data[f.pos:], 0); size < 0 {
				c.Fail("unfinished string in data")
			}
			list = append(list, c.String(data[f.pos:f.pos+size]))
			f.pos += size + 1
			continue
		case 'c':
			if size == 0 {
				n, ok := lua.Value(nil), false
				if len(list) > 0 {
					n = list[len(list)-1]
				}
				var before float64
				if before, ok = n.(float64); !ok {
					c.Fail("format 'c0' needs a previous size")
				}
				list = list[:len(list)-1]
				if size = lua.ToInt(before); size < 0 || size > len(data)-f.pos {
					c.ArgError(2, "data string too short")
				}
			}
			list = append(list, c.String(data[f.pos:f.pos+size]))
		default:
			list = append(list, f.decodeNumber(option, []byte(data[f.pos:f.pos+size])))
		}
		f.pos += size
	}
}

// decodeNumber decodes an integer or floating-point field.
func (f *structFormat) decodeNumber(option byte, b []byte) float64 {
	b = f.applyByteOrder(b)
	switch option {
	case 'f':
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(b)))
	case 'd':
		return math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	var v uint64
	for i := len(b) - 1; i >= 0; i-- {
		v = v<<8 | uint64(b[i])
	}
	if signed := option >= 'a'; signed {
		unused := 64 - 8*min(len(b), 8)
		return float64(int64(v<<unused) >> unused)
	}
	return float64(v)
}

func sizeOfStruct(c lua.Call) []lua.Value {
	f := newStructFormat(c)
	for {
		option, size, padding := f.next()
		switch {
		case option == 0:
			return c.One(float64(f.pos))
		case option == 's':
			c.ArgError(1, "variable-size format in 'size'")
		case option == 'c' && size == 0:
			c.ArgError(1, "variable-length format in 'size'")
		}
		f.pos += padding + size
	}
}
