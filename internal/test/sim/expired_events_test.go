package sim

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A list expires while no replica can be read, and only its hint has its head. The write that replaces it
// publishes the event, once.
func TestExpiryOfAnUnreadableCollectionIsPublished(t *testing.T) {
	t.Parallel()
	keepNoValues := func(c *step.Config) { c.JournalBudget, c.HotBytes = 1, 0 }
	x := newEmptyPagedWorld(keepNoValues, func(w *World) { w.Notifies, w.NotifiesExpired = true, true })
	defer x.Close()
	events := 0
	x.OnStep = func(e *step.Effects) {
		for _, c := range e.Changes {
			if c.Expired {
				events++
			}
		}
	}
	holders := x.Holders(kv.HashKey(0, []byte("list")).Partition())
	x.Servers[holders[0]].Kill()
	x.do("rpush list old")
	x.do("pexpire list 500")
	x.Servers[holders[1]].Kill()
	x.Pass(5000)
	require.Equal(t, x.do("rpush list new").N, 1)
	for _, n := range holders {
		require.NoError(t, x.Servers[n].Start())
	}
	x.Pass(5000)
	require.Equal(t, events, 1)
}

// A server that is behind may get a record that has already expired, which the servers' counts do not always show. So
// active expiry asks it again after the replay.
func TestExpiryCycleFollowsAReplay(t *testing.T) {
	t.Parallel()
	x := newEmptyPagedWorld(func(*step.Config) {})
	defer x.Close()
	behind := x.Servers[x.Holders(kv.HashKey(0, []byte("key")).Partition())[0]]
	behind.Kill()
	x.do("set key " + strings.Repeat("v", wire.LargeValue+1))
	behind.HoldLarge = true
	require.NoError(t, behind.Start())
	x.Pass(300)
	behind.HoldLarge = false
	x.Settle()
	requests := 0
	x.OnStep = func(e *step.Effects) {
		for rest := e.Lanes[behind.number].Buf; len(rest) > 0; {
			var f wire.Frame
			frame, err := wire.Split(rest, binary.LittleEndian.Uint32(rest[8:])) // its own sequence number
			require.NoError(t, errors.Join(err, wire.Decode(frame, &f)))
			if rest = rest[len(frame):]; f.Type == wire.Expired {
				requests++
			}
		}
	}
	x.Pass(5000)
	require.Equal(t, requests, 1)
}
