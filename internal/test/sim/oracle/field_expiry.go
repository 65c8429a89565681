package oracle

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
)

// The model of field expiry. A field that expires has its window after its value, as in "e7@100-130-5f".
// So the commands that move or overwrite fields need not know of it.

// window is the range of expiry time in which a field expires.
type window struct {
	min, max int64
	command  string // a hash of the command that set it: two commands may have equal bounds and differ in time
}

const windowMark = "@"

// withWindow returns the value of a field to which s gives a TTL at some time from low to high.
func withWindow(value string, s *Statement, ttl, low, high int64) string {
	command := crc32.ChecksumIEEE([]byte(strings.Join(s.Argv, " ")))
	return fmt.Sprintf("%s%s%d-%d-%x", withoutWindows(value), windowMark, low+ttl, max(high, high+ttl), command)
}

// withoutWindows removes the windows from a value or a reply.
func withoutWindows(text string) string {
	if !strings.Contains(text, windowMark) {
		return text
	}
	words := strings.Split(text, " ")
	for i := range words {
		words[i], _, _ = strings.Cut(words[i], windowMark)
	}
	return strings.Join(words, " ")
}

func (m member) window() (w window, expires bool) {
	_, text, expires := strings.Cut(m.value, windowMark)
	if expires {
		low, high, _ := strings.Cut(text, "-")
		high, w.command, _ = strings.Cut(high, "-")
		w.min, _ = strconv.ParseInt(low, 10, 64)
		w.max, _ = strconv.ParseInt(high, 10, 64)
	}
	return w, expires
}

// replyHasTTL stands for any positive reply of HPTTL.
const replyHasTTL = "ttl"

// applyToFields runs a command whose arguments end with FIELDS, a count and the fields. known is false for
// any other.
func (ks *keyspace) applyToFields(s *Statement, low, high int64) (reply string, known bool) {
	at := slices.Index(s.Argv, "fields")
	if at < 0 {
		return "", false
	}
	members, ok := ks.open(s.key(1), "hash")
	if !ok {
		return replyWrongType, true
	}
	expire := func(value string) string { return withWindow(value, s, int64(s.number(at-1)), low, high) }
	var replies []string
	for args := s.Argv[at+2:]; len(args) > 0; args = args[1:] {
		i := slices.IndexFunc(members, func(m member) bool { return m.name == args[0] })
		switch name := s.Argv[0]; {
		case name == "hsetex": // with PX
			if i < 0 {
				i, members = len(members), append(members, member{name: args[0]})
			}
			members[i].value, args, replies = expire(args[1]), args[1:], []string{"1"}
		case i < 0 && strings.HasPrefix(name, "hget"):
			replies = append(replies, replyNil)
		case i < 0:
			replies = append(replies, "-2")
		case name == "hgetdel":
			replies = append(replies, members[i].value)
			members = slices.Delete(members, i, i+1)
		default:
			replies = append(replies, members[i].applyExpiry(name, expire))
		}
	}
	sortMembers("hash", members)
	ks.save(s.key(1), "hash", members)
	return strings.Join(replies, " "), true
}

// applyExpiry runs a command on the expiry of an existing field, and returns its reply for that field.
func (m *member) applyExpiry(command string, expire func(value string) string) string {
	switch _, expires := m.window(); {
	case command == "hpexpire":
		m.value = expire(m.value)
		return "1"
	case command == "hgetex": // with PX
		m.value = expire(m.value)
		return m.value
	case !expires:
		return "-1"
	case command == "hpttl":
		return replyHasTTL
	}
	m.value = withoutWindows(m.value) // HPERSIST
	return "1"
}

// normalizeFields removes from a reply the times that the model does not predict.
func normalizeFields(command string, words []string) []string {
	if command == "dump" && len(words) > 0 && words[0] == "hash-with-expiry" {
		pairs := []string{"hash"}
		for triple := range slices.Chunk(words[1:], 3) {
			pairs = append(pairs, triple[:min(2, len(triple))]...)
		}
		return pairs
	}
	for i, word := range words {
		if n, _ := strconv.Atoi(word); command == "hpttl" && n > 0 {
			words[i] = replyHasTTL
		}
	}
	return words
}

// expireFields calls try with each state in which some fields of the keys have expired before c, until it
// returns true. The fields that one command has given a TTL expire together.
func (m *modelState) expireFields(c *searchCall, keys KeySet, try func(*modelState) bool) bool {
	for k, v := range m.keys {
		if keys>>k&1 == 0 || v == nil || v.kind != "hash" {
			continue
		}
		var due []window
		for _, field := range v.members {
			if w, expires := field.window(); expires && w.min <= max(c.High, c.Latest) && !slices.Contains(due, w) {
				due = append(due, w)
			}
		}
		if len(due) > 0 {
			return m.chooseWindows(k, due, c.passedWindows(k, v.members), nil, nil, func(next *modelState) bool { return next.expireFields(c, keys>>(k+1)<<(k+1), try) })
		}
	}
	return try(m)
}

// passedWindows returns the windows of hash k that have certainly passed for good once c has its reply: those
// that ended before c, if the reply depends on one of their fields. A field that no client has seen expire
// returns if the router restarts with an earlier clock.
func (c *searchCall) passedWindows(k int, fields []member) (passed []window) {
	if c.Aborted || c.Starved {
		return nil // its commands did not run
	}
	ended := func(field member) bool {
		w, expires := field.window()
		return expires && w.max < c.Low
	}
	allEnded := !slices.ContainsFunc(fields, func(field member) bool { return !ended(field) })
	for _, field := range fields {
		reads := func(s Statement) bool {
			readsAll := slices.Contains([]string{"hgetall", "hlen", "dump"}, s.Argv[0])
			return s.Keys()>>k&1 == 1 && (readsAll || slices.Contains(s.Argv[1:], field.name))
		}
		if w, _ := field.window(); ended(field) && (allEnded || c.Watched || slices.ContainsFunc(c.Statements, reads)) {
			passed = append(passed, w)
		}
	}
	return passed
}

// chooseWindows divides the open windows of key k into those that have passed and those that are ahead, in
// every possible way. The windows in certain have passed.
func (m *modelState) chooseWindows(k int, open, certain, passed, ahead []window, try func(*modelState) bool) bool {
	if len(open) == 0 {
		next := *m
		if len(passed) > 0 {
			next.keys.save(k, "hash", slices.DeleteFunc(slices.Clone(m.keys[k].members), func(field member) bool {
				w, _ := field.window()
				return slices.Contains(passed, w)
			}))
			next.touch(1<<k, 1<<k)
		}
		return try(&next)
	}
	w := open[0]
	mustPass := slices.Contains(certain, w) || slices.ContainsFunc(passed, func(o window) bool { return w.max < o.min })
	mayPass := !slices.ContainsFunc(ahead, func(o window) bool { return o.max < w.min })
	return !mustPass && m.chooseWindows(k, open[1:], certain, passed, append(slices.Clip(ahead), w), try) ||
		mayPass && m.chooseWindows(k, open[1:], certain, append(slices.Clip(passed), w), ahead, try)
}
