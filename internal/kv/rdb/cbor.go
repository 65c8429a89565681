package rdb

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
)

// This file converts CBOR (RFC 8949) with typed arrays (RFC 8746) to JSON text, in one pass. It accepts only
// what a JSON value can become. It uses no library: github.com/fxamacker/cbor/v2 has no token reader. That decodes an
// object into a Go map, which loses the order of the members, and leaves typed arrays to its caller.

// The major types of CBOR.
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple // also floats
)

// maxCBORDepth bounds the recursion. It is above the depth that the store accepts, which names its own limit.
const maxCBORDepth = 256

var cborWords = map[uint64]string{20: "false", 21: "true", 22: "null"}

// numberKind says how to interpret the bits of a number.
type numberKind int

const (
	unsignedNumber numberKind = iota
	signedNumber
	floatNumber // IEEE 754
	brainFloat  // the upper half of a float32
)

type numberFormat struct {
	kind  numberKind
	width int // bytes
}

// typedArrays has the elements of the little-endian typed arrays, by tag. The last tag is Redis' own.
var typedArrays = map[uint64]numberFormat{
	64: {unsignedNumber, 1}, 69: {unsignedNumber, 2}, 70: {unsignedNumber, 4}, 71: {unsignedNumber, 8},
	72: {signedNumber, 1}, 77: {signedNumber, 2}, 78: {signedNumber, 4}, 79: {signedNumber, 8},
	84: {floatNumber, 2}, 85: {floatNumber, 4}, 86: {floatNumber, 8},
	1 << 16: {brainFloat, 2},
}

// cborConverter reports its errors to the decoder.
type cborConverter struct {
	*decoder
	in, out []byte
}

// convertCBOR appends the JSON text of a data item to out. The text is limited like a string.
func (d *decoder) convertCBOR(out, item []byte) []byte {
	c := cborConverter{d, item, out}
	c.convertItem(0)
	if len(c.in) > 0 {
		c.fail("a JSON document has trailing data")
	}
	return c.out
}

// take returns the next n bytes, or none if there are fewer.
func (c *cborConverter) take(n uint64) []byte {
	if n > uint64(len(c.in)) {
		c.fail("a JSON document is truncated")
		return nil
	}
	taken := c.in[:n]
	c.in = c.in[n:]
	return taken
}

// readHead returns the major type and the argument of an item, and how many extra bytes the argument took.
func (c *cborConverter) readHead() (major byte, argument uint64, width int) {
	first := c.take(1)
	if first == nil {
		return 0, 0, 0
	}
	major, info := first[0]>>5, first[0]&31
	switch {
	case info < 24:
		return major, uint64(info), 0
	case info > 27:
		c.fail("a JSON document has an item without a definite length")
		return 0, 0, 0
	}
	width = 1 << (info - 24)
	for _, b := range c.take(uint64(width)) {
		argument = argument<<8 | uint64(b)
	}
	return major, argument, width
}

// account charges the work of one step, and enforces the limit of the text.
func (c *cborConverter) account() {
	const stepBytes = 64 // take as long to copy as a number takes to format
	if c.pace != nil {
		c.pace(stepBytes)
	}
	c.checkSize(uint64(len(c.out)))
}

func (c *cborConverter) convertItem(depth int) {
	major, n, width := c.readHead()
	switch {
	case depth > maxCBORDepth:
		c.fail("a JSON document is nested too deeply")
	case major == cborUnsigned:
		c.out = strconv.AppendUint(c.out, n, 10)
	case major == cborNegative && n <= math.MaxInt64:
		c.out = strconv.AppendInt(c.out, -1-int64(n), 10)
	case major == cborText:
		c.appendQuoted(c.take(n))
	case major == cborArray:
		c.appendList('[', n, ']', func() { c.convertItem(depth + 1) })
	case major == cborMap:
		c.appendList('{', n, '}', func() { c.convertMember(depth + 1) })
	case major == cborTag:
		c.convertTypedArray(n)
	case major == cborSimple && width > 1:
		c.appendNumber(n, numberFormat{floatNumber, width})
	case major == cborSimple && cborWords[n] != "":
		c.out = append(c.out, cborWords[n]...)
	default:
		c.fail("a JSON document has an item of major type %d that JSON lacks", major)
	}
	c.account()
}

func (c *cborConverter) convertMember(depth int) {
	major, length, _ := c.readHead()
	if major != cborText {
		c.fail("a JSON document has a name that is not a text")
	}
	c.appendQuoted(c.take(length))
	c.out = append(c.out, ':')
	c.convertItem(depth)
}

func (c *cborConverter) convertTypedArray(tag uint64) {
	format, known := typedArrays[tag]
	major, size, _ := c.readHead()
	width := uint64(format.width)
	if !known || major != cborBytes || size%width != 0 {
		c.fail("a JSON document has an unknown or malformed array (tag %d)", tag)
		return
	}
	c.appendList('[', size/width, ']', func() {
		var bits [8]byte
		copy(bits[:], c.take(width))
		c.appendNumber(binary.LittleEndian.Uint64(bits[:]), format)
		c.account()
	})
}

// appendList calls appendOne n times. Each call consumes input or fails, so a false n costs nothing.
func (c *cborConverter) appendList(opening byte, n uint64, closing byte, appendOne func()) {
	c.out = append(c.out, opening)
	for i := uint64(0); i < n && c.err == nil; i++ {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		appendOne()
	}
	c.out = append(c.out, closing)
}

func (c *cborConverter) appendQuoted(text []byte) {
	c.out = append(c.out, '"')
	for i := 0; i < len(text) && c.err == nil; i++ {
		switch b := text[i]; {
		case b < ' ':
			c.out = fmt.Appendf(c.out, `\u%04x`, b)
			c.account()
		case b == '"' || b == '\\':
			c.out = append(c.out, '\\', b)
		default:
			c.out = append(c.out, b)
		}
	}
	c.out = append(c.out, '"')
}

// appendNumber gives a float an exponent, so that it stays distinct from an integer.
func (c *cborConverter) appendNumber(bits uint64, format numberFormat) {
	switch format.kind {
	case unsignedNumber:
		c.out = strconv.AppendUint(c.out, bits, 10)
	case signedNumber:
		unused := 64 - 8*format.width
		c.out = strconv.AppendInt(c.out, int64(bits<<unused)>>unused, 10)
	default:
		f := decodeFloat(bits, format)
		if math.IsNaN(f) || math.IsInf(f, 0) {
			c.fail("a JSON document has the number %v", f)
		}
		c.out = strconv.AppendFloat(c.out, f, 'e', -1, 64)
	}
}

// decodeFloat widens a float without changing its value.
func decodeFloat(bits uint64, format numberFormat) float64 {
	switch {
	case format.kind == brainFloat:
		return float64(math.Float32frombits(uint32(bits) << 16))
	case format.width == 4:
		return float64(math.Float32frombits(uint32(bits)))
	case format.width == 8:
		return math.Float64frombits(bits)
	}
	sign, exponent, fraction := 1-2*float64(bits>>15), int(bits>>10&31), float64(bits&1023)
	switch exponent {
	case 0:
		return sign * math.Ldexp(fraction, -24)
	case 31:
		return math.NaN() // or an infinity, which JSON lacks too
	}
	return sign * math.Ldexp(1024+fraction, exponent-25)
}
