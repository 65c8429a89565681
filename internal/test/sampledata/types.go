package sampledata

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
)

// year2100 is an expiry in Unix seconds.
const year2100 = 4102444800

// AllTypes returns a function, and keys of every type. All names begin with the prefix. Each collection
// exists as one record and as a tree of pages, and is changed after it is filled, so that its log is in use.
func AllTypes(prefix string) *Set {
	s := new(Set)
	for _, size := range []int{6, 400} {
		members := make([]any, size)
		for i := range members {
			members[i] = fmt.Sprintf("%03d%s", i, strings.Repeat(".", 120))
		}
		name := fmt.Sprint(prefix, ":", size)
		s.addList(s.addKey(name+":list"), members)
		s.addSet(s.addKey(name+":set"), members)
		s.addSortedSet(s.addKey(name+":zset"), members)
		s.addHash(s.addKey(name+":hash"), members)
		s.addExpiringHash(s.addKey(name+":expiring"), members)
		s.addStream(s.addKey(name+":stream"), members)
	}
	sketch, places, empty := s.addKey(prefix+":sketch"), s.addKey(prefix+":places"), s.addKey(prefix+":empty")
	s.addWrite("PFADD", sketch, "a", "b", "c")
	s.addRead(3, "PFCOUNT", sketch)
	s.addWrite("GEOADD", places, 10, 50, "here")
	s.addRead("[here]", "GEOSEARCH", places, "FROMLONLAT", 10, 50, "BYRADIUS", 1, "m")
	s.addWrite("XGROUP", "CREATE", empty, "idle", "$", "MKSTREAM")
	s.addRead("[0 <nil> <nil> <nil>]", "XPENDING", empty, "idle")
	s.addWrite("FUNCTION", "LOAD", fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function(keys) return redis.call('pfcount', keys[1]) end)", prefix))
	s.addRead(3, "FCALL", prefix, 1, sketch)
	return s
}

// LoadedScript returns a script of SCRIPT LOAD, which volumes hold and backups do not.
func LoadedScript() *Set {
	const source = "return 'loaded'"
	s := new(Set)
	s.addWrite("SCRIPT", "LOAD", source)
	s.addRead("loaded", "EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(source))), 0)
	return s
}

func (s *Set) addList(key string, members []any) {
	s.addWrite(append([]any{"RPUSH", key}, members...)...)
	s.addWrite("LPOP", key)
	s.addWrite("EXPIREAT", key, year2100)
	s.addRead(members[1:], "LRANGE", key, 0, -1)
	s.addRead(year2100, "EXPIRETIME", key)
}

func (s *Set) addSet(key string, members []any) {
	s.addWrite(append([]any{"SADD", key}, members...)...)
	s.addWrite("SREM", key, members[0])
	s.addRead(members[1:], "SORT_RO", key, "ALPHA")
	s.addRead("[0 1]", "SMISMEMBER", key, members[0], members[1])
}

func (s *Set) addSortedSet(key string, members []any) {
	add, scores := []any{"ZADD", key}, []any{}
	for i, member := range members {
		score := float64(i) / 2
		add, scores = append(add, score, member), append(scores, score)
	}
	s.addWrite(add...)
	s.addWrite("ZPOPMIN", key)
	s.addRead(members[1:], "ZRANGE", key, 0, -1)
	s.addRead(scores[1:], append([]any{"ZMSCORE", key}, members[1:]...)...)
}

func (s *Set) addHash(key string, members []any) {
	set, fields := []any{"HSET", key}, map[any]any{}
	for i, member := range members {
		set, fields[member] = append(set, member, i), i
	}
	s.addWrite(set...)
	s.addWrite("HDEL", key, members[0])
	delete(fields, members[0])
	s.addRead(fields, "HGETALL", key)
}

func (s *Set) addExpiringHash(key string, members []any) {
	s.addHash(key, members)
	s.addWrite(append([]any{"HEXPIREAT", key, year2100, "FIELDS", len(members) - 2}, members[2:]...)...)
	expiries := append([]int64{-2, -1}, slices.Repeat([]int64{year2100}, len(members)-2)...)
	s.addRead(expiries, append([]any{"HEXPIRETIME", key, "FIELDS", len(members)}, members...)...)
}

// addStream leaves the first entry deleted but pending, the second acknowledged, and the last unread.
func (s *Set) addStream(key string, members []any) {
	n, entries := len(members), []any{}
	for i, member := range members {
		entries = append(entries, []any{fmt.Sprint(i+1, "-0"), []any{"field", member}})
	}
	s.addWrite(append([]any{"EVAL", "for i, v in ipairs(ARGV) do redis.call('xadd', KEYS[1], i, 'field', v) end return 1", 1, key}, members...)...)
	s.addWrite("XGROUP", "CREATE", key, "busy", 0)
	s.addWrite("XGROUP", "CREATE", key, "idle", "$", "ENTRIESREAD", n)
	s.addWrite("XREADGROUP", "GROUP", "busy", "ada", "COUNT", n-1, "STREAMS", key, ">")
	s.addWrite("XDEL", key, 1)
	s.addWrite("XACK", key, "busy", 2)
	s.addWrite("XCLAIM", key, "busy", "bob", 0, 3)
	s.addRead(entries[1:], "XRANGE", key, "-", "+")
	s.addRead(fmt.Sprintf("[%d 1-0 %d-0 [[ada %d] [bob 1]]]", n-2, n-1, n-3), "XPENDING", key, "busy")
	const group = "map[consumers:%d entries-read:%d lag:%d last-delivered-id:%[2]d-0 name:%[4]s pending:%d]"
	s.addRead([]string{fmt.Sprintf(group, 2, n-1, 1, "busy", n-2), fmt.Sprintf(group, 0, n, 0, "idle", 0)}, "XINFO", "GROUPS", key)
}

// Oversized returns keys above the default and above the highest --max-key, and a value above 4 MiB. Only the
// scripts of releases up to 0.3.0 can write them. Those releases did check the members of collections.
func Oversized() *Set {
	s := new(Set)
	run := func(source string, key string, args ...any) {
		s.addWrite(append([]any{"EVAL", source + " return 1", 1, key}, args...)...)
	}
	longest, half := s.addKey(strings.Repeat("k", 2<<20)), strings.Repeat("v", 2<<20+1)
	run("redis.call('set', KEYS[1], 'value', 'exat', ARGV[1])", longest, year2100)
	s.addRead("value", "GET", longest)
	s.addRead(year2100, "EXPIRETIME", longest)
	run("redis.call('set', KEYS[1], ARGV[1] .. ARGV[1])", s.addKey("large"), half)
	s.addRead(half+half, "GET", "large")

	long := strings.Repeat("k", 70_000)
	hash, list, stream := s.addKey(long+"hash"), s.addKey(long+"list"), s.addKey(long+"stream")
	run("redis.call('hsetex', KEYS[1], 'exat', ARGV[1], 'fields', 1, 'field', 'value')", hash, year2100)
	s.addRead("map[field:value]", "HGETALL", hash)
	element := half[:400<<10] // three exceed a batch of dsctl restore
	run("redis.call('rpush', KEYS[1], ARGV[1], ARGV[1], ARGV[1], 'last')", list, element)
	s.addRead([]string{element, element, element, "last"}, "LRANGE", list, 0, -1)
	run("redis.call('xadd', KEYS[1], 1, 'field', 'value')", stream)
	s.addRead("[[1-0 [field value]]]", "XRANGE", stream, "-", "+")
	return s
}
