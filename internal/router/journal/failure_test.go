package journal

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/test/require"
)

var errGone = errors.New("the disk is gone")

// failing returns a file system in which matching calls fail once armed is set.
func failing(fs vfs.FS, armed *atomic.Bool, match func(errorfs.Op) bool) vfs.FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if armed.Load() && match(op) {
			return errGone
		}
		return nil
	}))
}

func isSync(op errorfs.Op) bool {
	switch op.Kind {
	case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		return true
	}
	return false
}

func isLogSync(op errorfs.Op) bool { return isSync(op) && strings.HasSuffix(op.Path, logSuffix) }

func failingSyncs(armed *atomic.Bool) vfs.FS { return failing(vfs.NewMem(), armed, isSync) }

func TestFailedSyncIsFinal(t *testing.T) {
	var armed atomic.Bool
	fs := failingSyncs(&armed)
	j := openMem(t, fs)
	reports, until := watch(j)
	var s script
	s.set(1, "a", "1")
	s.send(j)
	until(1)

	armed.Store(true)
	s.set(2, "a", "2")
	s.send(j)
	r := <-reports
	require.ErrorContains(t, r.Err, "the disk is gone", "reopened")

	armed.Store(false) // a disk that recovers is still not trusted
	s.set(3, "a", "3")
	s.send(j)
	require.ErrorContains(t, j.Close(), "the disk is gone")
	select {
	case r := <-reports:
		t.Fatalf("reported %+v after the failure", r)
	default:
	}
	closeNow(t, openMem(t, fs)) // the volume's lock was released
}

func TestFailedEpochIsAnError(t *testing.T) {
	var armed atomic.Bool
	j := openMem(t, failingSyncs(&armed))
	armed.Store(true)
	_, err := j.NextEpoch()
	require.ErrorContains(t, err, "incrementing the epoch", "the disk is gone")
	if j.Identity().Epoch != 0 {
		t.Fatal("the epoch counts though it is not durable")
	}
}

// failedJournal returns a journal with one synced row and a second row whose WAL sync failed.
func failedJournal(t *testing.T, fs vfs.FS, armed *atomic.Bool) *Journal {
	t.Helper()
	j := openMem(t, fs)
	reports, until := watch(j)
	var s script
	s.set(1, "a", "reported")
	s.send(j)
	until(1)
	armed.Store(true)
	s.set(2, "b", "unsynced")
	s.send(j)
	if r := <-reports; r.Err == nil {
		t.Fatalf("reported %+v", r)
	}
	<-j.fence.idle() // Reopen fails while another call is in progress
	return j
}

// Every row that the reopened journal returns is durable, even if the failed sync left it only in the page
// cache.
func TestReopenedIsOnTheDisk(t *testing.T) {
	mem := vfs.NewCrashableMem()
	var armed atomic.Bool
	j := failedJournal(t, failing(mem, &armed, isSync), &armed)
	armed.Store(false)
	if got := rowsAfterPowerLoss(t, mem); got != "a=reported" {
		t.Fatalf("before reopening, a power loss leaves %q: the test proves nothing", got)
	}
	again, err := j.Reopen()
	require.NoError(t, err)
	if got := contents(t, again); got != "a=reported b=unsynced" {
		t.Fatalf("reopened, the rows are %q", got)
	}
	require.Equal(t, rowsAfterPowerLoss(t, mem), "a=reported b=unsynced")
	require.Equal(t, again.Identity(), j.Identity())
	_, until := watch(again)
	var s script
	s.set(1, "c", "new")
	s.send(again)
	until(1)
	closeNow(t, again)
}

func rowsAfterPowerLoss(t *testing.T, mem *vfs.MemFS) string {
	t.Helper()
	j := openMem(t, mem.CrashClone(percent(0)))
	defer closeNow(t, j)
	return contents(t, j)
}

// Retrying on a disk that stays broken does not count toward maxAbandoned.
func TestReopenWaitsForTheDisk(t *testing.T) {
	var armed atomic.Bool
	j := failedJournal(t, failingSyncs(&armed), &armed)
	for range 4 * maxAbandoned {
		_, err := j.Reopen()
		require.ErrorContains(t, err, "the disk probe failed", "the disk is gone")
	}
	armed.Store(false)
	again, err := j.Reopen()
	require.NoError(t, err)
	closeNow(t, again)
}

// A disk that passes the probe but fails in use leads to ErrReopenLimit, since each failed opening leaks
// memory.
func TestReopeningsAreBounded(t *testing.T) {
	var armed atomic.Bool
	j := failedJournal(t, failing(vfs.NewMem(), &armed, isLogSync), &armed)
	armed.Store(false)
	for n := 1; ; n++ {
		again, err := j.Reopen()
		if errors.Is(err, ErrReopenLimit) {
			if n != maxAbandoned+1 {
				t.Errorf("spent at attempt %d", n)
			}
			return
		}
		require.NoError(t, err)
		armed.Store(true)
		if _, err := again.NextEpoch(); err == nil {
			t.Fatal("the epoch was raised on a broken disk")
		}
		<-again.fence.idle() // another call may be in progress
		armed.Store(false)
		j = again
	}
}

// The volume is not reopened while a call of the failed journal may still reach the disk.
func TestReopenWaitsForHangingCalls(t *testing.T) {
	var armed atomic.Bool
	j := failedJournal(t, failingSyncs(&armed), &armed)
	armed.Store(false)
	j.fence.mu.idle = make(chan struct{}) // simulate a call in progress
	_, err := j.Reopen()
	require.ErrorContains(t, err, ErrDiskHung.Error())
	close(j.fence.mu.idle)
	again, err := j.Reopen()
	require.NoError(t, err)
	closeNow(t, again)
}

// A dismantled journal leaks no goroutines.
func TestDismantled(t *testing.T) {
	others := goleak.IgnoreCurrent()
	var armed atomic.Bool
	j := failedJournal(t, failingSyncs(&armed), &armed)
	armed.Store(false)
	again, err := j.Reopen()
	require.NoError(t, err)
	j.Dismantle()
	if got := contents(t, again); got != "a=reported b=unsynced" {
		t.Errorf("the rows are %q", got)
	}
	closeNow(t, again)
	goleak.VerifyNone(t, others)
}

// The first reader of a table blocks at the fence, and the second waits for the first inside Pebble. The leak check
// of TestMain must accept both.
func TestReadersOfAFailedJournalReturn(t *testing.T) {
	j := openMem(t, vfs.NewMem())
	key := []byte{corePrefix, 'a'}
	require.NoError(t, j.db.Set(key, nil, nil))
	require.NoError(t, j.db.Flush())
	j.fail(errGone)
	for range 2 {
		require.ErrorContains(t, j.runUntilFailure(func() error {
			_, _, err := j.db.Get(key)
			return err
		}), errGone.Error())
	}
	require.ErrorContains(t, j.Close(), errGone.Error())
}
