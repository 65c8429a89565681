package command

import (
	"encoding/binary"
	"math"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// BITFIELD and BITFIELD_RO access integers of arbitrary width inside a value.
var (
	_ = register(Command{Name: "bitfield", Event: "setbit", Needs: Value, Parse: fieldArgs, Run: bitField, End: fieldEnd})
	_ = register(Command{Name: "bitfield_ro", Needs: Value, Parse: readFieldArgs, Run: bitField})
)

// fieldOp is one BITFIELD operation. The parser encodes all operations into Args.Value, and sets Args.N to
// the highest end offset of the writing operations, in bytes.
type fieldOp struct {
	kind     fieldKind
	overflow overflow
	signed   bool
	bits     int64
	offset   int64 // offset in bits
	n        int64 // value to set or add
}

type fieldKind uint8

const (
	fieldGet fieldKind = iota
	fieldSet
	fieldAdd
)

// overflow is the OVERFLOW mode, which handles a result that does not fit its field.
type overflow uint8

const (
	overflowWrap overflow = iota
	overflowSat
	overflowFail
)

const fieldOpSize = 4 + 8 + 8

func (o *fieldOp) append(b []byte) []byte {
	b = append(b, byte(o.kind), byte(o.overflow), byte(BoolToInt(o.signed)), byte(o.bits))
	b = binary.LittleEndian.AppendUint64(b, uint64(o.offset))
	return binary.LittleEndian.AppendUint64(b, uint64(o.n))
}

func decodeFieldOp(b []byte) fieldOp {
	return fieldOp{
		kind: fieldKind(b[0]), overflow: overflow(b[1]), signed: b[2] == 1, bits: int64(b[3]),
		offset: int64(binary.LittleEndian.Uint64(b[4:])), n: int64(binary.LittleEndian.Uint64(b[12:])),
	}
}

func fieldArgs(_ *Command, argv [][]byte, a *Args) string {
	over := overflowWrap
	for rest := argv[2:]; len(rest) > 0; {
		if EqualFold(rest[0], "overflow") && len(rest) > 1 {
			var ok bool
			if over, ok = parseOverflow(rest[1]); !ok {
				return "ERR Invalid OVERFLOW type specified"
			}
			rest = rest[2:]
			continue
		}
		o, n := fieldOp{overflow: over}, 4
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
		if text := o.parse(rest[1:n]); text != "" {
			return text
		}
		if o.kind != fieldGet {
			a.N = max(a.N, (o.offset+o.bits-1)>>3+1)
		}
		a.Value, rest = o.append(a.Value), rest[n:]
	}
	return ""
}

func parseOverflow(word []byte) (o overflow, ok bool) {
	switch {
	case EqualFold(word, "wrap"):
		return overflowWrap, true
	case EqualFold(word, "sat"):
		return overflowSat, true
	case EqualFold(word, "fail"):
		return overflowFail, true
	}
	return 0, false
}

// parse parses an operation's type, offset and operand. It returns an error reply, or "".
func (o *fieldOp) parse(words [][]byte) string {
	kind, ok := spec.CString(words[0]), false
	if len(kind) > 0 {
		o.signed = kind[0] == 'i'
		o.bits, ok = ParseInt(kind[1:])
		ok = ok && (o.signed || kind[0] == 'u') && o.bits >= 1 && o.bits <= 63+BoolToInt(o.signed)
	}
	if !ok {
		return "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
	}
	at, unit := words[1], int64(1)
	if len(at) > 0 && at[0] == '#' {
		at, unit = at[1:], o.bits
	}
	if o.offset, ok = ParseInt(at); !ok || o.offset < 0 || o.offset >= maxBits/unit+1 || o.offset*unit >= maxBits {
		return ErrBitOffset
	}
	o.offset *= unit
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
	if a.N > e.MaxString() {
		return e.refuseLength(ErrBitOffset)
	}
	var seen Reply
	if !r.isString() {
		return Reply{Kind: Error, Text: ErrWrongType, Hits: uint32(BoolToInt(a.N == 0))}
	}
	s := r.openString(e)
	if a.N > 0 {
		s.extend(int(a.N))
	} else {
		seen = r.replyInt(0)
	}
	var replies []Reply
	for rest := a.Value; len(rest) > 0; rest = rest[fieldOpSize:] {
		o := decodeFieldOp(rest)
		replies = append(replies, o.runOn(&s))
	}
	s.save()
	reply := AggregateReply(Array, replies...)
	reply.Hits, reply.Misses = seen.Hits, seen.Misses
	return reply
}

// maxFieldBytes is the number of bytes that a field of 64 bits can span.
const maxFieldBytes = 9

// runOn executes the operation on a string, which must be long enough if the operation writes.
func (o *fieldOp) runOn(s *stringValue) Reply {
	var window [maxFieldBytes]byte
	first, end := byteRange(o.offset, o.offset+o.bits)
	b := window[:end-first]
	s.ReadAt(b, first)
	inWindow := *o
	inWindow.offset &= 7
	reply, changed := inWindow.run(b)
	if changed {
		s.WriteAt(b, first)
	}
	return reply
}

// run executes the operation on b and reports whether it changed the field.
func (o *fieldOp) run(b []byte) (reply Reply, changed bool) {
	old := o.get(b)
	n, fits := o.n, true
	switch o.kind {
	case fieldGet:
		return IntReply(old), false
	case fieldSet:
		n, fits = o.addWithOverflow(n, 0)
		reply = IntReply(old)
	case fieldAdd:
		n, fits = o.addWithOverflow(old, n)
		reply = IntReply(n)
	}
	if !fits && o.overflow == overflowFail {
		return Reply{Kind: Nil}, false
	}
	for i := range o.bits {
		putBit(b, o.offset+i, n>>(o.bits-1-i)&1)
	}
	return reply, n != old
}

func (o *fieldOp) get(b []byte) (n int64) {
	for i := range o.bits {
		n = n<<1 | bitAt(b, o.offset+i)
	}
	return o.truncate(n)
}

// truncate reduces n to the field's width, sign-extending it for a signed field.
func (o *fieldOp) truncate(n int64) int64 {
	if o.signed {
		return n << (64 - o.bits) >> (64 - o.bits)
	}
	return n & (1<<o.bits - 1)
}

// addWithOverflow returns n+by, wrapped or saturated to the field's range. fits reports whether the sum was
// in range.
func (o *fieldOp) addWithOverflow(n, by int64) (sum int64, fits bool) {
	minValue, maxValue := int64(0), int64(1<<o.bits-1)
	if o.signed {
		maxValue = math.MaxInt64 >> (64 - o.bits)
		minValue = -maxValue - 1
	}
	sum = n + by
	high := by > 0 && (sum < n || sum > maxValue) || by == 0 && (n > maxValue || n < 0 && !o.signed)
	low := !high && (by < 0 && sum > n || sum < minValue)
	switch {
	case !high && !low:
		return sum, true
	case o.overflow == overflowSat && high:
		return maxValue, false
	case o.overflow == overflowSat:
		return minValue, false
	}
	return o.truncate(sum), false
}
