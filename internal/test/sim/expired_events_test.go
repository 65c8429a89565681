package sim

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A list expires while no replica can be read, and only its hint has its head. The write that replaces it
// publishes the event, once. So does a read that replaces the hint's head with a tombstone.
func TestExpiryOfAnUnreadableCollectionIsPublished(t *testing.T) {
	t.Parallel()
	write := func(x *pagedWorld) { require.Equal(t, x.do("rpush list new").N, 1) }
	read := func(x *pagedWorld) { require.Equal(t, x.do("lrange list 0 -1").Fault, fault.OK) }
	require.Equal(t, countUnreadableExpiries(t, write), 1)
	require.Equal(t, countUnreadableExpiries(t, read), 1)
	require.Equal(t, countUnreadableExpiries(t, read, read, write), 1)
	require.Equal(t, countUnreadableExpiries(t), 1)
}

// countUnreadableExpiries lets a list expire and accesses it while its servers are down. It returns the number of
// events.
func countUnreadableExpiries(t *testing.T, accesses ...func(*pagedWorld)) (events int) {
	t.Helper()
	keepNoValues := func(c *step.Config) { c.JournalBudget, c.HotBytes = 1, 0 }
	x := newEmptyPagedWorld(keepNoValues, func(w *World) { w.Notifies, w.NotifiesExpired = true, true })
	defer x.Close()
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
	for _, access := range accesses {
		access(x)
	}
	for _, n := range holders {
		require.NoError(t, x.Servers[n].Start())
	}
	x.Pass(5000)
	return events
}
