package dump

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"strconv"
	"strings"
)

// rdbReader reads a dump of Redis or Valkey. Everything but string keys is skipped and counted.
type rdbReader struct {
	rdbDecoder
	skipped Skipped
	valkey  bool // Valkey 9 has its own meanings for the codes that Redis has added since 7.2
	version int
	record  Record
}

// An RDB header is one of these magic strings, followed by version digits up to headerBytes.
const (
	redisMagic  = "REDIS"
	valkeyMagic = "VALKEY"
	headerBytes = 9
)

func newRDBReader(r *bufio.Reader) (*rdbReader, error) {
	d := &rdbReader{rdbDecoder: rdbDecoder{r: r}, skipped: Skipped{Keys: map[string]int64{}}}
	digits, valkey := strings.CutPrefix(strings.TrimPrefix(string(d.readFixed(headerBytes)), redisMagic), valkeyMagic)
	var err error
	if d.version, err = strconv.Atoi(digits); err != nil {
		d.fail("its RDB version is not a number")
	}
	d.valkey = valkey
	return d, d.err
}

// Skipped implements Reader.
func (d *rdbReader) Skipped() Skipped { return d.skipped }

// Next implements Reader.
func (d *rdbReader) Next() (*Record, error) {
	r := &d.record
	if r.Value != nil {
		d.checkDiscard(io.Copy(io.Discard, r.Value))
	}
	r.Expiry, r.Value = 0, nil
	for d.err == nil {
		switch op := d.readByte(); op {
		case opSelect:
			r.DB = int(min(d.readCount(), 1<<31-1))
		case opMillis:
			r.Expiry = max(1, int64(binary.LittleEndian.Uint64(d.readFixed(8)))) // 0 would mean never
		case opSeconds:
			r.Expiry = max(1, 1000*int64(binary.LittleEndian.Uint32(d.readFixed(4))))
		case opEnd:
			d.readTrailer()
		case 0:
			_, key := d.readString()
			r.Key = d.readKey(key)
			r.Size, r.Value = d.readString()
			if d.err == nil {
				return r, nil
			}
		default:
			if !d.skipMetadata(op) {
				d.skipKey(op)
				r.Expiry = 0
			}
		}
	}
	return nil, d.err
}

// checkDiscard records the error of discarding the unread rest of a value.
func (d *rdbReader) checkDiscard(_ int64, err error) {
	if err != nil {
		d.recordError(err)
	}
}

func (d *rdbReader) readKey(r io.Reader) []byte {
	b := bytes.NewBuffer(d.record.Key[:0])
	if _, err := b.ReadFrom(r); err != nil {
		d.recordError(err)
	}
	return b.Bytes()
}

// skipMetadata skips the operands of op, and reports whether op is a metadata opcode.
func (d *rdbReader) skipMetadata(op byte) bool {
	operands, ok := metadataLayouts[op]
	switch {
	case d.valkey && op == opSlotImport:
		operands = "s(ll)"
	case op == opFunction, op == opFunctionRC:
		d.skipped.Functions++
	case op == opModuleAux, op == opKeyMeta:
		d.skipped.ModuleData++
	}
	d.skipLayout(operands)
	return ok
}

// skipKey skips a key whose type is not string.
func (d *rdbReader) skipKey(code byte) {
	t, known := types[code]
	writer := "Redis"
	if d.valkey {
		writer = "Valkey"
		if code > lastSharedType {
			t, known = valkeyTypes[code]
		}
	}
	switch {
	case code == typeModuleRC:
		d.fail("a module's value has the format of the release candidates of Redis 4.0, which only that module can read")
	case !known:
		d.fail("a key has the unknown type %d: the file (%s format %d) is newer than this dsctl, or corrupt", code, writer, d.version)
	default:
		d.skipString()
		d.skipLayout(t.layout)
		d.skipped.Keys[t.name]++
	}
}

var errCommands = errors.New("commands follow its dump: it is the append-only file of a Redis before version 7. Start that Redis on it, and restore what redis-cli --rdb FILE writes")

// readTrailer verifies the checksum and that nothing follows it. A checksum of 0 means that Redis had
// checksums disabled.
func (d *rdbReader) readTrailer() {
	sum := d.sum
	if d.version >= 5 {
		if want := binary.LittleEndian.Uint64(d.readFixed(8)); d.err != nil || want != 0 && want != sum {
			d.err = cmp.Or(d.err, errors.New("its checksum does not match"))
			return
		}
	}
	d.skipEndMark()
	switch b, err := d.r.Peek(1); {
	case err == nil && b[0] == '*':
		d.err = errCommands
	case err == nil:
		d.fail("it has trailing data")
	case err == io.EOF:
		d.err = io.EOF
	default:
		d.recordError(err)
	}
}

