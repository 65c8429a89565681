package main

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestLosesJustTheKey(t *testing.T) {
	folder := t.TempDir()
	store := open(t, folder)
	var batch []replica.Write
	for i, key := range []string{"kept", "lost"} {
		value := []byte("value of " + key)
		head := kv.Head{Version: kv.Version{Seq: uint64(i + 1)}, Kind: kv.Live, Length: uint32(len(value)), Checksum: kv.Checksum(kv.Live, 0, value)}
		batch = append(batch, replica.Write{DB: 3, Head: head, Key: []byte(key), Value: value})
	}
	before, err := store.Apply(batch, make([]replica.Outcome, len(batch)))
	require.NoError(t, err)
	_, err = store.Sync()
	require.NoError(t, err)
	require.NoError(t, store.Close())

	if err := run([]string{"lose", folder, "2", "lost"}); err == nil {
		t.Fatal("a key of another database was lost")
	}
	require.NoError(t, run([]string{"lose", folder, "3", "lost"}))

	store = open(t, folder)
	defer store.Close()
	if head, _ := store.Head(3, []byte("lost")); head.Exists() {
		t.Fatalf("the key is still there: %+v", head)
	}
	if head, _ := store.Head(3, []byte("kept")); head.Kind != kv.Live {
		t.Fatalf("another key is gone: %+v", head)
	}
	if store.LSN() < before {
		t.Fatalf("the volume looks rolled back: sequence %d after %d", store.LSN(), before)
	}
}

func open(t *testing.T, folder string) *valuelog.Store {
	t.Helper()
	store, err := valuelog.Open(folder, valuelog.Options{})
	require.NoError(t, err)
	return store
}
