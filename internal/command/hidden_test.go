package command

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/require"
)

// runInternal runs a command that is not in Table, as a long run.
func (s *pagedKeyspace) runInternal(c *Command, key string, a Args, wallOffset int64) Reply {
	r := new(forkRecord(s.records[key]))
	e := &Env{Now: s.now, WallOffset: wallOffset, Level: s.level, Txn: s, Trees: &tree.Reader{Cache: s.cache, Host: s}}
	reply := c.Run(r, &a, e)
	s.commit(map[string]*Record{key: r})
	return reply
}

// A standby takes the records of its primary with their types and expiries, over whatever it had.
func TestPutRecordReplacesAnyRecord(t *testing.T) {
	const wallOffset = 1000
	from, to := newPagedKeyspace(t, inMemory), newPagedKeyspace(t, inMemory)
	for _, c := range []struct{ write, reads string }{
		{"set k v", "get k → v"},
		{"hsetex k px 50 fields 1 f v", "hpttl k fields 1 f → [50]"},
		{"hset k g w", "hgetall k → [g w]"},
		{"rpush k a b", "lrange k 0 -1 → [a b]"},
		{"bf.add k a", "bf.mexists k a b → [1 0]"},
	} {
		from.call("del k")
		from.call(c.write)
		record := from.runInternal(GetRecord, "k", Args{}, 0)
		put := func(expiry int64) {
			to.runInternal(PutRecord, "k", Args{M: record.N, N: expiry, Value: record.Bytes}, wallOffset)
		}
		put(wallOffset + 70)
		to.expectReplies(c.reads + "\npttl k → 70")
		put(0)
		to.expectReplies(c.reads + "\npttl k → -1")
		require.Equal(t, to.records["k"].Found, from.records["k"].Found)
	}
	to.now = 10
	expired := Args{M: int64(kv.TypeString), N: wallOffset + 10, Value: []byte("v")}
	to.runInternal(PutRecord, "expired", expired, wallOffset)
	to.runInternal(PutRecord, "k", Args{M: NoRecord}, wallOffset)
	require.Equal(t, to.records["expired"].Expiry, 10) // a renewal may follow
	require.Equal(t, to.runInternal(GetRecord, "k", Args{}, 0).Kind, Nil)
}
