package valuelog_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// noCacheFS is a file system on which RWF_NOWAIT reads always fail, as on some real ones.
type noCacheFS struct{ vfs.FS }

type noCacheFile struct{ vfs.File }

func (d noCacheFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, o...)
	return noCacheFile{f}, err
}

func (noCacheFile) Fd() uintptr { return 1 << 30 } // an invalid descriptor

// TestDeferredReads interleaves deferred reads with overwrites and compaction. Each result must match the
// model at the time the read completes.
func TestDeferredReads(t *testing.T) {
	t.Parallel()
	for _, values := range []int64{-1, 256 << 10} {
		s := openAt(t, t.TempDir(), valuelog.Options{FS: noCacheFS{vfs.Default}, SegmentSize: 16 << 10, Synchronous: true, CacheBytes: values})
		model, r := memstore.New(), rand.New(rand.NewPCG(5, 6))
		type read struct {
			key  []byte
			from *replica.Fetch
		}
		var pending []read
		deferred, retry := 0, 0
		for version := range require.Seeds(t, uint64(6000)) {
			key := fmt.Append(nil, r.IntN(1000))
			w := live(string(key), noise(r.IntN(1000), byte(version)), version+1)
			if r.IntN(4) == 0 {
				w = live(string(key), storetest.DrawValue(r), version+1)
			}
			var a, b [1]replica.Outcome
			_, err := s.Apply([]replica.Write{w}, a[:])
			if _, modelErr := model.Apply([]replica.Write{w}, b[:]); err != nil || modelErr != nil || a != b {
				t.Fatal(err, modelErr, a, b)
			}
			pending = append(pending, read{fmt.Append(nil, r.IntN(1000)), &replica.Fetch{}})
			i := r.IntN(len(pending))
			next := pending[i]
			head, got, _, status := s.TryRead(0, next.key, []byte("before"), next.from)
			if status == replica.StatusDeferred {
				deferred++
				if version%3 == 0 {
					next.from.Run()
					retry++
				}
				continue
			}
			pending[i] = pending[len(pending)-1]
			pending = pending[:len(pending)-1]
			wantHead, want, _, wantStatus := model.Read(0, next.key, []byte("before"))
			if status != wantStatus || head != wantHead || !bytes.Equal(got, want) {
				t.Fatalf("version %d: key %s has status %d, %d bytes; want %d, %d bytes", version, next.key, status, len(got), wantStatus, len(want))
			}
		}
		if require.IsFullScale(t) && min(deferred, retry) < 500 {
			t.Errorf("%d reads were deferred, %d values were read", deferred, retry)
		}
		require.NoError(t, s.Close())
	}
}

// After Open, warm-up has all intact values in memory. A synchronous store warms up through Maintain.
func TestWarmup(t *testing.T) {
	for _, synchronous := range []bool{true, false} {
		t.Run(fmt.Sprint("manual=", synchronous), func(t *testing.T) { testWarmup(t, synchronous) })
	}
}

func testWarmup(t *testing.T, synchronous bool) {
	dir, o := "volume", valuelog.Options{FS: noCacheFS{vfs.NewMem()}, SegmentSize: 16 << 10, Synchronous: true}
	s := openAt(t, dir, o)
	const keys = 3000
	for i := range keys * 2 {
		w := live(fmt.Sprint(i%keys), noise(1+i%500, byte(i)), uint64(i+1))
		apply(t, s, w)
	}
	file, at := s.Locate(0, []byte("7"))
	require.NoError(t, s.Close())
	require.NoError(t, storetest.Damage(o.FS, file, int(at), []byte("rot")))
	o.Synchronous = synchronous
	s = openAt(t, dir, o)
	defer s.Close()
	for synchronous && s.Maintain() != replica.NoMaintenance {
	}
	for i := range keys {
		want := wire.StatusOK
		if i == 7 {
			want = replica.StatusDeferred
		}
		if _, _, _, status := s.TryRead(0, fmt.Append(nil, i), nil, &replica.Fetch{}); status != want {
			t.Fatalf("key %d has status %d, want %d", i, status, want)
		}
	}
}

// A value beyond the end of a truncated file is reported as corrupt.
func TestTruncatedSegment(t *testing.T) {
	dir := t.TempDir()
	s := openAt(t, dir, valuelog.Options{})
	defer s.Close()
	apply(t, s, live("a", make([]byte, 100), 1))
	if _, _, _, status := s.Read(0, []byte("a"), nil); status != wire.StatusOK {
		t.Fatalf("status %d", status)
	}
	file, _ := s.Locate(0, []byte("a"))
	if filepath.Dir(file) != dir {
		t.Fatalf("the value is in %q", file)
	}
	require.NoError(t, os.Truncate(file, 0))
	from := &replica.Fetch{}
	if _, _, _, status := s.TryRead(0, []byte("a"), nil, from); status != replica.StatusDeferred {
		t.Errorf("status %d before the disk was asked", status)
	}
	from.Run()
	if _, _, _, status := s.TryRead(0, []byte("a"), nil, from); status != wire.StatusCorrupt || s.CorruptCount() != 1 {
		t.Errorf("status %d of a value that is gone", status)
	}
}

// Written values get cached even if more writes follow before FillCache is called.
func TestWrittenValuesAreCached(t *testing.T) {
	s := openAt(t, t.TempDir(), valuelog.Options{FS: noCacheFS{vfs.Default}, Synchronous: true})
	defer s.Close()
	var small []replica.Write
	for round := range 6 {
		var batch []replica.Write
		for range 40 {
			w := live(fmt.Sprint(len(small)), noise(1+len(small), byte(len(small))), uint64(len(small)+1))
			small, batch = append(small, w), append(batch, w)
		}
		if round%2 == 1 { // large values bypass the frame buffer
			batch = slices.Insert(batch, 20, live(fmt.Sprint("long", round), noise(100_000, 1), 1))
		}
		require.Success(t)(s.Apply(batch, make([]replica.Outcome, len(batch))))
	}
	for _, w := range slices.Backward(small) {
		if _, got, _, status := s.TryRead(0, w.Key, nil, &replica.Fetch{}); status != wire.StatusOK || !bytes.Equal(got, w.Value) {
			t.Fatalf("key %s has status %d", w.Key, status)
		}
	}
}
