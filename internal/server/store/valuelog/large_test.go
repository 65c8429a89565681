//go:build !race

package valuelog_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// presence reports which of the records the store holds. A record that is neither intact nor absent fails
// the test.
func presence(t *testing.T, s *valuelog.Store, name string, writes []replica.Write) (stored []bool) {
	t.Helper()
	for i := range writes {
		w := &writes[i]
		h, value, _, status := s.Read(0, w.Key, nil)
		switch {
		case status == wire.StatusNone:
			stored = append(stored, false)
		case status == wire.StatusOK && h == w.Head && bytes.Equal(value, w.Value):
			stored = append(stored, true)
		default:
			t.Fatalf("%s: %q is neither intact nor absent: status %d, %d bytes", name, w.Key, status, len(value))
		}
	}
	return stored
}

// A batch much larger than a segment takes several writes. It is still atomic across a power loss.
func TestPowerCutInsideALargeBatch(t *testing.T) {
	c, fs := newCrashRecorder(1)
	c.arm(false)
	s := open(t, fs)
	batch := []replica.Write{live("a", noise(400<<10, 1), 1), live("b", noise(300<<10, 2), 1), live("c", []byte("c"), 1)}
	c.arm(true)
	lsn := apply(t, s, batch...)
	if synced, err := s.Sync(); err != nil || synced != lsn {
		t.Fatal(synced, err)
	}
	c.setSynced(lsn)
	for i := range uint64(20) {
		apply(t, s, live("small", make([]byte, 3000), i+2))
	}
	c.arm(false)
	require.NoError(t, s.Close())
	before, after := 0, 0
	for _, cut := range c.cuts {
		s := open(t, cut.fs)
		stored := presence(t, s, cut.what, batch)
		storetest.Check(t, s)
		switch {
		case stored[0] != stored[1] || stored[0] != stored[2]:
			t.Fatalf("%s: %v of the batch are present", cut.what, stored)
		case !stored[0] && cut.synced >= lsn:
			t.Fatalf("%s: it was synced, and is gone", cut.what)
		case stored[0]:
			after++
		default:
			before++
		}
		require.NoError(t, s.Close())
	}
	if before == 0 || after == 0 {
		t.Fatalf("%d cuts before the batch, %d after: too few to prove anything", before, after)
	}
}

// preallocatingFS gives a new file its size at once. MemFS would grow it byte by byte.
type preallocatingFS struct{ vfs.FS }

type preallocatingFile struct{ vfs.File }

func (p preallocatingFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := p.FS.OpenReadWrite(name, c, o...)
	return preallocatingFile{f}, err
}

func (f preallocatingFile) Preallocate(offset, length int64) (err error) {
	if offset == 0 {
		_, err = f.Write(make([]byte, length))
	}
	return err
}

// A value of the maximum size survives a power loss if and only if it was synced.
//
//test:large
func TestLargestValue(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := openAt(t, "volume", valuelog.Options{FS: preallocatingFS{mem}, Synchronous: true})
	batch := []replica.Write{live("largest", noise(wire.MaxRecord, 3), 1), live("small", []byte("x"), 1)}
	apply(t, s, batch...)
	lost := crashfs.Synced(mem)
	require.Success(t)(s.Sync())
	kept := crashfs.Synced(mem)
	require.NoError(t, s.Close())
	for i, fs := range []vfs.FS{lost, kept} {
		s := open(t, fs)
		if stored := presence(t, s, "after a power cut", batch); stored[0] != stored[1] || stored[0] != (i == 1) {
			t.Errorf("%d: %v of the batch are present", i, stored)
		}
		require.NoError(t, s.Close())
	}
}

// Under overwrites and deletes, the files stay within twice the live data plus a few segments.
func TestSpaceAmplification(t *testing.T) {
	for _, keys := range []int{1, 50, 1000} {
		for _, length := range []int{10, 1000, 9000} {
			fs, rng := vfs.NewMem(), rand.New(rand.NewPCG(1, 1))
			s := open(t, fs)
			writes := require.Seeds(t, 4000)
			for i := range writes {
				apply(t, s, live(fmt.Sprint(rng.IntN(keys)), noise(length, byte(i)), uint64(i+1)))
				if i%100 > 0 {
					continue
				}
				live, _ := s.Totals()
				needed := int64(live) * int64(length+60)
				if took := size(t, fs); took > 2*needed+16*small.SegmentSize+int64(8*length) {
					t.Fatalf("%d records of %d bytes take %d after %d writes", live, length, took, i+1)
				}
			}
			storetest.Check(t, s)
			require.Success(t)(s.Flush(0, live("", nil, uint64(writes)).Head.Version))
			for range 5000 {
				s.Capacity()
			}
			// Segments were larger while more data was live. The active, the next and one spare segment
			// remain.
			if took := size(t, fs); took > 16*small.SegmentSize+int64(8*length)+int64(3*keys*length/16) {
				t.Errorf("%d records of %d bytes take %d once they are gone", keys, length, took)
			}
			require.NoError(t, s.Close())
		}
	}
}

// The checkpoint shrinks after its keys are removed, even without further writes.
func TestCheckpointShrinks(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, fs)
	checkpointSize := func() int64 {
		s.Capacity()
		info, err := fs.Stat("volume/heads")
		require.NoError(t, err)
		return info.Size()
	}
	n, was := 0, checkpointSize()
	for ; was < 16*small.SegmentSize || checkpointSize() == was; n++ { // until a checkpoint has just completed
		was = checkpointSize()
		apply(t, s, live(fmt.Sprint("a key of some length ", n), noise(200, byte(n)), uint64(n+1)))
	}
	require.Success(t)(s.Flush(0, live("", nil, uint64(n+1)).Head.Version))
	require.Eventually(t, "a small checkpoint", func() bool { return checkpointSize() < 2*small.SegmentSize })
	require.NoError(t, s.Close())
	s = open(t, fs)
	if n, _ := s.Totals(); n != 0 {
		t.Errorf("%d keys have come back", n)
	}
	require.NoError(t, s.Close())
}

func size(t testing.TB, fs vfs.FS) (bytes int64) {
	t.Helper()
	volumes, err := fs.List("")
	require.NoError(t, err)
	for _, v := range volumes {
		names, err := fs.List(v)
		require.NoError(t, err)
		for _, name := range names {
			if info, err := fs.Stat(fs.PathJoin(v, name)); err == nil {
				bytes += info.Size()
			}
		}
	}
	return bytes
}
