package command

import (
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv"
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

// BitOp combines values bitwise and stores the result in the first key.
var BitOp = register(Command{Name: "bitop", Event: "set", Needs: Value, Parse: bitopArgs, RunAll: bitOp})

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

// bitAt returns the bit at the given offset, or 0 past the end of b.
func bitAt(b []byte, at int64) int64 {
	if at>>3 >= int64(len(b)) {
		return 0
	}
	return int64(b[at>>3]) >> (7 - at&7) & 1
}

func putBit(b []byte, at, bit int64) {
	mask := byte(1) << (7 - at&7)
	if b[at>>3] &^= mask; bit == 1 {
		b[at>>3] |= mask
	}
}

func setBitEnd(a *Args) int64 { return a.N>>3 + 1 }

func setBit(r *Record, a *Args, e *Env) Reply {
	end := setBitEnd(a)
	if end > e.MaxValue {
		return errorReply(ErrBitOffset + maxValueAdvice)
	}
	old := bitAt(r.Value, a.N)
	if old != a.M || int(end) > len(r.Value) {
		b := r.growValue(int(end))
		putBit(b, a.N, a.M)
		r.commitValue(b)
	}
	return intReply(old)
}

func getBit(r *Record, a *Args, _ *Env) Reply { return r.replyInt(bitAt(r.Value, a.N)) }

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
func (a *Args) bitRange(value []byte) (from, to int64) {
	unit := int64(8)
	if a.Flags&Bits != 0 {
		unit = 1
	}
	length := int64(len(value)) * 8 / unit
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
	from, to := a.bitRange(r.Value)
	e.countScan(int(max(0, to-from) / 8))
	if a.inverted() {
		to = from
	}
	n := 0
	for from < to && from&7 != 0 {
		n, from = n+int(bitAt(r.Value, from)), from+1
	}
	for ; from+8 <= to; from += 8 {
		n += bits.OnesCount8(r.Value[from>>3])
	}
	for ; from < to; from++ {
		n += int(bitAt(r.Value, from))
	}
	return r.replyInt(int64(n))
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
	from, to := a.bitRange(r.Value)
	e.countScan(int(max(0, to-from) / 8))
	if from >= to {
		return r.replyInt(-1)
	}
	for none := byte(-bit) ^ 0xff; from < to; from++ {
		for from&7 == 0 && from+8 <= to && r.Value[from>>3] == none {
			from += 8
		}
		if from < to && bitAt(r.Value, from) == bit {
			return r.replyInt(from)
		}
	}
	if bit == 0 && a.Flags&HasEnd == 0 { // the value is treated as padded with zeros
		return r.replyInt(to)
	}
	return r.replyInt(-1)
}

// The operations of BITOP.
const (
	bitAnd = iota
	bitOr
	bitXor
	bitNot
)

func bitopArgs(_ *Command, argv [][]byte, a *Args) string {
	switch {
	case EqualFold(argv[1], "and"):
		a.N = bitAnd
	case EqualFold(argv[1], "or"):
		a.N = bitOr
	case EqualFold(argv[1], "xor"):
		a.N = bitXor
	case EqualFold(argv[1], "not"):
		a.N = bitNot
	default:
		return ErrSyntax
	}
	if a.N == bitNot && len(argv) != 4 {
		return "ERR BITOP NOT must be called with a single source key."
	}
	return ""
}

func bitOp(rs []*Record, as []Args, e *Env) Reply {
	to, from := rs[0], rs[1:]
	var reply Reply
	longest := 0
	for _, r := range from {
		e.countScan(r.Length)
		seen := r.replyInt(0)
		reply.Hits, reply.Misses = reply.Hits+seen.Hits, reply.Misses+seen.Misses
		if r.Type != kv.TypeString {
			reply.Kind, reply.Text = Error, ErrWrongType
			return reply
		}
		longest = max(longest, len(r.Value))
	}
	out := make([]byte, longest)
	copy(out, from[0].Value)
	for _, r := range from[1:] {
		combine(as[0].N, out, r.Value)
	}
	for i := 0; as[0].N == bitNot && i < longest; i++ {
		out[i] = ^out[i]
	}
	if longest > 0 {
		to.put(out, 0, e)
	} else if to.Live {
		to.delete()
	}
	reply.Kind, reply.N = Int, int64(longest)
	return reply
}

// combine applies op to out and by, in place. If by is shorter, it is padded with zeros.
func combine(op int64, out, by []byte) {
	for i, b := range by {
		switch op {
		case bitAnd:
			out[i] &= b
		case bitOr:
			out[i] |= b
		case bitXor:
			out[i] ^= b
		}
	}
	if op == bitAnd {
		clear(out[len(by):])
	}
}
