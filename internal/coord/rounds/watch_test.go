package rounds

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestWatchKeepsEachKeyOnce(t *testing.T) {
	var w Watches
	for range 3 { // with colliding hashes
		w.Add(1, 0, 7, []byte("a"), &command.Record{})
		w.Add(1, 0, 7, []byte("b"), &command.Record{})
		w.Add(1, 1, 7, []byte("a"), &command.Record{})
		w.Add(2, 0, 7, []byte("a"), &command.Record{})
	}
	require.Equal(t, len(w.keys[7]), 4)
	require.Equal(t, len(w.clients[1].keys), 3)
}
