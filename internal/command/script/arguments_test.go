package script

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

// keepingStore keeps the values of SET without copying them, as a transaction does.
type keepingStore struct {
	counterStore
	values [][]byte
}

func (s *keepingStore) Do(c *command.Command, argv [][]byte, db kv.DB) (command.Reply, int) {
	if c.Name == "set" {
		s.values = append(s.values, argv[2])
	}
	return s.counterStore.Do(c, argv, db)
}

func TestKeptArgumentsOutliveLaterCommandsAndRuns(t *testing.T) {
	const source = `for i = 1, 100 do redis.call('set', 'k', 'v' .. i) redis.call('lpush', 'list', 'element' .. i) end`
	store := &keepingStore{}
	monitored := newCall(t, source)
	monitored.Monitored = true
	monitored.Run(store)
	newCall(t, source).Run(store)
	newCall(t, source).Run(store)

	require.Equal(t, len(store.values), 300)
	for i, value := range store.values {
		require.Equal(t, string(value), fmt.Sprint("v", i%100+1))
	}
	for i := range 100 {
		push := bytes.Join(monitored.Executed[2*i+1].Argv, []byte(" "))
		require.Equal(t, string(push), fmt.Sprint("lpush list element", i+1))
	}
}

func TestRunReusesMemoryOfEarlierRun(t *testing.T) {
	call, store := newCall(t, `for i = 1, 100 do redis.call('hset', 'key', 'field', i) end`), &counterStore{}
	const tablesAndStatistics = 3
	if n := testing.AllocsPerRun(10, func() { call.Run(store) }); n > tablesAndStatistics {
		t.Errorf("a run of 100 commands makes %v allocations", n)
	}
}

// No budget counts the workspace, so it must not keep the long arguments of a call that a limit has interrupted.
func TestWorkspaceKeepsNoArguments(t *testing.T) {
	source := `local s = string.rep('x', 100000) redis.call('rpush', 'list'` + strings.Repeat(", s", 30) + ")"
	store := &meteredStore{budget: 2 << 20}
	_, rejection := newCall(t, source).Run(store)
	require.Equal(t, strings.Contains(rejection, "--transaction-budget"), true)

	kept := store.workspace.(*execution).args.list
	require.Equal(t, len(bytes.Join(kept[:cap(kept)], nil)), 0)
}
