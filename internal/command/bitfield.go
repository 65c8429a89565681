package command

import (
	"encoding/binary"
	"math"
)

// BITFIELD reads and changes numbers of any width inside a value.
var (
	_ = register(Command{Name: "bitfield", Event: "setbit", Needs: Value, Parse: fieldArgs, Run: bitField, End: fieldEnd})
	_ = register(Command{Name: "bitfield_ro", Needs: Value, Parse: readFieldArgs, Run: bitField})
)

// fieldOp is one operation of BITFIELD. Args.Value has all of them, Args.N the end of those that
// write, in bytes.
type fieldOp struct {
	kind   fieldKind
	over   overflow
	signed bool
	bits   int64
	at     int64 // the first bit
	n      int64 // to set or to add
}

type fieldKind uint8

const (
	fieldGet fieldKind = iota
	fieldSet
	fieldAdd
)

// overflow is what happens to a number that does not fit its field.
type overflow uint8

const (
	wrap overflow = iota
	saturate
	fail
)

const fieldOpSize = 4 + 8 + 8

func (o *fieldOp) append(b []byte) []byte {
	b = append(b, byte(o.kind), byte(o.over), byte(b2i(o.signed)), byte(o.bits))
	b = binary.LittleEndian.AppendUint64(b, uint64(o.at))
	return binary.LittleEndian.AppendUint64(b, uint64(o.n))
}

func decodeFieldOp(b []byte) fieldOp {
	return fieldOp{
		kind: fieldKind(b[0]), over: overflow(b[1]), signed: b[2] == 1, bits: int64(b[3]),
		at: int64(binary.LittleEndian.Uint64(b[4:])), n: int64(binary.LittleEndian.Uint64(b[12:])),
	}
}

func fieldArgs(_ *Command, argv [][]byte, a *Args) string {
	over := wrap
	for rest := argv[2:]; len(rest) > 0; {
		if EqualFold(rest[0], "overflow") && len(rest) > 1 {
			var ok bool
			if over, ok = overflowOf(rest[1]); !ok {
				return "ERR Invalid OVERFLOW type specified"
			}
			rest = rest[2:]
			continue
		}
		o, n := fieldOp{over: over}, 4
		switch {
		case EqualFold(rest[0], "get") && len(rest) >= 3:
			n = 3
		case EqualFold(rest[0], "set") && len(rest) >= n:
			o.kind = fieldSet
		case EqualFold(rest[0], "incrby") && len(rest) >= n:
			o.kind = fieldAdd
		default:
			return ErrSyntax
		}
		if text := o.read(rest[1:n]); text != "" {
			return text
		}
		if o.kind != fieldGet {
			a.N = max(a.N, (o.at+o.bits-1)>>3+1)
		}
		a.Value, rest = o.append(a.Value), rest[n:]
	}
	return ""
}

func overflowOf(word []byte) (o overflow, ok bool) {
	switch {
	case EqualFold(word, "wrap"):
		return wrap, true
	case EqualFold(word, "sat"):
		return saturate, true
	case EqualFold(word, "fail"):
		return fail, true
	}
	return 0, false
}

// read reads the type, the offset and the number of an operation.
func (o *fieldOp) read(words [][]byte) string {
	kind, ok := CString(words[0]), false
	if len(kind) > 0 {
		o.signed = kind[0] == 'i'
		o.bits, ok = ParseInt(kind[1:])
		ok = ok && (o.signed || kind[0] == 'u') && o.bits >= 1 && o.bits <= 63+b2i(o.signed)
	}
	if !ok {
		return "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
	}
	at, unit := words[1], int64(1)
	if len(at) > 0 && at[0] == '#' {
		at, unit = at[1:], o.bits
	}
	if o.at, ok = ParseInt(at); !ok || o.at < 0 || o.at >= bitsMost/unit+1 || o.at*unit >= bitsMost {
		return ErrBitOffset
	}
	o.at *= unit
	if o.kind != fieldGet {
		if o.n, ok = ParseInt(words[2]); !ok {
			return ErrNotInteger
		}
	}
	return ""
}

func readFieldArgs(c *Command, argv [][]byte, a *Args) string {
	text := fieldArgs(c, argv, a)
	if text == "" && a.N > 0 {
		return "ERR BITFIELD_RO only supports the GET subcommand"
	}
	return text
}

func fieldEnd(a *Args) int64 { return a.N }

func bitField(r *Record, a *Args, e *Env) Reply {
	if a.N > e.MaxValue {
		return fails(ErrBitOffset)
	}
	var seen Reply
	b, changed := r.Value, int(a.N) > len(r.Value)
	if a.N > 0 {
		b = r.reach(int(a.N))
	} else {
		seen = r.replyInt(0)
	}
	var answers []Reply
	for rest := a.Value; len(rest) > 0; rest = rest[fieldOpSize:] {
		o := decodeFieldOp(rest)
		answer, wrote := o.run(b)
		answers, changed = append(answers, answer), changed || wrote
	}
	if changed {
		r.keep(b)
	}
	answer := several(Array, answers...)
	answer.Hits, answer.Misses = seen.Hits, seen.Misses
	return answer
}

// run carries out an operation, and reports whether it has changed anything.
func (o *fieldOp) run(b []byte) (answer Reply, changed bool) {
	old := o.get(b)
	n, fits := o.n, true
	switch o.kind {
	case fieldGet:
		return number(old), false
	case fieldSet:
		n, fits = o.fit(n, 0)
		answer = number(old)
	case fieldAdd:
		n, fits = o.fit(old, n)
		answer = number(n)
	}
	if !fits && o.over == fail {
		return Reply{Kind: Nil}, false
	}
	for i := range o.bits {
		putBit(b, o.at+i, n>>(o.bits-1-i)&1)
	}
	return answer, n != old
}

func (o *fieldOp) get(b []byte) (n int64) {
	for i := range o.bits {
		n = n<<1 | bitAt(b, o.at+i)
	}
	return o.cut(n)
}

// cut drops the bits that the field lacks.
func (o *fieldOp) cut(n int64) int64 {
	if o.signed {
		return n << (64 - o.bits) >> (64 - o.bits)
	}
	return n & (1<<o.bits - 1)
}

// fit adds, and makes the sum fit the field. It reports whether it did by itself.
func (o *fieldOp) fit(n, by int64) (sum int64, fits bool) {
	least, most := int64(0), int64(1<<o.bits-1)
	if o.signed {
		most = math.MaxInt64 >> (64 - o.bits)
		least = -most - 1
	}
	sum = n + by
	high := by > 0 && (sum < n || sum > most) || by == 0 && (n > most || n < 0 && !o.signed)
	low := !high && (by < 0 && sum > n || sum < least)
	switch {
	case !high && !low:
		return sum, true
	case o.over == saturate && high:
		return most, false
	case o.over == saturate:
		return least, false
	}
	return o.cut(sum), false
}
