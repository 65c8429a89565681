package sim

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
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
