package valuelog_test

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

func isSync(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log")
}

func isWrite(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileWriteAt && strings.HasSuffix(op.Path, ".log")
}

var errDisk = errors.New("the disk is broken")

// faultInjector fails the selected file operations while broken is set.
type faultInjector struct {
	which  func(errorfs.Op) bool
	with   error
	broken atomic.Bool
}

func (b *faultInjector) String() string { return "breakable" }

func (b *faultInjector) MaybeError(op errorfs.Op) error {
	if b.broken.Load() && b.which(op) {
		return b.with
	}
	return nil
}

// After a failed write or fsync of the log, the store rejects all calls. Reopened, it has everything that
// was synced before.
func TestDiskErrorIsFinal(t *testing.T) {
	for name, which := range map[string]func(errorfs.Op) bool{"fsync": isSync, "write": isWrite} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewCrashableMem()
			disk := &faultInjector{which: which, with: errDisk}
			s := open(t, errorfs.Wrap(mem, disk))
			apply(t, s, live("a", []byte("synced"), 1))
			require.Success(t)(s.Sync())
			disk.broken.Store(true)
			_, err := s.Apply([]replica.Write{live("a", []byte("lost"), 2)}, make([]replica.Outcome, 1))
			if err == nil {
				_, err = s.Sync()
			}
			require.ErrorContains(t, err, errDisk.Error())
			disk.broken.Store(false) // the error is permanent
			if _, err := s.Sync(); err == nil {
				t.Fatal("the second Sync succeeds")
			}
			if _, err := s.Apply([]replica.Write{live("b", nil, 3)}, make([]replica.Outcome, 1)); err == nil {
				t.Fatal("Apply succeeds after a failed Sync")
			}
			if err := s.SetIdentity(s.Identity()); err == nil {
				t.Fatal("SetIdentity succeeds after a failed Sync")
			}
			if _, _, _, status := s.Read(0, []byte("a"), nil); status != wire.StatusFailed {
				t.Fatalf("Read: status %d", status)
			}
			require.NoError(t, s.Close())
			retry := open(t, crashfs.Synced(mem))
			if _, value, _, status := retry.Read(0, []byte("a"), nil); status != wire.StatusOK || string(value) != "synced" {
				t.Fatalf("after reopening: %q, status %d", value, status)
			}
			require.NoError(t, retry.Close())
		})
	}
}

func TestLocked(t *testing.T) {
	for name, fs := range map[string]vfs.FS{"memory": vfs.NewMem(), "disk": nil} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "volume")
			s := openAt(t, dir, valuelog.Options{FS: fs})
			if _, err := valuelog.Open(dir, valuelog.Options{FS: fs}); !errors.Is(err, store.ErrLocked) || !strings.Contains(err.Error(), dir) {
				t.Errorf("the second Open: %v", err)
			}
			id := s.Identity()
			require.NoError(t, s.Close())
			s = openAt(t, dir, valuelog.Options{FS: fs})
			require.Equal(t, s.Identity(), id)
			require.NoError(t, s.Close())
		})
	}
}

func TestOpenErrors(t *testing.T) {
	file := require.WriteTempFile(t, "not a folder")
	_, err := valuelog.Open(filepath.Join(file, "volume"), valuelog.Options{})
	require.ErrorContains(t, err, "mount") // Open below a file
	mem := vfs.NewMem()
	db, err := pebble.Open("volume", &pebble.Options{FS: mem})
	require.NoError(t, err)
	require.NoError(t, errors.Join(db.Set([]byte("x"), nil, pebble.Sync), db.Close()))
	if _, err = valuelog.Open("volume", valuelog.Options{FS: mem}); err == nil || !strings.Contains(err.Error(), "before release 0.1.0") || !strings.Contains(err.Error(), "in sync (DS SERVERS), empty it") {
		t.Errorf("Open of an older volume: %v", err)
	}
}

