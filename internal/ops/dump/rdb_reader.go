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

	"github.com/distributedstorage/ds/internal/kv"
)

// rdbReader reads a dump of Redis or Valkey. Streams, functions and the data of modules are skipped and
// counted.
type rdbReader struct {
	rdbDecoder
	skipped Skipped
	valkey  bool // Valkey 9 has its own meanings for the codes that Redis has added since 7.2
	version int
	record  Record
	members memberDecoder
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
	d.skipMembers()
	*r = Record{DB: r.DB, Key: r.Key}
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
			r.Key = d.readBytes(r.Key)
			r.Size, r.Value = d.readString()
			if d.err == nil {
				return r, nil
			}
		default:
			if !d.skipMetadata(op) && d.beginKey(op) {
				return r, nil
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

// beginKey reads the start of a key whose type is not string, and reports whether it is a collection. It
// skips any other key.
func (d *rdbReader) beginKey(code byte) bool {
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
	case t.unsupported != "":
		d.skipString()
		d.skipLayout(t.layout)
		d.skipped.Keys[t.unsupported]++
		d.record.Expiry = 0
	default:
		d.beginCollection(t)
		return d.err == nil
	}
	return false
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

// keyType describes a type code of RDB.
type keyType struct {
	layout
	kind        kv.Type
	read        func(*memberDecoder) // reads the whole collection, or one repetition of its layout
	packed      bool                 // a repetition may hold any number of members
	unsupported string               // the name of a type that the store lacks
}

const (
	typeModuleRC   = 6  // has no length and no markers, so it cannot be skipped
	lastSharedType = 21 // highest type code on which Redis and Valkey agree
)

var valkeyTypes = map[byte]keyType{22: {layout: "(sse)", kind: kv.TypeHash, read: (*memberDecoder).readValkeyField}}

var types = map[byte]keyType{
	1:  {layout: "(s)", kind: kv.TypeList, read: (*memberDecoder).readElement},
	10: {layout: "s", kind: kv.TypeList, read: (*memberDecoder).readZiplist},
	14: {layout: "(s)", kind: kv.TypeList, read: (*memberDecoder).readZiplist, packed: true},
	18: {layout: "(ls)", kind: kv.TypeList, read: (*memberDecoder).readQuicklistNode, packed: true},

	2:  {layout: "(s)", kind: kv.TypeSet, read: (*memberDecoder).readElement},
	11: {layout: "s", kind: kv.TypeSet, read: (*memberDecoder).readIntset},
	20: {layout: "s", kind: kv.TypeSet, read: (*memberDecoder).readListpack},

	3:  {layout: "(sd)", kind: kv.TypeSortedSet, read: (*memberDecoder).readWithTextScore},
	5:  {layout: "(se)", kind: kv.TypeSortedSet, read: (*memberDecoder).readWithBinaryScore},
	12: {layout: "s", kind: kv.TypeSortedSet, read: (*memberDecoder).readZiplist},
	17: {layout: "s", kind: kv.TypeSortedSet, read: (*memberDecoder).readListpack},

	4:  {layout: "(ss)", kind: kv.TypeHash, read: (*memberDecoder).readField},
	9:  {layout: "s", kind: kv.TypeHash, read: (*memberDecoder).readZipmap},
	13: {layout: "s", kind: kv.TypeHash, read: (*memberDecoder).readZiplist},
	16: {layout: "s", kind: kv.TypeHash, read: (*memberDecoder).readListpack},
	22: {layout: "(lss)", kind: kv.TypeHash, read: (*memberDecoder).readExpiringField},
	23: {layout: "s", kind: kv.TypeHash, read: (*memberDecoder).readExpiringListpack},
	24: {layout: "e(lss)", kind: kv.TypeHash, read: (*memberDecoder).readExpiringField},
	25: {layout: "es", kind: kv.TypeHash, read: (*memberDecoder).readExpiringListpack},

	15: {layout: "(ss)lll(sll(gel)(se(g)))", unsupported: "stream"},
	19: {layout: "(ss)llllllll(slll(gel)(se(g)))", unsupported: "stream"},
	21: {layout: "(ss)llllllll(slll(gel)(see(g)))", unsupported: "stream"},
	26: {layout: "(ss)llllllll(slll(gel)(see(g)))ll(s(sll))ll", unsupported: "stream"},
	7:  {layout: "lm", unsupported: "module's value"},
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
