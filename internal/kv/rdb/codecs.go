package rdb

import "github.com/distributedstorage/ds/internal/kv"

// codec describes how a type is written. types and moduleTypes describe how it is read.
type codec struct {
	code   byte
	encode func(*encoder, *Record) error // nil = the record's Len, and then each member

	// A type whose code depends on its members has these two instead. They buffer the whole value.
	writeBuffered  func(*Writer, *Record) error
	encodeBuffered func(*Record, Pace) (payload []byte, err error)
}

// codecs has the basic types. Each other type adds itself in its own file. Redis packs a small collection as it
// loads it.
var codecs = [kv.Types]codec{
	kv.TypeString:    {code: typeString, encode: (*encoder).encodeStringRecord},
	kv.TypeList:      {code: typeList},
	kv.TypeSet:       {code: typeSet},
	kv.TypeHash:      {code: typeHash},
	kv.TypeSortedSet: {code: typeSortedSet},
}

// IsBuffered reports whether a Writer reads all members of a type before it writes anything, because they determine
// the encoding and its version.
func IsBuffered(t kv.Type) bool { return codecs[t].writeBuffered != nil }

// NeedsLen reports whether a Writer needs the Len of a record of a type.
func NeedsLen(t kv.Type) bool { return codecs[t].encode == nil && !IsBuffered(t) }

// plainCode returns the type code of a record that is not buffered.
func plainCode(r *Record) byte {
	if r.FieldsExpire {
		return typeExpiringHash
	}
	return codecs[r.Type].code
}
