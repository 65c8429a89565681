package command_test

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestEventsOfOverwrittenKeys(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.TinyDocuments)
	s.ExpectReplies(`
		set k 1 → OK (new set)
		set k 2 → OK (overwritten set)
		set k 3 nx → nil ()
		incr k → 3 (incrby)
		setrange k 100 x → 101 (setrange)
		setex k 100 v → OK (overwritten set expire)
		sadd s a → 1 (new sadd)
		sunionstore k s → 1 (overwritten type_changed sunionstore)
		sinterstore k s → 1 (overwritten sinterstore)
		sort s alpha store k → 1 (overwritten type_changed sortstore)
		zunionstore k 1 s → 1 (overwritten type_changed zunionstore)
		mset k 1 → OK (overwritten type_changed set)
		bitop not k k → 1 (overwritten set)
		copy s k replace → 1 (new copy_to overwritten type_changed)
		rename s k → OK (rename_from new rename_to overwritten)
		rename k s → OK (rename_from new rename_to)
		sunionstore s none → 0 (del)`)
	s.Do("set", "k", "v")
	_, events := s.Do("restore", "k", "0", s.DoOnly("dump", "k"), "replace")
	require.Equal(t, events, "new restore overwritten")
}
