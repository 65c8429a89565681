package oracle

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// The models of the commands on one collection. Each gets a copy of the members, and returns the new members
// and the reply.

// span converts the inclusive indexes in arguments 2 and 3, which may count from the end, to a slice range.
func span(s *Statement, length int) (from, to int) {
	from, to = s.number(2), s.number(3)
	if from < 0 {
		from += length
	}
	if to < 0 {
		to += length
	}
	from = min(max(from, 0), length)
	return from, max(from, min(to+1, length))
}

func applyToList(list []member, s *Statement) ([]member, string) {
	switch name := s.Argv[0]; name {
	case "rpush", "lpush":
		for _, element := range s.Argv[2:] {
			at := 0
			if name == "rpush" {
				at = len(list)
			}
			list = slices.Insert(list, at, member{name: element})
		}
		return list, strconv.Itoa(len(list))
	case "lpop", "rpop":
		return popElements(list, s)
	case "llen":
		return list, strconv.Itoa(len(list))
	case "lrange":
		from, to := span(s, len(list))
		return list, join(list[from:to])
	case "ltrim":
		from, to := span(s, len(list))
		return list[from:to], replyOK
	case "lrem": // with count 0
		rest := slices.DeleteFunc(list, func(m member) bool { return m.name == s.Argv[3] })
		return rest, strconv.Itoa(len(list) - len(rest))
	case "lindex", "lset":
		at := s.number(2)
		switch {
		case at >= len(list) && name == "lindex":
			return list, replyNil
		case at >= len(list):
			return list, replyError
		case name == "lindex":
			return list, list[at].name
		}
		list[at].name = s.Argv[3]
		return list, replyOK
	}
	panic("oracle: no model of " + s.Argv[0])
}

func popElements(list []member, s *Statement) ([]member, string) {
	if len(list) == 0 {
		return nil, replyNil
	}
	n := 1
	if len(s.Argv) > 2 {
		n = min(s.number(2), len(list))
	}
	if s.Argv[0] == "lpop" {
		return list[n:], join(list[:n])
	}
	slices.Reverse(list[len(list)-n:])
	return list[:len(list)-n], join(list[len(list)-n:])
}

// applyToMap runs a command on a hash, a set or a sorted set.
func applyToMap(members []member, s *Statement) ([]member, string) {
	before := len(members)
	find := func(name string) int { return slices.IndexFunc(members, func(m member) bool { return m.name == name }) }
	switch name := s.Argv[0]; name {
	case "hset", "hsetnx", "sadd", "zadd":
		for _, m := range parseMembers(s) {
			if at := find(m.name); at < 0 {
				members = append(members, m)
			} else if name != "hsetnx" {
				members[at] = m
			}
		}
		return members, strconv.Itoa(len(members) - before)
	case "hdel", "srem", "zrem":
		members = slices.DeleteFunc(members, func(m member) bool { return slices.Contains(s.Argv[2:], m.name) })
		return members, strconv.Itoa(before - len(members))
	case "hget", "zscore":
		if at := find(s.Argv[2]); at >= 0 {
			return members, members[at].value
		}
		return members, replyNil
	case "sismember":
		return members, formatBool(find(s.Argv[2]) >= 0)
	case "hlen", "scard", "zcard":
		return members, strconv.Itoa(before)
	case "hgetall", "smembers":
		return members, join(members)
	case "zrange": // with WITHSCORES
		from, to := span(s, before)
		return members, join(members[from:to])
	case "zremrangebyrank":
		from, to := span(s, before)
		return slices.Delete(members, from, to), strconv.Itoa(to - from)
	case "zpopmin":
		n := min(s.number(2), before)
		return members[n:], join(members[:n])
	}
	panic("oracle: no model of " + s.Argv[0])
}

// parseMembers returns the members that a command adds.
func parseMembers(s *Statement) (members []member) {
	for args := s.Argv[2:]; len(args) > 0; {
		switch s.Argv[0] {
		case "sadd":
			members, args = append(members, member{name: args[0]}), args[1:]
		case "zadd":
			members, args = append(members, member{args[1], args[0]}), args[2:]
		default:
			members, args = append(members, member{args[0], args[1]}), args[2:]
		}
	}
	return members
}

// Answer converts the elements of the store's reply to the model's form. It sorts the members where their
// order is unspecified.
func (s *Statement) Answer(words []string) string {
	name, prefix := s.Argv[0], ""
	words = normalizeStream(name, words)
	if words = normalizeFields(name, words); name == "dump" && len(words) > 1 {
		name, prefix, words = words[0], words[0]+" ", words[1:]
	}
	switch {
	case name == DocumentType: // a snapshot has the pieces of the text
		return prefix + strings.Join(words, "")
	case name == "paged-string":
		return "string " + joinPieces(words)
	case name == "smembers", name == "set", s.Lists():
		slices.Sort(words)
	case (name == "hgetall" || name == "hash" || name == "zset") && len(words)%2 == 0:
		var pairs []member
		for pair := range slices.Chunk(words, 2) {
			pairs = append(pairs, member{pair[0], pair[1]})
		}
		sortMembers(name, pairs)
		return prefix + join(pairs)
	}
	return prefix + strings.Join(words, " ")
}

// allowsAnswer reports whether an answer of the store agrees with the model's reply. The store has no snapshot of a
// flat string, and the model does not know which strings are paged.
func (s *Statement) allowsAnswer(reply, answer string) bool {
	mayLackSnapshot := s.Argv[0] == "dump" && strings.HasPrefix(reply, "string ")
	return answer == reply || answer == withoutWindows(reply) || mayLackSnapshot && answer == replyWrongType
}

// LargeMark at the end of a string in the model stands for LargePadding in the store.
const LargeMark = "!"

// LargePadding makes a value large.
var LargePadding = strings.Repeat("~", wire.LargeValue)

// AppendWords flattens a reply. Of an error, it keeps the code.
func AppendWords(words []string, r *command.Reply) []string {
	text := r.Text + string(r.Bytes)
	switch {
	case r.Kind == command.Either:
		resp2 := r.Choose(false)
		return AppendWords(words, &resp2)
	case r.Kind.IsAggregate():
		for rest := r.Bytes; len(rest) > 0; {
			var element command.Reply
			element, rest = command.NextReply(rest)
			words = AppendWords(words, &element)
		}
		return words
	case r.Kind == command.OK:
		text = "OK"
	case r.Kind == command.Nil, r.Kind == command.NilArray:
		text = "nil"
	case r.Kind == command.Int:
		text = strconv.FormatInt(roundTime(r.N), 10)
	case r.Kind == command.Error:
		text, _, _ = strings.Cut(text, " ")
	case strings.HasSuffix(text, LargePadding):
		text = strings.TrimSuffix(text, LargePadding) + LargeMark
	}
	return append(words, text)
}
