package valuelog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/delta"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// The segments' live counters match the keydir, including after recovery.
func TestSegmentLiveCounts(t *testing.T) {
	fs, rng, version, compacted := vfs.NewMem(), rand.New(rand.NewPCG(1, 2)), uint64(0), false
	for range 1 + require.Seeds(t, 4) {
		s, err := Open("volume", Options{FS: fs, Synchronous: true, SegmentSize: 16 << 10})
		require.NoError(t, err)
		checkCounts(t, s)
		for range 2000 {
			version++
			w := replica.Write{Key: fmt.Append(nil, rng.IntN(200)), Value: storetest.DrawValue(rng)}
			w.Head = kv.Head{Version: kv.Version{Seq: version}, Kind: kv.Live, Length: uint32(len(w.Value))}
			w.Head.Checksum = kv.Checksum(kv.Live, 0, w.Value)
			require.Success(t)(s.Apply([]replica.Write{w}, make([]replica.Outcome, 1)))
			require.Success(t)(s.Remove(0, fmt.Append(nil, rng.IntN(2000))))
		}
		checkCounts(t, s)
		compacted = compacted || s.log.pool.generation > uint32(len(s.log.segments))
		require.NoError(t, s.Close())
	}
	if !compacted {
		t.Error("no segment was compacted")
	}
}

// CheckCounts compares the counters of the segments and the deltas with the keydir.
func (s *Store) CheckCounts(t *testing.T) {
	t.Helper()
	checkCounts(t, s)
	edited, total, bySegment := 0, int64(0), make([]int64, len(s.log.segments))
	for p := range kv.Partition(kv.Partitions) {
		for it := s.keydir.Seek(p, kv.Cursor{Hash: p.First()}); it.Next(); {
			if d := s.log.deltas.find(it.At()); d != nil {
				require.Equal(t, len(d) <= delta.Limit(int(it.Head().Length)), true)
				edited, total = edited+1, total+measureDelta(d)
				bySegment[it.At().Segment] += measureDelta(d)
			}
		}
	}
	require.Equal(t, len(s.log.deltas.byBase), edited)
	require.Equal(t, s.log.deltas.memory, total)
	for i, g := range s.log.segments {
		if g != nil {
			require.Equal(t, g.deltaMemory, bySegment[i])
		}
	}
}

// DeltaMemory returns the memory of the deltas, in bytes.
func (s *Store) DeltaMemory() int64 { return s.log.deltas.memory }

// LogBytes returns the bytes written to the segments.
func (s *Store) LogBytes() int64 { return s.log.used }

func checkCounts(t *testing.T, s *Store) {
	t.Helper()
	live, blocks := make([]int64, len(s.log.segments)), make([][]uint16, len(s.log.segments))
	for i, g := range s.log.segments {
		if g != nil {
			blocks[i] = make([]uint16, len(g.blocks))
		}
	}
	for p := range kv.Partition(kv.Partitions) {
		for it := s.keydir.Seek(p, kv.Cursor{Hash: p.First()}); it.Next(); {
			if at := it.At(); at.Segment != 0 {
				live[at.Segment] += recordSize(it.Key(), it.Head())
				blocks[at.Segment][at.Offset/blockSize]++
			}
		}
	}
	var tails int64
	for i, g := range s.log.segments {
		if g != nil && g != s.log.active {
			tails += g.tailBytes()
		}
		if g != nil && g.end > g.size {
			t.Errorf("segment %d ends at %d, beyond its %d allocated bytes", g.generation, g.end, g.size)
		}
		if g != nil && (g.live != live[i] || !slices.Equal(g.blocks, blocks[i])) {
			t.Errorf("segment %d counts %d bytes, it has %d; by block %v, it has %v", g.generation, g.live, live[i], g.blocks, blocks[i])
		}
	}
	require.Equal(t, s.log.tails, tails)
	if m := &s.maintenance; m.compactor.current != nil && m.compactor.current.segment.generation >= m.checkpointer.replayFrom {
		t.Errorf("segment %d is being compacted, but recovery would replay it", m.compactor.current.segment.generation)
	}
}
