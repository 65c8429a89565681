package oracle

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// The model of the collection commands shares no code with the store. Its values are plain slices.

// A collection history has DatabaseKeys keys in each of two databases. The first CollectionKeys may have any
// type and a TTL. Then come counters, for scripts that need many keys, and string keys
// (collection_strings.go).
const (
	CollectionKeys = 3
	Counters       = 13
	StringKeys     = 6
	DatabaseKeys   = CollectionKeys + Counters + StringKeys
	modelKeys      = 2 * DatabaseKeys
)

// CollectionKey returns the name of key n.
func CollectionKey(n int) string { return "c" + keyDigits[n:n+1] }

const keyDigits = "0123456789abcdefghijkl"

func keyNumber(name string) int { return strings.IndexByte(keyDigits, name[1]) }

// Statement is a command of a collection history.
type Statement struct {
	DB   int // 0 or 1
	Argv []string
}

// key returns the index in the model of the key that argument i names.
func (s *Statement) key(i int) int { return s.DB*DatabaseKeys + keyNumber(s.Argv[i]) }

func (s *Statement) number(i int) int {
	n, _ := strconv.Atoi(s.Argv[i])
	return n
}

// namedKeys returns the keys among the statement's arguments, except the destination of COPY with DB.
func (s *Statement) namedKeys() (set KeySet) {
	for i, word := range s.Argv {
		if len(word) == 2 && word[0] == 'c' && (i != 2 || s.Argv[0] != "copy" || s.DatabaseArgument() == 0) {
			set |= 1 << s.key(i)
		}
	}
	return set
}

// Keys returns the bit set of the keys that the statement may use.
func (s *Statement) Keys() KeySet {
	set := s.namedKeys()
	switch s.Argv[0] {
	case "flushdb", "keys", "scan", "dbsize":
		return firstDatabase << (s.DB * DatabaseKeys)
	case "swapdb":
		return firstDatabase | firstDatabase.Swapped()
	case "walk":
		return firstCounters << (s.DB * DatabaseKeys)
	case "addjob", "takejob":
		return set | firstStrings<<(s.DB*DatabaseKeys)
	}
	if at := s.DatabaseArgument(); at > 0 {
		set |= 1 << (s.number(at)*DatabaseKeys + keyNumber(s.Argv[at/2]))
	}
	return set
}

// DatabaseArgument returns the index of the destination database of MOVE or COPY, or 0.
func (s *Statement) DatabaseArgument() int {
	switch {
	case s.Argv[0] == "move":
		return 2
	case s.Argv[0] == "copy" && len(s.Argv) > 4:
		return 4
	}
	return 0
}

// Writes reports whether the statement's command can change a key.
func (s *Statement) Writes() bool {
	switch s.Argv[0] {
	case "xafter", "work", "hold", "spin":
		return false
	}
	row := spec.Named(s.Argv[0])
	return row == nil || row.Is(spec.Write)
}

// member is an element of a list, a member of a set, a field with its value, or a member with its score.
type member struct{ name, value string }

// value is the immutable state of a key. A key that does not exist is nil.
type value struct {
	kind    string // as TYPE names it
	members []member
	// The key expires at some time from minExpiry to maxExpiry, in expiry time. Both are 0 without a TTL.
	minExpiry, maxExpiry int64
	farExpiry            int64 // of a string key, which no run reaches
	hash                 uint64
}

var hashSeed = maphash.MakeSeed()

// sealed returns v with its hash, or nil if it is empty.
func (v value) sealed() *value {
	if len(v.members) == 0 {
		return nil
	}
	v.hash = maphash.String(hashSeed, v.kind) + uint64(v.minExpiry)*31 + uint64(v.maxExpiry+v.farExpiry)
	for _, m := range v.members {
		v.hash = (v.hash*0x9e3779b97f4a7c15+maphash.String(hashSeed, m.name))*31 + maphash.String(hashSeed, m.value)
	}
	return &v
}

