package command

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestLimitOfPartialWrites(t *testing.T) {
	writes := []string{"setbit k 4294967295 1", "bitfield k set u8 #536870911 1", "setrange k 536870911 x"}
	for _, c := range []struct {
		level               kv.FormatLevel
		longStrings, admits bool
	}{{kv.LevelSites, true, true}, {kv.LevelDocuments, true, false}, {kv.LevelSites, false, false}} {
		s := newPagedKeyspace(t, tree.DefaultConfig())
		s.level, s.longStrings, s.maxValue = c.level, c.longStrings, 100_000
		s.do("setrange", "full", "99999", "x")
		for _, write := range append(writes, "append full x") {
			reply, _ := s.do(strings.Fields(write)...)
			require.Equal(t, strings.HasPrefix(reply, "ERR"), !c.admits)
			require.Equal(t, strings.HasSuffix(reply, maxValueAdvice), !c.admits)
		}
	}
}

// No command but GET needs time or memory for the gap.
func TestLongestString(t *testing.T) {
	s := newPagedKeyspace(t, tree.DefaultConfig())
	s.longStrings, s.maxValue = true, 100_000
	s.do("setbit", "k", "5", "1")
	s.do("setbit", "k", "4294967295", "1")
	for _, c := range [][2]string{
		{"strlen k", "536870912"},
		{"bitcount k", "2"},
		{"bitpos k 1 1", "4294967295"},
		{"bitpos k 0 1000", "8000"},
		{"append k x", errBeyondRedis},
		{"bitfield k set u8 4294967295 1", ErrBitOffset},
		{"setrange k 0 " + strings.Repeat("x", 100_001), ErrTooLong},
		{"dump k", payloadLimitText(100_000)},
		{"delex k ifeq x", "0"},
	} {
		reply, _ := s.do(strings.Fields(c[0])...)
		require.Equal(t, reply, c[1])
		require.Equal(t, s.pauses, 0)
		require.Equal(t, s.reserved, 0)
	}
}

// A result of BITOP above MaxValue is paged, and has the bytes of a flat one.
func TestLongBitOpEqualsFlatOne(t *testing.T) {
	f := syntaxFuzzer{Rand: rand.New(rand.NewPCG(1, 0))}
	long, flat := newPagedKeyspace(t, tinyPieces(64)), newPagedKeyspace(t, inMemory)
	long.longStrings, long.maxValue, flat.maxValue = true, 700, 1<<20
	pagedResults := 0
	for range 3000 {
		words := drawStringCommand(&f)
		switch words[0] {
		case "bitop", "setbit", "pexpire", "pttl", "digest", "getdel":
		default:
			words = []string{"get", f.pick("a", "b", "c")}
		}
		got, gotEvents := long.do(words...)
		want, events := flat.do(words...)
		if got != want || gotEvents != events {
			t.Fatalf("%q\nlong %.300q (%s)\nflat %.300q (%s)", words, got, gotEvents, want, events)
		}
		if words[0] == "bitop" && flat.records[words[2]].Length > 700 {
			require.Equal(t, long.records[words[2]].Type, kv.TypePagedString)
			pagedResults++
		}
	}
	require.Equal(t, pagedResults > 20, true)
}
