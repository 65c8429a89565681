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
	"github.com/distributedstorage/ds/internal/server/store/storetest"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// there tells which of several records a volume holds, whole; anything else fails.
func there(t *testing.T, s *valuelog.Store, what string, writes []replica.Write) (held []bool) {
	t.Helper()
	for i := range writes {
		w := &writes[i]
		h, value, _, status := s.Read(0, w.Key, nil)
		switch {
		case status == wire.StatusNone:
			held = append(held, false)
		case status == wire.StatusOK && h == w.Head && bytes.Equal(value, w.Value):
			held = append(held, true)
		default:
			t.Fatalf("%s: %q is neither there nor absent: status %d, %d bytes", what, w.Key, status, len(value))
		}
	}
	return held
}

// TestPowerCutInsideALargeBatch: a batch far above a segment is written piece by piece. Of one that
// was not synced everything is there after a power cut, or nothing.
func TestPowerCutInsideALargeBatch(t *testing.T) {
	c, fs := newCutter(1)
	c.arm(false)
	s := open(t, fs)
	batch := []replica.Write{live("a", noise(400<<10, 1), 1), live("b", noise(300<<10, 2), 1), live("c", []byte("c"), 1)}
	c.arm(true)
	lsn := apply(t, s, batch...)
	if synced, err := s.Sync(); err != nil || synced != lsn {
		t.Fatal(synced, err)
	}
	c.promised(lsn)
	for i := range uint64(20) {
		apply(t, s, live("small", make([]byte, 3000), i+2))
	}
	c.arm(false)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	before, after := 0, 0
	for _, cut := range c.cuts {
		s := open(t, cut.fs)
		held := there(t, s, cut.what, batch)
		storetest.Check(t, s)
		switch {
		case held[0] != held[1] || held[0] != held[2]:
			t.Fatalf("%s: %v of the batch are there", cut.what, held)
		case !held[0] && cut.synced >= lsn:
			t.Fatalf("%s: it was synced, and is gone", cut.what)
		case held[0]:
			after++
		default:
			before++
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if before == 0 || after == 0 {
		t.Fatalf("%d cuts before the batch, %d after: too few to prove anything", before, after)
	}
}

// TestLargestValue: it is written, moved and read as any other.
func TestLargestValue(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s, err := valuelog.Open("volume", valuelog.Options{FS: mem, Manual: true})
	if err != nil {
		t.Fatal(err)
	}
	batch := []replica.Write{live("largest", noise(wire.MaxValue, 3), 1), live("small", []byte("x"), 1)}
	apply(t, s, batch...)
	lost := crashfs.Synced(mem)
	if _, err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	kept := crashfs.Synced(mem)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for i, fs := range []vfs.FS{lost, kept} {
		s := open(t, fs)
		if held := there(t, s, "after a power cut", batch); held[0] != held[1] || held[0] != (i == 1) {
			t.Errorf("%d: %v of the batch are there", i, held)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestSizeFollowsWhatIsLive: whatever is written over or deleted, the files take no more than twice
// what is needed of them, and a few segments.
func TestSizeFollowsWhatIsLive(t *testing.T) {
	for _, keys := range []int{1, 50, 1000} {
		for _, length := range []int{10, 1000, 9000} {
			fs, rng := vfs.NewMem(), rand.New(rand.NewPCG(1, 1))
			s := open(t, fs)
			for i := range 4000 {
				apply(t, s, live(fmt.Sprint(rng.IntN(keys)), noise(length, byte(i)), uint64(i+1)))
				if i%100 > 0 {
					continue
				}
				live, _ := s.Totals()
				needed := int64(live) * int64(length+60)
				if took := size(t, fs); took > 2*needed+16*small.Segment+int64(8*length) {
					t.Fatalf("%d records of %d bytes take %d after %d writes", live, length, took, i+1)
				}
			}
			storetest.Check(t, s)
			if _, err := s.Flush(0, live("", nil, 5000).Head.Version); err != nil {
				t.Fatal(err)
			}
			for range 5000 {
				s.Room()
			}
			// Segments were larger when more was live: the latest, the next and a spare one stay.
			if took := size(t, fs); took > 16*small.Segment+int64(8*length)+int64(3*keys*length/16) {
				t.Errorf("%d records of %d bytes take %d once they are gone", keys, length, took)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestListingShrinks: the list of all keys gives its room back when they are gone, though nothing
// is written any more.
func TestListingShrinks(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, fs)
	listed := func() int64 {
		s.Room()
		info, err := fs.Stat("volume/heads")
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	n, was := 0, listed()
	for ; was < 16*small.Segment || listed() == was; n++ { // until it has just been written
		was = listed()
		apply(t, s, live(fmt.Sprint("a key of some length ", n), noise(200, byte(n)), uint64(n+1)))
	}
	if _, err := s.Flush(0, live("", nil, uint64(n+1)).Head.Version); err != nil {
		t.Fatal(err)
	}
	await(t, "a short listing", func() bool { return listed() < 2*small.Segment })
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs)
	if n, _ := s.Totals(); n != 0 {
		t.Errorf("%d keys have come back", n)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func size(t testing.TB, fs vfs.FS) (bytes int64) {
	t.Helper()
	volumes, err := fs.List("")
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range volumes {
		names, err := fs.List(v)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if info, err := fs.Stat(fs.PathJoin(v, name)); err == nil {
				bytes += info.Size()
			}
		}
	}
	return bytes
}
