package replica

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// maxCheckedRecords is the size of the largest partition whose digest is checked. A larger one would block
// requests for too long.
const maxCheckedRecords = 1 << 16

// checkNextDigest checks invariant 8 for one partition, round robin, by recomputing its digest from the
// records. A mismatch panics, because comparisons with other replicas would then say nothing about the
// stored data.
func (r *Replica) checkNextDigest() {
	p, kept := r.nextDigestToCheck()
	if kept.Records > maxCheckedRecords {
		return
	}
	if made := r.computeDigest(p); made != kept {
		panicInvariant(8, "partition %d has digest %+v, its records %+v", p, kept, made)
	}
}

// nextDigestToCheck returns the next partition and its maintained digest. It skips up to 256 empty
// partitions.
func (r *Replica) nextDigestToCheck() (p kv.Partition, kept digest.Digest) {
	const near = 256
	for range near {
		p = r.nextCheck
		r.nextCheck = (r.nextCheck + 1) % kv.Partitions
		if kept = r.store.Digest(p); kept != (digest.Digest{}) {
			break
		}
	}
	return p, kept
}

// computeDigest computes a partition's digest from its records.
func (r *Replica) computeDigest(p kv.Partition) (d digest.Digest) {
	at := kv.Cursor{Hash: p.First()}
	for {
		page, more, _ := r.store.Scan(p, at, r.samplePage[:0], maxPage)
		r.samplePage = page[:0]
		var e wire.Entry
		for rest, ok := wire.NextEntry(page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			at = kv.Cursor{DB: e.DB, Hash: kv.HashKey(e.DB, e.Key), Key: e.Key}
			d.Add(e.DB, at.Hash, e.Head)
		}
		if !more {
			return d
		}
		at.Key = append([]byte(nil), at.Key...) // the next Scan overwrites the page
	}
}
