package script

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// structLibrary is the "struct" library, which packs and unpacks binary data for scripts.
var structLibrary = lua.Library(map[string]lua.Func{
	"pack": packStruct, "unpack": unpackStruct, "size": sizeOfStruct,
}, nil)

// structFormat iterates over the options of a format string.
type structFormat struct {
	c            lua.Call
	text         string
	bigEndian    bool
	align        int
	pos          int  // current offset in the data
	skipsUnknown bool // letters and digits that are no options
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
	f.c.Work((len(f.text) - len(rest)) / 16)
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
		if !f.skipsUnknown || !isDigit(option) && (option|0x20)-'a' >= 26 {
			f.c.ArgError(1, "invalid format option '%c'", option)
		}
	}
}

func packStruct(c lua.Call) int {
	f, b := newStructFormat(c), c.NewBuffer()
	c.Push(lua.Nil) // Redis reports the first missing argument as nil
	c.Count++
	for arg := 2; ; arg, f.pos = arg+1, b.Len() {
		option, size, padding := f.next()
		for range padding {
			b.AddByte(0)
		}
		switch option {
		case 0:
			return c.Return(b.Finish())
		case 'x':
			b.AddByte(0)
			arg--
		case 'f':
			f.addInteger(&b, uint64(math.Float32bits(float32(c.Num(arg)))), size)
		case 'd':
			f.addInteger(&b, math.Float64bits(c.Num(arg)), size)
		case 'c', 's':
			s := c.Str(arg)
			if len(s) < size {
				c.ArgError(arg+1, "string too short")
			}
			if b.Add(s[:cmp.Or(size, len(s))]); option == 's' {
				b.AddByte(0)
			}
		default:
			f.addInteger(&b, lua.ToUint(c.Num(arg)), size)
		}
	}
}

func (f *structFormat) addInteger(b *lua.Buffer, n uint64, size int) {
	var field [maxIntBytes]byte
	binary.LittleEndian.PutUint64(field[:], n)
	b.Add(string(f.applyByteOrder(field[:size])))
}

// applyByteOrder converts b in place between little-endian and the format's byte order.
func (f *structFormat) applyByteOrder(b []byte) []byte {
	if f.bigEndian {
		slices.Reverse(b)
	}
	return b
}

func unpackStruct(c lua.Call) int {
	f, data := newStructFormat(c), c.Str(2)
	if f.pos = c.IntOr(3, 1) - 1; f.pos == -1 {
		c.ArgError(3, "offset must be 1 or greater")
	}
	if f.text != "" {
		f.requireData(data, 0)
	}
	for {
		option, size, padding := f.next()
		if option == 0 {
			c.Push(lua.Int(f.pos + 1))
			return len(c.Pushed())
		}
		f.pos += padding
		switch f.requireData(data, size); {
		case option == 'x':
		case option == 's':
			end := c.IndexFrom(data, "\x00", f.pos)
			if end < 0 {
				c.Fail("unfinished string in data")
			}
			c.Push(c.Substring(c.Arg(2), f.pos, end))
			f.pos = end + 1
		case option == 'c' && size == 0:
			size = f.previousSize()
			f.requireData(data, size)
			c.Pushed()[len(c.Pushed())-1] = c.Substring(c.Arg(2), f.pos, f.pos+size)
		case option == 'c':
			c.Push(c.Substring(c.Arg(2), f.pos, f.pos+size))
		default:
			c.Push(lua.Number(f.decodeNumber(option, []byte(data[f.pos:f.pos+size]))))
		}
		f.pos += size
	}
}

func (f *structFormat) requireData(data string, size int) {
	if size < 0 || f.pos < 0 || size > len(data)-f.pos {
		f.c.ArgError(2, "data string too short")
	}
}

// previousSize returns the last unpacked value, which is the length for the option c0.
func (f *structFormat) previousSize() int {
	if values := f.c.Pushed(); len(values) > 0 {
		if n, ok := f.c.ToNumber(values[len(values)-1]); ok {
			return int(lua.ToUint(n))
		}
	}
	f.c.Fail("format 'c0' needs a previous size")
	return 0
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

func sizeOfStruct(c lua.Call) int {
	f := newStructFormat(c)
	f.skipsUnknown = true
	for {
		option, size, padding := f.next()
		switch {
		case option == 0:
			return c.Return(lua.Int(f.pos))
		case option == 's':
			c.ArgError(1, "option 's' has no fixed size")
		case option == 'c' && size == 0:
			c.ArgError(1, "option 'c0' has no fixed size")
		}
		f.pos += padding + size
	}
}
