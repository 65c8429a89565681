package command

import (
	"math/bits"
)

// Commands that see a value as an array of bits. Bit 0 is the highest of the first byte. What lies
// behind the end is 0.

// SetBit sets or clears one bit.
var SetBit = register(Command{Name: "setbit", Event: "setbit", Needs: Value, Parse: setbitArgs, Run: setBit, End: setBitEnd})

// GetBit answers one bit.
var GetBit = register(Command{Name: "getbit", Needs: Value, Parse: bitOffset, Run: getBit})

// BitCount counts the bits that are set.
var BitCount = register(Command{Name: "bitcount", Needs: Value, Parse: bitcountArgs, Run: bitCount})

// BitPos finds the first bit that is set, or clear.
var BitPos = register(Command{Name: "bitpos", Needs: Value, Parse: bitposArgs, Run: bitPos})

// BitOp combines values bit by bit, into the first key.
var BitOp = register(Command{Name: "bitop", Event: "set", Needs: Value, Parse: bitopArgs, All: bitOp})

// bitsMost is how many bits the longest value has that Redis can be told to take, 512 MiB.
const bitsMost = 1 << 32

func bitOffset(_ *Command, argv [][]byte, a *Args) string {
	var ok bool
	if a.N, ok = ParseInt(argv[2]); !ok || a.N < 0 || a.N >= bitsMost {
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

// bitAt gives a bit; what lies behind the end is 0.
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
		return fails(ErrBitOffset)
	}
	old := bitAt(r.Value, a.N)
	if old != a.M || int(end) > len(r.Value) {
		b := r.reach(int(end))
		putBit(b, a.N, a.M)
		r.keep(b)
	}
	return number(old)
}

func getBit(r *Record, a *Args, _ *Env) Reply { return r.replyInt(bitAt(r.Value, a.N)) }

// bitcountArgs leaves what is wrong with the range to the command: without a key nobody looks at
// it.
func bitcountArgs(_ *Command, argv [][]byte, a *Args) string {
	switch a.M = -1; len(argv) {
	case 2:
	case 4, 5:
		if a.Refusal = numbers(a, argv[2:4]...); a.Refusal == "" && len(argv) == 5 && !a.inverted() {
			a.Refusal = a.bitUnit(argv[4])
		}
	default:
		a.Refusal = ErrSyntax
	}
	return ""
}

// inverted reports whether a range ends before it begins, both counted from the end.
func (a *Args) inverted() bool { return a.N < 0 && a.M < 0 && a.N > a.M }

func (a *Args) bitUnit(word []byte) string {
	switch {
	case EqualFold(word, "byte"):
	case EqualFold(word, "bit"):
		a.Flags |= Bits
	default:
		return ErrSyntax
	}
	return ""
}

// bitsOf gives the bits that a range means: from … to-1, none if from >= to.
func (a *Args) bitsOf(value []byte) (from, to int64) {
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

func bitCount(r *Record, a *Args, _ *Env) Reply {
	if !r.Live || a.Refusal != "" {
		return r.refuse(a, 0)
	}
	from, to := a.bitsOf(r.Value)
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

// refuse answers that the arguments are wrong; without a key that does not matter.
func (r *Record) refuse(a *Args, without int64) Reply {
	answer := r.replyInt(without)
	if r.Live {
		answer.Kind, answer.Text = Error, a.Refusal
	}
	return answer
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
		a.Refusal = ErrSyntax
		return ""
	}
	if len(argv) > 3 {
		a.Refusal = numbers(a, argv[3])
	}
	if len(argv) > 5 && a.Refusal == "" {
		a.Refusal = a.bitUnit(argv[5])
	}
	if len(argv) > 4 && a.Refusal == "" {
		a.Flags |= Ended
		a.Refusal = numbers(a, argv[3:5]...)
	}
	return ""
}

func bitPos(r *Record, a *Args, _ *Env) Reply {
	bit := int64(a.Value[0] - '0')
	if !r.Live || a.Refusal != "" {
		return r.refuse(a, -bit)
	}
	from, to := a.bitsOf(r.Value)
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
	if bit == 0 && a.Flags&Ended == 0 { // there are zeros behind the value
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
	var answer Reply
	longest := 0
	for _, r := range from {
		seen := r.replyInt(0)
		answer.Hits, answer.Misses = answer.Hits+seen.Hits, answer.Misses+seen.Misses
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
	answer.Kind, answer.N = Int, int64(longest)
	return answer
}

// combine changes one value by another, which may be shorter: it goes on with zeros.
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
