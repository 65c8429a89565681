package command

import (
	"encoding/binary"
	"math/bits"
)

// This file implements the bitmap commands. Bit 0 is the most significant bit of the first byte. Bits past
// the end of a value read as 0.

// SetBit sets or clears one bit.
var SetBit = register(Command{Name: "setbit", Event: "setbit", Needs: Value, Parse: setbitArgs, Run: changesString(setBit), End: setBitEnd})

// GetBit returns one bit.
var GetBit = register(Command{Name: "getbit", Needs: Value, Parse: bitOffset, Run: readsString(getBit)})

// BitCount counts the bits that are set.
var BitCount = register(Command{Name: "bitcount", Differs: "a start needs an end, as in Redis; Valkey 8 makes the end optional.", Needs: Value, Parse: bitcountArgs, Run: readsString(bitCount)})

// BitPos finds the first bit that is set, or clear.
var BitPos = register(Command{Name: "bitpos", Needs: Value, Parse: bitposArgs, Run: readsString(bitPos)})

// maxBits is the number of bits in a 512 MiB value, the limit in Redis.
const maxBits = 1 << 32

func bitOffset(_ *Command, argv [][]byte, a *Args) string {
	var ok bool
	if a.N, ok = ParseInt(argv[2]); !ok || a.N < 0 || a.N >= maxBits {
		return ErrBitOffset
	}
	return ""
}

func setbitArgs(c *Command, argv [][]byte, a *Args) string {
	if text := bitOffset(c, argv, a); text != "" {
		return text
	}
	var ok bool
	if a.M, ok = ParseInt(argv[3]); !ok || a.M&^1 != 0 {
		return "ERR bit is not an integer or out of range"
	}
	return ""
}

func bitAt(b []byte, at int64) int64 { return int64(b[at>>3]) >> (7 - at&7) & 1 }

func putBit(b []byte, at, bit int64) {
	mask := byte(1) << (7 - at&7)
	if b[at>>3] &^= mask; bit == 1 {
		b[at>>3] |= mask
	}
}

func setBitEnd(a *Args) int64 { return a.N>>3 + 1 }

func setBit(r *Record, a *Args, e *Env) Reply {
	end := setBitEnd(a)
	if end > e.MaxString() {
		return e.refuseLength(ErrBitOffset)
	}
	s, offset := r.openString(e), int(a.N>>3)
	var b [1]byte
	s.ReadAt(b[:], offset)
	old := bitAt(b[:], a.N&7)
	if old != a.M || int(end) > s.Len() {
		putBit(b[:], a.N&7, a.M)
		s.WriteAt(b[:], offset)
		s.save()
	}
	return IntReply(old)
}

func getBit(r *Record, a *Args, e *Env) Reply {
	s := r.openString(e)
	var b [1]byte
	s.ReadAt(b[:], int(a.N>>3))
	return r.replyInt(bitAt(b[:], a.N&7))
}

// bitcountArgs defers range errors to execution, because Redis ignores them if the key is missing.
func bitcountArgs(_ *Command, argv [][]byte, a *Args) string {
	switch a.M = -1; len(argv) {
	case 2:
	case 4, 5:
		if a.DeferredError = parseNumbers(a, argv[2:4]...); a.DeferredError == "" && len(argv) == 5 && !a.inverted() {
			a.DeferredError = a.parseBitUnit(argv[4])
		}
	default:
		a.DeferredError = ErrSyntax
	}
	return ""
}

// inverted reports whether both range indexes are negative and the start is after the end.
func (a *Args) inverted() bool { return a.N < 0 && a.M < 0 && a.N > a.M }

func (a *Args) parseBitUnit(word []byte) string {
	switch {
	case EqualFold(word, "byte"):
	case EqualFold(word, "bit"):
		a.Flags |= Bits
	default:
		return ErrSyntax
	}
	return ""
}

// bitRange returns the half-open range of bit offsets that the arguments select. It is empty if from >= to.
func (a *Args) bitRange(bytes int) (from, to int64) {
	unit := int64(8)
	if a.Flags&Bits != 0 {
		unit = 1
	}
	length := int64(bytes) * 8 / unit
	if from = a.N; from < 0 {
		from = max(0, length+from)
	}
	if to = a.M; to < 0 {
		to = max(0, length+to)
	}
	return min(from, length) * unit, (min(to, length-1) + 1) * unit
}

