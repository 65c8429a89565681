package oracle

import (
	"math"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	_ "github.com/distributedstorage/ds/internal/command/types" // completes command.Table
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// The string keys of a collection history accept every command on strings. Its effect is taken from the
// store's own function, which internal/test/difftest compares with Redis. Three statements are scripts:
//
//	addjob KEY VALUE [QUEUE]  counts in the length of KEY, appends to the key that the count names, and queues
//	takejob QUEUE ACTIVE      moves an element, and deletes the key that its last byte names
//	swapvalues KEY KEY VALUE  sets the first key, and gives its old value to the second

// The exact times in replies do not matter, because string keys have expiries that are far apart.
const (
	fixedNow = 1_700_000_000_000
	// FarMillis is the minimum distance between two expiries, in milliseconds. It exceeds the length of a
	// run and all its clock errors.
	FarMillis = 10_000_000_000_000
)

// StringKey returns the name of string key n, modulo their number.
func StringKey(n int) string { return CollectionKey(CollectionKeys + Counters + n%StringKeys) }

// OnStrings reports whether the statement names a string key.
func (s *Statement) OnStrings() bool { return s.namedKeys()&(firstStrings|firstStrings.Swapped()) != 0 }

// LookUp returns the store's command for some words, or nil, and the words as its arguments.
func LookUp(words []string) (*command.Command, [][]byte) {
	argv := make([][]byte, len(words))
	for i, word := range words {
		argv[i] = []byte(word)
	}
	if row := spec.Lookup(argv); row != nil {
		return command.Of(row), argv
	}
	return nil, argv
}

// applyToStrings runs the store's function for a command on string keys.
func (ks *keyspace) applyToStrings(s *Statement, c *searchCall) string {
	var a command.Args
	cmd, argv := LookUp(s.Argv)
	cmd.ParseArgs(argv, &a, 2)
	parsed := step.NewStatement(cmd, argv, &a, kv.DB(s.DB))
	var byKey [modelKeys]*command.Record
	records := make([]*command.Record, len(parsed.Keys))
	for i, name := range parsed.Keys {
		k := int(parsed.DBs[i])*DatabaseKeys + keyNumber(string(name))
		if byKey[k] == nil {
			byKey[k] = ks[k].newRecord()
		}
		records[i] = byKey[k]
	}
	trees := &tree.Reader{Cache: &tree.Cache{Config: tree.Config{Work: math.MaxInt}}} // for DUMP and SORT
	reply := cmd.Do(records, parsed.Args, &command.Env{Now: fixedNow, MaxValue: c.maxString, Trees: trees}, nil)
	for k, r := range byKey {
		switch {
		case r == nil || !r.Modified():
		case r.Live:
			ks[k] = value{kind: "string", members: []member{{name: string(r.Value)}}, farExpiry: r.Expiry}.sealed()
		default:
			ks[k] = nil
		}
	}
	return s.Answer(AppendWords(nil, &reply))
}

func (v *value) newRecord() *command.Record {
	r := &command.Record{}
	if v != nil {
		b := []byte(v.members[0].name)
		r.Begin(&kv.Head{Kind: kv.Live, Expiry: v.farExpiry, Length: uint32(len(b)), Checksum: kv.Checksum(kv.Live, v.farExpiry, b)}, b)
	}
	return r
}

// applyJob runs one of the scripts, and reports whether s is one.
func (ks *keyspace) applyJob(s *Statement, c *searchCall) (reply string, known bool) {
	var replies []string
	do := func(argv ...string) string {
		replies = append(replies, ks.apply(&Statement{DB: s.DB, Argv: argv}, c))
		return replies[len(replies)-1]
	}
	switch a := s.Argv; a[0] {
	case "addjob":
		n := atoi(do("append", a[1], "+")) % StringKeys
		do("get", StringKey(n))
		if do("append", StringKey(n), a[2]); len(a) > 3 {
			do("rpush", a[3], a[2]+strconv.Itoa(n))
		}
	case "takejob":
		if job := do("lmove", a[1], a[2], "left", "right"); job != replyNil && job != replyWrongType {
			do("getdel", StringKey(int(job[len(job)-1])))
		}
	case "swapvalues":
		do("set", a[2], do("set", a[1], a[3], "get"), "get")
	}
	return strings.Join(replies, " "), replies != nil
}

// roundTime rounds a time in milliseconds or seconds to a multiple of FarMillis, so that a reply does not
// depend on when a TTL was read.
func roundTime(n int64) int64 {
	for _, far := range []int64{FarMillis, FarMillis / 1000} {
		if n >= far/2 {
			return (min(n, math.MaxInt64/2) + far/10) / far * far
		}
	}
	return n
}
