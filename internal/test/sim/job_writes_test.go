package sim

import (
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/require"
)

// These tests hold a background job between its read and the record of what it has covered, and change a key
// meanwhile. The campaign rarely does, because these jobs take only a few steps.

// findKey returns a key with a prefix in one of the partitions from first to last.
func findKey(prefix string, first, last kv.Partition) string {
	for n := 0; ; n++ {
		key := fmt.Sprint(prefix, n)
		if p := kv.HashKey(0, []byte(key)).Partition(); first <= p && p <= last {
			return key
		}
	}
}

// waitForHeldServers lets a test hold a server's responses for seconds, without a timeout.
func waitForHeldServers(c *step.Config) {
	c.DeadlineMillis, c.AwayMillis, c.HeartbeatMillis = 60_000, 60_000, 5000
}

// splitServers returns a holder of a key, and the server that has no replica of it.
func (x *pagedWorld) splitServers(key string) (holder, other *Server) {
	holders := x.Holders(kv.HashKey(0, []byte(key)).Partition())
	return x.Servers[holders[0]], x.Servers[3-holders[0]-holders[1]]
}

// A sweep's digests have not synced a tombstone that follows them, so its GC round must leave that tombstone.
func TestDeletionDuringASweepIsNotCollected(t *testing.T) {
	t.Parallel()
	x := newEmptyPagedWorld(func(c *step.Config) {
		waitForHeldServers(c)
		neverSync(c)
		c.SweepMillis, c.GCIntervalMillis = 0, 5000
	})
	defer x.Close()
	before, during := findKey("before", 0, 0), findKey("during", 0, 0)
	for _, line := range []string{"set " + before + " 1", "set " + during + " 1", "del " + before} {
		x.do(line)
	}
	x.Pass(6000)
	holder, other := x.splitServers(during)
	other.HoldOut = true
	x.Router.Step(step.Input{Kind: step.InSweep})
	x.Settle()
	x.do("del " + during)
	x.Pass(2000) // the journal records that the tombstone is settled
	other.Release()
	x.Pass(1000)
	for key, stays := range map[string]bool{before: false, during: true} {
		if head, _ := holder.Store().Head(0, []byte(key)); head.Exists() != stays {
			t.Errorf("%s is %s; should its tombstone stay: %v", key, x.Head(head), stays)
		}
	}
}

// A sweep proves the replicas equal as of its start, and not at all if one of them misses a write meanwhile.
func TestWriteDuringASweepIsNotVerified(t *testing.T) {
	t.Parallel()
	for _, missed := range []bool{false, true} {
		x := newEmptyPagedWorld(func(c *step.Config) {
			waitForHeldServers(c)
			c.SweepMillis = 0
		})
		defer x.Close()
		x.Pass(1000)
		holder, other := x.splitServers("during")
		other.HoldOut = true
		x.Router.Step(step.Input{Kind: step.InSweep})
		began := x.Router.Vitals().Expiry
		x.Pass(100)
		if missed {
			x.unplug(holder)
		}
		x.do("set during 1")
		holder.Release()
		x.Pass(1000)
		require.Equal(t, holder.DurableHead(0, []byte("during")).Kind, kv.Live)
		other.Release()
		x.Settle()
		v := x.Router.Vitals()
		if v.Converged == missed || v.Converged && v.VerifiedAt != began {
			t.Errorf("missed: %v; converged: %v as of %d, by a sweep at %d", missed, v.Converged, v.VerifiedAt, began)
		}
	}
}

// A cycle of active expiry has not covered a key that is written during it. So the next cycle is due when
// that key expires, long before the next heartbeat.
func TestKeyWrittenDuringAnExpiryCycleExpiresOnTime(t *testing.T) {
	t.Parallel()
	x := newEmptyPagedWorld(waitForHeldServers, func(w *World) { w.Notifies, w.NotifiesExpired = true, true })
	defer x.Close()
	holder, other := x.splitServers("during")
	isLive := func() bool { return holder.DurableHead(0, []byte("during")).Kind == kv.Live }
	other.HoldOut = true
	x.do("set during 1 px 1") // this starts the cycle
	x.Pass(200)
	require.Equal(t, isLive(), false)
	x.do("set during 2 px 300")
	other.Release()
	x.Pass(1000)
	require.Equal(t, isLive(), false)
}

// The purger has no room for timers, and a field gets an expiry in a partition that its listing has passed.
func TestFieldWrittenDuringAListingIsPurged(t *testing.T) {
	t.Parallel()
	x := newEmptyPagedWorld(func(c *step.Config) { c.PurgeTimerBytes, c.CollectMillis = 1, 1000 })
	defer x.Close()
	passed, reached := findKey("passed", 0, 10), findKey("reached", kv.Partitions/2, kv.Partitions/2+10)
	hasExpiringFields := func(key string) bool {
		holder, _ := x.splitServers(key)
		return holder.DurableHead(0, []byte(key)).Type.HasExpiringFields()
	}
	x.do("hset " + passed + " a 1 b 1")
	x.do("hset " + reached + " a 1 b 1")
	x.do("hpexpire " + reached + " 1 fields 1 a")
	x.OnWrite = func(w *replica.Write) {
		if string(w.Key) == reached && !w.Head.Type.HasExpiringFields() { // the listing's purge
			x.OnWrite = nil
			x.sendStatement(parseStatement("hpexpire " + passed + " 2000 fields 1 a"))
		}
	}
	for waited := 0; !hasExpiringFields(passed) && waited < 5000; waited += 100 {
		x.Pass(100)
	}
	require.Equal(t, hasExpiringFields(passed), true)
	x.Pass(5000)
	require.Equal(t, hasExpiringFields(passed), false)
}
