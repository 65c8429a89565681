package rdb

import "github.com/distributedstorage/ds/internal/kv"

// layout describes an encoding, one letter per element: s is a string, l a length, b a byte, d a double as
// text, e, f and g are 8, 4 and 16 bytes, and m is module data. Parentheses stand for a count, followed by
// that many repetitions of their contents.
type layout string

// keyType describes a type code of RDB.
type keyType struct {
	layout
	kind         kv.Type
	read         func(*memberDecoder) // reads the whole collection, or one repetition of its layout
	packed       bool                 // a repetition may hold any number of members
	readsAll     bool                 // read takes the whole layout, although that begins with a repetition
	oneMember    bool                 // a value has exactly one
	fieldsExpire bool
	// begin, unless nil, reads the first fields of a module's value. It returns the reason if they are unsupported.
	begin func(*Reader) (problem string)
}

const (
	typeModuleRC   = 6 // has no length and no markers, so it cannot be skipped
	typeModule     = 7
	typeArray      = 28
	lastSharedType = 21 // highest type code on which Redis and Valkey agree
)

var valkeyTypes = map[byte]keyType{22: {layout: "(sse)", kind: kv.TypeHash, read: (*memberDecoder).readValkeyField, fieldsExpire: true}}

// types has the basic types. Each other type adds itself in its own file.
var types = map[byte]keyType{
	0: {kind: kv.TypeString},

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
	22: {layout: "(lss)", kind: kv.TypeHash, read: (*memberDecoder).readExpiringField, fieldsExpire: true},
	23: {layout: "s", kind: kv.TypeHash, read: (*memberDecoder).readExpiringListpack, fieldsExpire: true},
	24: {layout: "e(lss)", kind: kv.TypeHash, read: (*memberDecoder).readExpiringField, fieldsExpire: true},
	25: {layout: "es", kind: kv.TypeHash, read: (*memberDecoder).readExpiringListpack, fieldsExpire: true},
}

// unreadableTypes names the types of Redis that can neither be read nor skipped.
var unreadableTypes = map[byte]string{typeArray: "an array", 29: templateHash, 30: templateHash, 31: templateHash, 32: templateHash}

const templateHash = "a hash with a template"

// metadataLayouts has the layout of each opcode that can occur between keys.
var metadataLayouts = map[byte]layout{
	opSlotInfo: "lll", opIdle: "l", opFrequency: "b", opResize: "ll",
	opKeyMeta: "(fm)", opRAMLRU: "l", opSlotNumber: "l",
}

func (d *decoder) skipLayout(f layout) {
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
				d.skip(int64(n), d)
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
func (d *decoder) skipModule() {
	defer d.liftStringLimit()()
	for tag := d.readCount(); tag != moduleEnd; tag = d.readCount() {
		d.skipModuleField(tag)
	}
}

// skipModuleField skips the field that follows a tag.
func (d *decoder) skipModuleField(tag uint64) {
	parts := [...]layout{1: "l", 2: "l", 3: "f", 4: "e", 5: "s"}
	if tag >= uint64(len(parts)) {
		d.fail("a module's value has an unknown part (%d)", tag)
		return
	}
	d.skipLayout(parts[tag])
}
