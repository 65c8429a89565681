package digest

import (
	"github.com/distributedstorage/ds/internal/kv"
)

// Digest is a checksum over the records of one partition. Two copies with equal digests have equal
// records, except with a chance of 1 in 2^64. It is a sum of hashes, so records can be added and
// removed in any order. It covers what was written: version, kind, expiry and checksum. A record
// that expires stays in it until it is removed.
type Digest struct {
	Sum     uint64
	Records uint32 // with tombstones (records of deletes)
	Live    uint32
}

// Item is what one record adds to the sum: the XXH3 hash of its hash, database and encoded head.
func Item(db kv.DB, hash kv.Hash, h kv.Head) uint64 {
	expiry := uint64(h.Expiry)
	return hash41(
		uint64(hash),
		uint64(db)|h.Version.Seq<<16,
		h.Version.Seq>>48|uint64(h.Version.Router)<<16|expiry<<32,
		expiry>>32|h.Checksum<<32,
		h.Checksum>>32|uint64(h.Length)<<32,
		uint64(h.Kind),
	)
}

// Add adds a record. If h is no record, it adds nothing.
func (d *Digest) Add(db kv.DB, hash kv.Hash, h kv.Head) {
	if !h.Exists() {
		return
	}
	d.Sum += Item(db, hash, h)
	d.Records++
	if h.Kind == kv.Live {
		d.Live++
	}
}

// Remove takes out a record that was added before.
func (d *Digest) Remove(db kv.DB, hash kv.Hash, h kv.Head) {
	if !h.Exists() {
		return
	}
	d.Sum -= Item(db, hash, h)
	d.Records--
	if h.Kind == kv.Live {
		d.Live--
	}
}
