package command_test

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A standby takes the records of its primary with their types and expiries, over whatever it had.
func TestPutRecordReplacesAnyRecord(t *testing.T) {
	const wallOffset = 1000
	from, to := keyspace.NewPaged(t, keyspace.InMemory), keyspace.NewPaged(t, keyspace.InMemory)
	for _, c := range []struct{ write, reads string }{
		{"set k v", "get k → v"},
		{"hsetex k px 50 fields 1 f v", "hpttl k fields 1 f → [50]"},
		{"hset k g w", "hgetall k → [g w]"},
		{"rpush k a b", "lrange k 0 -1 → [a b]"},
		{"bf.add k a", "bf.mexists k a b → [1 0]"},
	} {
		from.Call("del k")
		from.Call(c.write)
		record := from.RunInternal(command.GetRecord, "k", command.Args{}, 0)
		put := func(expiry int64) {
			to.RunInternal(command.PutRecord, "k", command.Args{M: record.N, N: expiry, Value: record.Bytes}, wallOffset)
		}
		put(wallOffset + 70)
		to.ExpectReplies(c.reads + "\npttl k → 70")
		put(0)
		to.ExpectReplies(c.reads + "\npttl k → -1")
		require.Equal(t, to.Records["k"].Found, from.Records["k"].Found)
	}
	to.Now = 10
	expired := command.Args{M: int64(kv.TypeString), N: wallOffset + 10, Value: []byte("v")}
	to.RunInternal(command.PutRecord, "expired", expired, wallOffset)
	to.RunInternal(command.PutRecord, "k", command.Args{M: command.NoRecord}, wallOffset)
	require.Equal(t, to.Records["expired"].Expiry, 10) // a renewal may follow
	require.Equal(t, to.RunInternal(command.GetRecord, "k", command.Args{}, 0).Kind, command.Nil)
}