// keyspace is the state of all keys of a history.
type keyspace [modelKeys]*value

func (ks *keyspace) String() string {
	var b strings.Builder
	for i, v := range ks {
		if v != nil {
			fmt.Fprintf(&b, "%d:%s %s %s\n", i/DatabaseKeys, CollectionKey(i%DatabaseKeys), v.kind, join(v.members))
		}
	}
	return b.String()
}

// open returns a copy of a key's members. ok is false if the key has another type.
func (ks *keyspace) open(key int, kind string) (members []member, ok bool) {
	if v := ks[key]; v != nil {
		return slices.Clone(v.members), v.kind == kind
	}
	return nil, true
}

// save replaces a key's members, and keeps its TTL.
func (ks *keyspace) save(key int, kind string, members []member) {
	next := value{kind: kind}
	if v := ks[key]; v != nil {
		if next = *v; slices.Equal(v.members, members) {
			return
		}
	}
	next.members = members
	ks[key] = next.sealed()
}

// The model's replies, other than numbers and values.
const (
	replyOK        = "OK"
	replyNil       = "nil"
	replyError     = "ERR"
	replyWrongType = "WRONGTYPE"
)

// join formats members as a flat array.
func join(members []member) string {
	words := make([]string, 0, 2*len(members))
	for _, m := range members {
		if words = append(words, m.name); m.value != "" {
			words = append(words, m.value)
		}
	}
	return strings.Join(words, " ")
}

func formatBool(b bool) string {
	if b {
		return "1"
	}
	return "0"
}

// kindByPrefix gives the type of a command on one collection, by the first letter of its name.
var kindByPrefix = map[byte]string{'l': "list", 'r': "list", 'h': "hash", 's': "set", 'z': "zset"}

// apply runs a statement of a call, and returns its reply.
func (ks *keyspace) apply(s *Statement, c *searchCall) string {
	if reply, known := ks.applyJob(s, c); known {
		return reply
	}
	if s.OnStrings() && s.Argv[0] != "watch" {
		return ks.applyToStrings(s, c)
	}
	if reply, known := ks.applyScripted(s); known {
		return reply
	}
	if reply, known := ks.applyGeneric(s, c.Low, c.High); known {
		return reply
	}
	if reply, known := ks.applyToFields(s, c.Low, c.High); known {
		return reply
	}
	switch {
	case s.Argv[0][0] == 'x':
		return ks.applyToStream(s)
	case strings.HasPrefix(s.Argv[0], "json."):
		return ks.applyToDocument(s, c.maxValue)
	case s.editsString():
		return ks.applyToBytes(s, c.maxString)
	}
	switch s.Argv[0] {
	case "lmove", "blmove":
		return ks.moveElement(s)
	case "blpop", "brpop", "bzpopmin":
		return ks.popFirstNonEmpty(s, c)
	case "sunionstore", "sdiffstore":
		return ks.combineSets(s)
	}
	kind := kindByPrefix[s.Argv[0][0]]
	members, ok := ks.open(s.key(1), kind)
	if !ok {
		return replyWrongType
	}
	apply := applyToMap
	if kind == "list" {
		apply = applyToList
	}
	members, reply := apply(members, s)
	sortMembers(kind, members)
	ks.save(s.key(1), kind, members)
	return reply
}

// sortMembers sorts a hash or set by name, and a sorted set by score.
func sortMembers(kind string, members []member) {
	score := func(m member) (n int) {
		if kind == "zset" {
			n, _ = strconv.Atoi(m.value)
		}
		return n
	}
	if kind != "list" {
		slices.SortFunc(members, func(a, b member) int { return cmp.Or(score(a)-score(b), cmp.Compare(a.name, b.name)) })
	}
}

