package digest

import (
	"github.com/distributedstorage/ds/internal/kv"
)

// Digest is a checksum over the records of one partition. Two replicas with equal digests hold equal
// records, except with a probability of 1 in 2^64. It is a sum of hashes, so records can be added and
// removed in any order. It covers version, kind, type, expiry and checksum. An expired record stays in the
// digest until it is removed.
type Digest struct {
	Sum     uint64
	Records uint32 // includes tombstones
	Live    uint32
}

// Item returns a record's contribution to the sum: the XXH3 hash of its key hash, database and encoded
// head.
func Item(db kv.DB, hash kv.Hash, h kv.Head) uint64 {
	expiry := uint64(h.Expiry)
	return hash41(
		uint64(hash),
		uint64(db)|h.Version.Seq<<16,
		h.Version.Seq>>48|uint64(h.Version.Router)<<16|expiry<<32,
		expiry>>32|h.Checksum<<32,
		h.Checksum>>32|uint64(h.Length)<<32,
		uint64(h.KindByte()),
	)
}

// Add adds a record. It does nothing if h denotes a missing record.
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

// Remove subtracts a record that was previously added.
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
