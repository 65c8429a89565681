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
	source
	skipped Skipped
	valkey  bool // Valkey 9 has its own meanings for the codes that Redis has added since 7.2
	version int
	record  Record
}

// A dump begins with one of these, and digits up to headerBytes.
const (
	redisMagic  = "REDIS"
	valkeyMagic = "VALKEY"
	headerBytes = 9
)

func newRDBReader(r *bufio.Reader) (*rdbReader, error) {
	d := &rdbReader{source: source{r: r}, skipped: Skipped{Keys: map[string]int64{}}}
	digits, valkey := strings.CutPrefix(strings.TrimPrefix(string(d.take(headerBytes)), redisMagic), valkeyMagic)
	var err error
	if d.version, err = strconv.Atoi(digits); err != nil {
		d.fail("its version is no number")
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
		d.left(io.Copy(io.Discard, r.Value))
	}
	r.Expiry, r.Value = 0, nil
	for d.err == nil {
		switch op := d.byte(); op {
		case opSelect:
			r.DB = int(min(d.count(), 1<<31-1))
		case opMillis:
			r.Expiry = max(1, int64(binary.LittleEndian.Uint64(d.take(8)))) // 0 would mean never
		case opSeconds:
			r.Expiry = max(1, 1000*int64(binary.LittleEndian.Uint32(d.take(4))))
		case opEnd:
			d.end()
		case 0:
			_, key := d.text()
			r.Key = d.key(key)
			r.Size, r.Value = d.text()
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

// left takes how many bytes of a value nobody has read.
func (d *rdbReader) left(_ int64, err error) {
	if err != nil {
		d.failed(err)
	}
}

func (d *rdbReader) key(r io.Reader) []byte {
	b := bytes.NewBuffer(d.record.Key[:0])
	if _, err := b.ReadFrom(r); err != nil {
		d.failed(err)
	}
	return b.Bytes()
}

// skipMetadata skips what follows an opcode, and reports whether op is one.
func (d *rdbReader) skipMetadata(op byte) bool {
	form, ok := between[op]
	switch {
	case d.valkey && op == opSlotImport:
		form = "s(ll)"
	case op == opFunction, op == opFunctionRC:
		d.skipped.Functions++
	case op == opModuleAux, op == opKeyMeta:
		d.skipped.ModuleData++
	}
	d.skipForm(form)
	return ok
}

// skipKey skips a key of another type than string.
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
		d.fail("a key has the unknown type %d: the file (%s format %d) is newer than this dsctl, or damaged", code, writer, d.version)
	default:
		d.skipText()
		d.skipForm(t.form)
		d.skipped.Keys[t.name]++
	}
}

var errCommands = errors.New("commands follow its dump: it is the append-only file of a Redis before version 7. Start that Redis on it, and restore what redis-cli --rdb FILE writes")

// end compares the checksum. Redis can be told to write none, which is 0.
func (d *rdbReader) end() {
	sum := d.sum
	if d.version >= 5 {
		if want := binary.LittleEndian.Uint64(d.take(8)); d.err != nil || want != 0 && want != sum {
			d.err = cmp.Or(d.err, errors.New("its checksum is wrong"))
			return
		}
	}
	d.skipEndMark()
	switch b, err := d.r.Peek(1); {
	case err == nil && b[0] == '*':
		d.err = errCommands
	case err == nil:
		d.fail("there is something behind its end")
	case err == io.EOF:
		d.err = io.EOF
	default:
		d.failed(err)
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

// form says what something consists of: s is a text, l a length, d a number as text, e, f and g are 8, 4
// and 16 bytes, m is what a module has written. ( is a length, and so many times what follows up to its
// ).
type form string

// keyType is the name and the encoding of a type of value.
type keyType struct {
	name string
	form
}

const (
	typeModuleRC   = 6  // has no length and no markers, so it cannot be skipped
	lastSharedType = 21 // of Redis and Valkey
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

// between are the parts that stand between keys.
var between = map[byte]form{
	opSlotInfo: "lll", opFunction: "s", opModuleAux: "lllm", opIdle: "l", opFrequency: "b", opAux: "ss", opResize: "ll",
	opFunctionRC: "ss(s)s", opKeyMeta: "(fm)", opRAMLRU: "l", opSlotNumber: "l",
}

func (d *rdbReader) skipForm(f form) {
	for i := 0; i < len(f) && d.err == nil; i++ {
		switch f[i] {
		case 's':
			d.skipText()
		case 'l':
			d.count()
		case 'b':
			d.byte()
		case 'd':
			if n := d.byte(); n < 253 { // the others are infinite, or no number
				d.skip(int64(n))
			}
		case 'e':
			d.take(8)
		case 'f':
			d.take(4)
		case 'g':
			d.take(16)
		case 'm':
			d.skipModule()
		case '(':
			end := closing(f, i)
			for n := d.count(); n > 0 && d.err == nil; n-- {
				d.skipForm(f[i+1 : end])
			}
			i = end
		}
	}
}

// closing returns where the bracket at i is closed.
func closing(f form, i int) int {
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

// skipModule skips parts that say what they are, up to the one that ends them.
func (d *rdbReader) skipModule() {
	parts := [...]form{1: "l", 2: "l", 3: "f", 4: "e", 5: "s"}
	for d.err == nil {
		switch n := d.count(); {
		case n == 0:
			return
		case n < uint64(len(parts)):
			d.skipForm(parts[n])
		default:
			d.fail("a module's value has an unknown part (%d)", n)
		}
	}
}
