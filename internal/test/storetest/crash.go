package storetest

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/require"
)

// CrashVolume is a Volume that can simulate a crash.
type CrashVolume interface {
	Volume
	// Crash returns an independent copy of the disk as a crash would leave it. Unsynced data is kept if
	// unsynced is true (a process kill), and lost otherwise (a power loss). The open store is not affected.
	Crash(t testing.TB, unsynced bool) CrashVolume
}

// RunCrashes simulates crashes after each operation of seeded workloads. After a power loss, recovery must
// yield exactly the state after some batch, no older than the last sync. After a process kill, nothing may
// be lost.
func RunCrashes(t *testing.T, fresh func(t testing.TB) CrashVolume) {
	for seed := range require.Seeds(t, uint64(5)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := &crashTest{T: t, volume: fresh(t), workload: newWorkload(seed)}
			c.open()
			for i := range 144 {
				c.step(i)
			}
			if err := c.store.Close(); err != nil {
				t.Fatal(err)
			}
			if c.lossy == 0 && require.IsFullScale(t) {
				t.Fatal("no crash ever lost a batch: nothing was proved")
			}
		})
	}
}

// crashTest is a running workload, with the states that recovery may yield.
type crashTest struct {
	*testing.T
	*workload
	volume  CrashVolume
	store   replica.Store
	history map[replica.LSN]State // state after each batch
	synced  replica.LSN
	lossy   int // number of crashes that lost a batch
}

func (c *crashTest) open() {
	c.store = c.volume.Open(c.T)
	c.history = map[replica.LSN]State{}
	c.synced = c.store.LSN() // the recovered state is durable
	c.recordState()
}

func (c *crashTest) recordState() State {
	c.Helper()
	state := Check(c.T, c.store)
	c.history[state.LSN] = state
	return state
}

func (c *crashTest) step(i int) {
	c.Helper()
	next := c.workload.step()
	next.do(c.T, c.store)
	if next.name == "sync" {
		c.synced = c.store.LSN()
	}
	now := c.recordState()
	lost := c.volume.Crash(c.T, false)
	c.checkRecovery(fmt.Sprintf("step %d, %s, power cut", i, next.name), lost, now)
	kept := c.volume.Crash(c.T, true)
	lsn := c.checkRecovery(fmt.Sprintf("step %d, %s, killed", i, next.name), kept, now)
	if lsn != now.LSN {
		c.Fatalf("step %d, %s: killed, LSN %d of %d is left", i, next.name, lsn, now.LSN)
	}
	if c.IntN(30) == 0 { // continue the workload on the crashed volume
		if err := c.store.Close(); err != nil {
			c.Fatal(err)
		}
		c.volume = lost
		c.open()
	}
}

// checkRecovery opens a crashed volume, compares it with the history, and returns its LSN.
func (c *crashTest) checkRecovery(what string, v CrashVolume, now State) replica.LSN {
	c.Helper()
	s := v.Open(c.T)
	state := Check(c.T, s)
	if err := s.Close(); err != nil {
		c.Fatalf("%s: %v", what, err)
	}
	if state.LSN < c.synced || state.LSN > now.LSN {
		c.Fatalf("%s: LSN %d after the crash, synced %d, latest %d", what, state.LSN, c.synced, now.LSN)
	}
	if state.LSN < now.LSN {
		c.lossy++
	}
	want, ok := c.history[state.LSN]
	if !ok {
		c.Fatalf("%s: LSN %d after the crash was never that of a batch", what, state.LSN)
	}
	want.Identity = now.Identity // SetIdentity syncs immediately
	if !reflect.DeepEqual(state, want) {
		c.Fatalf("%s: the recovered state differs from that after batch %d: %d records, want %d", what, state.LSN, len(state.Records), len(want.Records))
	}
	return state.LSN
}