func bitCount(r *Record, a *Args, e *Env) Reply {
	if !r.Live || a.DeferredError != "" {
		return r.replyDeferredError(a, 0)
	}
	if a.inverted() {
		return r.replyInt(0)
	}
	s, n := r.openString(e), 0
	from, to := a.bitRange(s.Len())
	for offset, chunk := range s.storedChunks(byteRange(from, to)) {
		first := int64(offset) * 8
		n += countBits(chunk, max(0, from-first), min(int64(len(chunk))*8, to-first))
	}
	return r.replyInt(int64(n))
}

// byteRange returns the half-open range of the bytes that hold the bits [from, to).
func byteRange(from, to int64) (first, end int) {
	if from >= to {
		return 0, 0
	}
	return int(from >> 3), int((to + 7) >> 3)
}

// countBits returns how many of the bits [from, to) of b are set.
func countBits(b []byte, from, to int64) (n int) {
	for ; from < to && from&7 != 0; from++ {
		n += int(bitAt(b, from))
	}
	for ; from+64 <= to; from += 64 {
		n += bits.OnesCount64(binary.LittleEndian.Uint64(b[from>>3:]))
	}
	for ; from < to; from++ {
		n += int(bitAt(b, from))
	}
	return n
}

// replyDeferredError returns Args.DeferredError if the key exists, and the integer without otherwise.
func (r *Record) replyDeferredError(a *Args, without int64) Reply {
	reply := r.replyInt(without)
	if r.Live {
		reply.Kind, reply.Text = Error, a.DeferredError
	}
	return reply
}

func bitposArgs(_ *Command, argv [][]byte, a *Args) string {
	bit, ok := ParseInt(argv[2])
	switch {
	case !ok:
		return ErrNotInteger
	case bit&^1 != 0:
		return "ERR The bit argument must be 1 or 0."
	}
	a.Value, a.M = argv[2], -1
	if len(argv) > 6 {
		a.DeferredError = ErrSyntax
		return ""
	}
	if len(argv) > 3 {
		a.DeferredError = parseNumbers(a, argv[3])
	}
	if len(argv) > 5 && a.DeferredError == "" {
		a.DeferredError = a.parseBitUnit(argv[5])
	}
	if len(argv) > 4 && a.DeferredError == "" {
		a.Flags |= HasEnd
		a.DeferredError = parseNumbers(a, argv[3:5]...)
	}
	return ""
}

func bitPos(r *Record, a *Args, e *Env) Reply {
	bit := int64(a.Value[0] - '0')
	if !r.Live || a.DeferredError != "" {
		return r.replyDeferredError(a, -bit)
	}
	s := r.openString(e)
	from, to := a.bitRange(s.Len())
	if from >= to {
		return r.replyInt(-1)
	}
	found := int64(-1)
	search := func(offset int, chunk []byte) (continues bool) {
		first := int64(offset) * 8
		at := findBit(chunk, bit, max(0, from-first), min(int64(len(chunk))*8, to-first))
		if at >= 0 {
			found = first + at
		}
		return at < 0
	}
	if bit == 0 { // the first gap ends the search
		s.chunks(byteRange(from, to))(search)
	} else {
		s.storedChunks(byteRange(from, to))(search)
	}
	if found >= 0 {
		return r.replyInt(found)
	}
	if bit == 0 && a.Flags&HasEnd == 0 { // the value is treated as padded with zeros
		return r.replyInt(to)
	}
	return r.replyInt(-1)
}

// findBit returns the first of the bits [from, to) of b that has this value, or -1.
func findBit(b []byte, bit, from, to int64) int64 {
	for none := byte(-bit) ^ 0xff; from < to; from++ {
		for from&7 == 0 && from+8 <= to && b[from>>3] == none {
			from += 8
		}
		if from < to && bitAt(b, from) == bit {
			return from
		}
	}
	return -1
}
