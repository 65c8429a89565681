package campaign

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// TestCheckOrder gives the checker of a key's order feeds that no planted bug produces.
func TestCheckOrder(t *testing.T) {
	record := func(kind kv.Kind, seq uint64) []byte {
		var r changes.Record
		r.Key, r.Head = []byte("key"), kv.Head{Kind: kind, Version: kv.Version{Seq: seq, Router: 1}, Checksum: kv.Checksum(kind, 0, nil)}
		return r.Append(nil)
	}
	cut := func(flags changes.Flags) []byte {
		return (&changes.Cut{Flags: flags, Databases: make([]changes.Database, 1)}).Append(nil)
	}
	const revived = 3
	point := cut(changes.Complete)
	for name, c := range map[string]struct {
		feed  [][]byte
		fails bool
	}{
		"older value":                     {[][]byte{record(kv.Live, 2), point, record(kv.Live, 1)}, true},
		"older value of a deleted key":    {[][]byte{record(kv.Tombstone, 2), point, record(kv.Live, 1)}, true},
		"older deletion":                  {[][]byte{record(kv.Live, 2), point, record(kv.Tombstone, 1)}, true},
		"older deletion of deleted key":   {[][]byte{record(kv.Tombstone, 2), point, record(kv.Tombstone, 1)}, false},
		"older value in the same segment": {[][]byte{record(kv.Live, 2), record(kv.Live, 1)}, false},
		"page that a fault has revived":   {[][]byte{record(kv.Tombstone, 4), point, record(kv.Live, revived)}, false},
		"older value in a new history":    {[][]byte{record(kv.Live, 2), point, cut(changes.BeginsBase), record(kv.Live, 1)}, false},
	} {
		r := newRun(Draw(Options{First: 1, Seeds: 1, FeedOnly: true}.listSeeds()[0]), false)
		r.feed.archive.Image = sim.Image{}
		r.feed.revived = []keyVersion{{key: "key", version: kv.Version{Seq: revived, Router: 1}}}
		for _, item := range append(c.feed, cut(0)) {
			require.NoError(t, r.feed.archive.Append(item, r.feed.checkOrder))
		}
		if failed := r.out.Failure != nil; failed != c.fails {
			t.Errorf("%s: the failure is %v", name, r.out.Failure)
		}
	}
}
