package command_test

import (
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/keyspace"
)

// reportedCases are kinds of faults that users have reported in other stores. Each step is a command, " = " and
// the reply of Redis.
var reportedCases = map[string]string{
	"kvrocks 2068: a negative range of one byte": "setbit k 40 1 = 0; bitcount k -1 -1 = 1; bitcount k -2 -2 = 0",
	"kvrocks 1978: an unknown unit":              "append k bitmap = 6; bitcount k 1 9 7 = " + command.ErrSyntax,
	"kvrocks 2500: SETBIT and BITFIELD order bits alike": "setbit k 33 1 = 0; setbit k 35 1 = 0; " +
		"bitfield k get u7 32 = [40]; getrange k 4 4 = P",
	"kvrocks 1212: a range of bits": "setrange k 4 \xff = 5; bitpos k 1 31 39 bit = 32; bitpos k 0 32 39 bit = -1",
	"kvrocks 2075: indexes before the start": "append k bitmap = 6; bitpos k 1 -50 -60 = 1; " +
		"bitcount k -50 -60 = 0; bitcount k -60 -50 = 3",
	"kvrocks 1727: NOT of a whole number of pieces": "setbit k 1023 1 = 0; bitop not r k = 128; bitcount r = 1023",
	"kvrocks 3388: the first source is missing": "setbit k 50 1 = 0; bitop diff r none k = 7; bitcount r = 0; " +
		"bitop diff1 r none k = 7; bitcount r = 1; bitop andor r none k = 7; bitcount r = 0",
	"dragonfly 3792: a reversed range":      "append k bitmap = 6; bitcount k 1 0 = 0; getrange k 1 0 = ",
	"dragonfly 5729: BITFIELD without work": "bitfield k = []; bitfield_ro k overflow sat = []; exists k = 0",
	"redis 3114: a field across two bytes": "bitfield k set i4 39 -1 = [0]; strlen k = 6; " +
		"bitfield k overflow fail incrby i4 39 128 = [nil]",
	"redis 1844: an end beyond 32 bits": "append k bitmap = 6; getrange k 1 4294967297 = itmap; " +
		"getrange k 4294967297 4294967299 = ",
	"redis 11669: an offset that overflows": "append k bitmap = 6; setrange k 9223372036854775807 xyz = " +
		command.ErrBeyondRedis + "; get k = bitmap",
	"redis 6967: only empty sources": "append r bitmap = 6; bitop and r none none = 0; exists r = 0",
	"ardb 151: sources of both forms": "set flat a = OK; setbit k 4000 1 = 0; bitop or r flat k none = 501; " +
		"bitcount r = 4",
	"redis-roaring 151: clearing a bit creates the key": "setbit k 900 0 = 0; bitcount k = 0; strlen k = 113",
}

func TestReportedStringFaults(t *testing.T) {
	for name, steps := range reportedCases {
		for _, cfg := range []tree.Config{keyspace.InMemory, keyspace.TinyPieces(64), keyspace.TinyPieces(4096)} {
			t.Run(fmt.Sprintf("%s/%d", name, cfg.PageBytes), func(t *testing.T) {
				keyspace.NewPaged(t, cfg).ExpectSteps(steps)
			})
		}
	}
}
