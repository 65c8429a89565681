package rdb

import (
	"slices"
	"strings"
)

// The replies of TYPE for two types that the store lacks.
const (
	arrayType = "array"
	// valkeyFilterType hashes with SipHash. A filter of Redis that had its bits would deny its items.
	valkeyFilterType = "bloomfltr"
)

// unsupportedType describes a type of Redis 8 or Valkey that the store lacks.
type unsupportedType struct {
	name        string // in the reply of TYPE
	description string // empty if the name is plain enough
	writers     string // its write commands; a word that ends with a dot stands for all with that prefix
}

var unsupportedTypes = []unsupportedType{
	{"MBbloomCF", "cuckoo filter", "CF."},
	{"CMSk-TYPE", "count-min sketch", "CMS."},
	{"TopK-TYPE", "top-k", "TOPK."},
	{"TDIS-TYPE", "t-digest", "TDIGEST."},
	{"TSDB-TYPE", "time series", "TS."},
	{"vectorset", "vector set", "VADD VREM VSETATTR"},
	{arrayType, "", "ARDEL ARDELRANGE ARINSERT ARMSET ARRING ARSEEK ARSET"},
	{valkeyFilterType, "Valkey's Bloom filter, which hashes differently from that of Redis", "BF.LOAD"},
}

// DescribeType adds plain words to a reply of TYPE, if it is the cryptic name of a type that the store lacks.
func DescribeType(name string) string {
	for _, t := range unsupportedTypes {
		if t.name == name && t.description != "" {
			return name + " (" + t.description + ")"
		}
	}
	return name
}

// unsupportedByCommand maps the words of unsupportedType.writers to the description of their type.
var unsupportedByCommand = func() map[string]string {
	types := map[string]string{}
	for _, t := range unsupportedTypes {
		for _, word := range strings.Fields(t.writers) {
			types[word] = DescribeType(t.name)
		}
	}
	return types
}()

// FindUnsupportedType describes the type that a logged or replicated command writes to the key in its first
// argument, if the store lacks that type. Otherwise it returns "".
func FindUnsupportedType(words []string) string {
	name := strings.ToUpper(words[0])
	switch {
	case len(words) < 2:
		return ""
	case name == "BF.INSERT" && hasValkeyOption(words[2:]):
		return DescribeType(valkeyFilterType)
	case (name == "RESTORE" || name == "RESTORE-ASKING") && len(words) > 3:
		return findPayloadType(words[3])
	case unsupportedByCommand[name] != "":
		return unsupportedByCommand[name]
	}
	return unsupportedByCommand[name[:strings.IndexByte(name, '.')+1]]
}

// hasValkeyOption reports whether the options of BF.INSERT are those with which Valkey logs each new filter.
func hasValkeyOption(args []string) bool {
	first := slices.IndexFunc(args, func(word string) bool {
		return strings.EqualFold(word, "ITEMS") || strings.EqualFold(word, "SEED") || strings.EqualFold(word, "TIGHTENING")
	})
	return first >= 0 && !strings.EqualFold(args[first], "ITEMS")
}

// findPayloadType is FindUnsupportedType for a payload of DUMP. It reads only the beginning.
func findPayloadType(payload string) string {
	const headBytes = 64
	head := memory(payload[:min(len(payload), headBytes)])
	d := &Reader{decoder: decoder{r: &head}}
	_, unsupported := d.readPayloadType()
	return unsupported
}

// UnsupportedError is the error for a payload of a type that the store lacks. Its text describes the type.
type UnsupportedError string

func (e UnsupportedError) Error() string { return "the store does not support the type " + string(e) }
