package replica

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// sampleRecords is the largest partition that is checked. A larger one would hold up requests for
// too long.
const sampleRecords = 1 << 16

// sample checks invariant 8 for one partition, the next one each time. It computes the digest from
// the partition's records again. If the result is not the digest that is kept, comparisons with
// other copies say nothing about what is stored here, so the process stops.
func (r *Replica) sample() {
	p, kept := r.nextSample()
	if kept.Records > sampleRecords {
		return
	}
	if made := r.listed(p); made != kept {
		broke(8, "partition %d has digest %+v, its records %+v", p, kept, made)
	}
}

// nextSample is the partition whose turn it is. It skips empty ones, but not more than 256.
func (r *Replica) nextSample() (p kv.Partition, kept digest.Digest) {
	const near = 256
	for range near {
		p = r.sampled
		r.sampled = (r.sampled + 1) % kv.Partitions
		if kept = r.store.Digest(p); kept != (digest.Digest{}) {
			break
		}
	}
	return p, kept
}

// listed computes a digest from the partition's records.
func (r *Replica) listed(p kv.Partition) (d digest.Digest) {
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