// applyGeneric runs a command that accepts any type, and reports whether the statement is one.
func (ks *keyspace) applyGeneric(s *Statement, low, high int64) (reply string, known bool) {
	switch s.Argv[0] {
	case "flushdb":
		clear(ks[s.DB*DatabaseKeys:][:DatabaseKeys])
		return replyOK, true
	case "swapdb":
		*ks = keyspace(slices.Concat(ks[DatabaseKeys:], ks[:DatabaseKeys]))
		return replyOK, true
	case "watch":
		return replyOK, true
	}
	key := s.key(1)
	v := ks[key]
	switch name := s.Argv[0]; {
	case name == "set":
		ks[key] = value{kind: "string", members: []member{{name: s.Argv[2]}}}.sealed()
		return replyOK, true
	case name == "type" && v == nil:
		return "none", true
	case name == "type":
		return v.kind, true
	case name == "dump" && v == nil:
		return replyNil, true
	case name == "dump": // the whole content, as a snapshot shows it
		return v.kind + " " + join(v.members), true
	case name == "rename" && v == nil, name == "move" && s.number(2) == s.DB:
		return replyError, true
	case name == "rename":
		ks[key], ks[s.key(2)] = nil, v
		return replyOK, true
	case !slices.Contains([]string{"del", "copy", "move", "pexpire", "persist"}, name):
		return "", false
	case v == nil:
		return "0", true
	case name == "del":
		ks[key] = nil
	case name == "copy": // with REPLACE
		ks[s.key(2)] = v
	case name == "move":
		to := (key + DatabaseKeys) % modelKeys
		if ks[to] != nil {
			return "0", true
		}
		ks[key], ks[to] = nil, v
	case name == "pexpire":
		ttl := int64(s.number(2))
		ks[key] = value{kind: v.kind, members: v.members, minExpiry: low + ttl, maxExpiry: max(high, high+ttl)}.sealed()
	case v.minExpiry == 0:
		return "0", true
	default:
		ks[key] = value{kind: v.kind, members: v.members}.sealed()
	}
	return "1", true
}

// moveElement runs LMOVE, or a BLMOVE that does not wait.
func (ks *keyspace) moveElement(s *Statement) string {
	from, ok := ks.open(s.key(1), "list")
	if ok && from == nil {
		return replyNil
	}
	to, toOK := ks.open(s.key(2), "list")
	if !ok || !toOK {
		return replyWrongType
	}
	at := 0
	if s.Argv[3] == "right" {
		at = len(from) - 1
	}
	element := from[at]
	if from = slices.Delete(from, at, at+1); s.key(1) == s.key(2) {
		to = from
	} else {
		ks.save(s.key(1), "list", from)
	}
	if at = 0; s.Argv[4] == "right" {
		at = len(to)
	}
	ks.save(s.key(2), "list", slices.Insert(to, at, element))
	return element.name
}

// popFirstNonEmpty runs a blocking pop that does not wait.
func (ks *keyspace) popFirstNonEmpty(s *Statement, c *searchCall) string {
	for _, key := range s.Argv[1 : len(s.Argv)-1] {
		switch reply := ks.apply(&Statement{DB: s.DB, Argv: []string{s.Argv[0][1:], key, "1"}}, c); reply {
		case replyWrongType:
			return reply
		case replyNil, "":
		default:
			return key + " " + reply
		}
	}
	return replyNil
}

// combineSets runs SUNIONSTORE or SDIFFSTORE of two sets.
func (ks *keyspace) combineSets(s *Statement) string {
	a, okA := ks.open(s.key(2), "set")
	b, okB := ks.open(s.key(3), "set")
	if !okA || !okB {
		return replyWrongType
	}
	if a = slices.DeleteFunc(a, func(m member) bool { return slices.Contains(b, m) }); s.Argv[0] == "sunionstore" {
		a = append(a, b...)
	}
	sortMembers("set", a)
	ks[s.key(1)] = value{kind: "set", members: a}.sealed()
	return strconv.Itoa(len(a))
}
