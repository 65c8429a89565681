package staging

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// SETRANGE recreates an evicted key with the expected length.
func TestLostStringIsNoticed(t *testing.T) {
	var length, hasTTL int64
	load := NewLoad(func(commands ...[]string) (replies []respcodec.Reply, _ error) {
		for _, words := range commands {
			n := length
			if words[0] == "PEXPIRE" {
				if len(words) == 3 {
					hasTTL = 1
				}
				n = hasTTL
			}
			replies = append(replies, respcodec.Reply{N: n})
		}
		return replies, nil
	}, "k", kv.TypeString)
	add := func() error {
		length += 10
		return load.Add([]string{"SETRANGE", "k", "offset", "part"}, 10)
	}
	require.NoError(t, add())
	require.NoError(t, add())
	hasTTL = 0
	require.ErrorIs(t, add(), ErrDisturbed)
}
