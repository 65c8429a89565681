package valuelog

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Entries survive encoding and compression. The first version is encoded in full, and the second as a
// delta.
func TestChunkRoundTrip(t *testing.T) {
	head := kv.Head{Version: kv.Version{Seq: 5<<48 + 7, Router: 300}, Kind: kv.Live, Expiry: 1_700_000_000_000, Length: 100, Checksum: 42}
	next := head
	next.Version.Seq++
	var both encoder
	for _, h := range []kv.Head{head, next} {
		both.add(&entry{op: opRecord, db: 3, key: []byte("ab"), head: h})
	}
	whole, err := decompressChunk(compressChunk(nil, both.buf))
	require.NoError(t, err)
	var e entry
	list := decoder{rest: whole}
	for _, want := range []kv.Head{head, next} {
		if !list.next(&e) || e.head != want || e.db != 3 || string(e.key) != "ab" {
			t.Fatalf("read %+v, want %+v", e, want)
		}
	}
	if list.next(&e) || list.bad {
		t.Error("there is more than was written")
	}
}