// skipEndMark skips the 40 hexadecimal digits that end a diskless replication stream. "redis-cli --rdb" cuts
// them off a file, but cannot cut them off a pipe.
func (d *rdbReader) skipEndMark() {
	const digits = 40
	if mark, err := d.r.Peek(digits); err == nil && len(bytes.Trim(mark, "0123456789abcdef")) == 0 {
		d.skip(digits)
	}
}

// layout describes an encoding, one letter per element: s is a string, l a length, b a byte, d a double as
// text, e, f and g are 8, 4 and 16 bytes, and m is module data. Parentheses stand for a count, followed by
// that many repetitions of their contents.
type layout string

// keyType is the name and the encoding of a type of value.
type keyType struct {
	name string
	layout
}

const (
	typeModuleRC   = 6  // has no length and no markers, so it cannot be skipped
	lastSharedType = 21 // highest type code on which Redis and Valkey agree
)

var valkeyTypes = map[byte]keyType{22: {"hash", "(sse)"}}

var types = map[byte]keyType{
	1: {"list", "(s)"}, 10: {"list", "s"}, 14: {"list", "(s)"}, 18: {"list", "(ls)"},
	2: {"set", "(s)"}, 11: {"set", "s"}, 20: {"set", "s"},
	3: {"sorted set", "(sd)"}, 5: {"sorted set", "(se)"}, 12: {"sorted set", "s"}, 17: {"sorted set", "s"},
	4: {"hash", "(ss)"}, 9: {"hash", "s"}, 13: {"hash", "s"}, 16: {"hash", "s"},
	22: {"hash", "(lss)"}, 23: {"hash", "s"}, 24: {"hash", "e(lss)"}, 25: {"hash", "es"},
	15: {"stream", "(ss)lll(sll(gel)(se(g)))"}, 19: {"stream", "(ss)llllllll(slll(gel)(se(g)))"},
	21: {"stream", "(ss)llllllll(slll(gel)(see(g)))"},
	26: {"stream", "(ss)llllllll(slll(gel)(see(g)))ll(s(sll))ll"},
	7:  {"module's value", "lm"},
}

// metadataLayouts has the layout of each opcode that can occur between keys.
var metadataLayouts = map[byte]layout{
	opSlotInfo: "lll", opFunction: "s", opModuleAux: "lllm", opIdle: "l", opFrequency: "b", opAux: "ss", opResize: "ll",
	opFunctionRC: "ss(s)s", opKeyMeta: "(fm)", opRAMLRU: "l", opSlotNumber: "l",
}

func (d *rdbReader) skipLayout(f layout) {
	for i := 0; i < len(f) && d.err == nil; i++ {
		switch f[i] {
		case 's':
			d.skipString()
		case 'l':
			d.readCount()
		case 'b':
			d.readByte()
		case 'd':
			if n := d.readByte(); n < 253 { // higher values encode NaN and the infinities
				d.skip(int64(n))
			}
		case 'e':
			d.readFixed(8)
		case 'f':
			d.readFixed(4)
		case 'g':
			d.readFixed(16)
		case 'm':
			d.skipModule()
		case '(':
			end := matchingParen(f, i)
			for n := d.readCount(); n > 0 && d.err == nil; n-- {
				d.skipLayout(f[i+1 : end])
			}
			i = end
		}
	}
}

// matchingParen returns the index of the parenthesis that closes the one at i.
func matchingParen(f layout, i int) int {
	for depth := 0; ; i++ {
		switch f[i] {
		case '(':
			depth++
		case ')':
			if depth--; depth == 0 {
				return i
			}
		}
	}
}

// skipModule skips a module's tagged fields, up to the end marker.
func (d *rdbReader) skipModule() {
	parts := [...]layout{1: "l", 2: "l", 3: "f", 4: "e", 5: "s"}
	for d.err == nil {
		switch n := d.readCount(); {
		case n == 0:
			return
		case n < uint64(len(parts)):
			d.skipLayout(parts[n])
		default:
			d.fail("a module's value has an unknown part (%d)", n)
		}
	}
}