// TestBitFlips corrupts synced data in a closed volume. A corrupt value is detected on read and can be
// rewritten. Corrupt metadata makes Open fail.
func TestBitFlips(t *testing.T) {
	for _, c := range []struct {
		name    string
		pattern string
		refused bool
	}{{"value", "the value of a", false}, {"head", "the key of a", true}} {
		t.Run(c.name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := open(t, mem)
			good := live("the key of a", []byte("the value of a"), 1)
			apply(t, s, good)
			require.Success(t)(s.Sync())
			apply(t, s, live("b", nil, 1))
			require.NoError(t, s.Close())
			flip(t, mem, c.pattern)
			o := small
			o.FS = mem
			s, err := valuelog.Open("volume", o)
			if c.refused {
				if !errors.Is(err, store.ErrDamaged) || !strings.Contains(err.Error(), "in sync (DS SERVERS), empty it") {
					t.Fatalf("Open: %v", err)
				}
				return
			} else if err != nil {
				t.Fatal(err)
			}
			if _, got, _, status := s.Read(0, good.Key, nil); status != wire.StatusCorrupt || len(got) != 0 || s.CorruptCount() != 1 {
				t.Fatalf("status %d, %d bytes, %d corrupt", status, len(got), s.CorruptCount())
			}
			out := make([]replica.Outcome, 1)
			if _, err := s.Apply([]replica.Write{good}, out); err != nil || out[0].Code != wire.Applied {
				t.Fatalf("outcome %+v, %v", out[0], err)
			}
			if _, got, _, status := s.Read(0, good.Key, nil); status != wire.StatusOK || !bytes.Equal(got, good.Value) || s.CorruptCount() != 0 {
				t.Fatalf("after the repair: status %d, %d corrupt", status, s.CorruptCount())
			}
			require.NoError(t, s.Close())
		})
	}
}

// TestTruncatedLog cuts off the last synced record. Open must fail, or report an older LSN. In particular,
// it must not report the LSN of a fresh checkpoint while replay restores an older record of the key.
func TestTruncatedLog(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := open(t, mem)
	defer s.Close()
	version := uint64(0)
	write := func(key string, size int) replica.LSN {
		version++
		return apply(t, s, live(key, make([]byte, size), version))
	}
	for i := range 20 {
		write("large", int(small.SegmentSize)) // the next write rotates the log, and sometimes starts a checkpoint
		write("a", 1)
		lsn, newest := write("a", 1), version
		require.Success(t)(s.Sync())
		write("b", 1) // completes the checkpoint
		left := crashfs.Synced(mem)
		name, at := s.Locate(0, []byte("a"))
		require.NoError(t, crashfs.Replace(left, "volume", name, crashfs.Content(left, name)[:at]))
		o := small
		o.FS = left
		cut, err := valuelog.Open("volume", o)
		if errors.Is(err, store.ErrDamaged) {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		if h, _ := cut.Head(0, []byte("a")); cut.LSN() >= lsn && h.Version.Seq != newest {
			t.Errorf("%d: apply sequence %d without the record of %d", i, cut.LSN(), lsn)
		}
		require.NoError(t, cut.Close())
	}
}

// flip flips a bit in the second byte of pattern, in the segment that contains it.
func flip(t *testing.T, mem *vfs.MemFS, pattern string) {
	t.Helper()
	names, err := mem.List("volume")
	require.NoError(t, err)
	for _, name := range names {
		name = mem.PathJoin("volume", name)
		if data := crashfs.Content(mem, name); crashfs.IsLog(name) && bytes.Contains(data, []byte(pattern)) {
			data[bytes.Index(data, []byte(pattern))+1] ^= 4
			require.NoError(t, crashfs.Replace(mem, "volume", name, data))
			return
		}
	}
	t.Fatalf("%q is in no segment", pattern)
}

// While no segment can be allocated, new records are refused. Deleting records gradually frees space,
// because compaction recycles segments without allocating.
func TestCompactionOnFullDisk(t *testing.T) {
	disk := &faultInjector{with: syscall.ENOSPC, which: func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFilePreallocate || op.Kind == errorfs.OpCreate
	}}
	s := open(t, errorfs.Wrap(vfs.NewMem(), disk))
	value := noise(1000, 1)
	out := make([]replica.Outcome, 1)
	write := func(i, version int) wire.Outcome {
		require.Success(t)(s.Apply([]replica.Write{live(fmt.Sprint(i), value, uint64(version))}, out))
		return out[0].Code
	}
	for i := range 200 {
		write(i, 1+i%2)
	}
	disk.broken.Store(true)
	accepted := 0
	for ; write(1000+accepted, 2) == wire.Applied; accepted++ {
		if accepted > 100 {
			t.Fatal("the full disk accepts every write")
		}
	}
	require.Eventually(t, "capacity for deletes only", func() bool { return s.Capacity().Accepts == wire.CapacityLow })
	require.Success(t)(s.Flush(0, kv.Version{Seq: 1})) // removes every other record
	for i := range 50 {
		for n := 0; write(2000+i, 2) != wire.Applied; n++ {
			if s.Capacity(); n > 100 {
				t.Fatalf("deletes freed no space for record %d", i)
			}
		}
	}
	storetest.Check(t, s)
	require.NoError(t, s.Close())
}
