package archive

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/kv"
)

// overheadBytes is the memory for a record in a batch, without its key and value.
const overheadBytes = 200

// batch holds the newest whole record and the newest renewal of each key in memory.
type batch struct {
	records []*record // in the order of their keys' arrival
	byName  map[batchName]*record
	bytes   int
}

type recordName struct {
	db  kv.DB
	key string
}

type batchName struct {
	recordName
	renewal bool
}

func (b *batch) find(db kv.DB, key []byte, renewal bool) *record {
	return b.byName[batchName{recordName{db, string(key)}, renewal}]
}

// add copies a record whose value is in memory.
func (b *batch) add(r *record) {
	kept := b.find(r.DB, r.Key, r.Renewal)
	if kept == nil {
		if kept = new(record); b.byName == nil {
			b.byName = map[batchName]*record{}
		}
		kept.DB, kept.Key, kept.Renewal = r.DB, bytes.Clone(r.Key), r.Renewal
		b.byName[batchName{recordName{r.DB, string(r.Key)}, r.Renewal}], b.records = kept, append(b.records, kept)
		b.bytes += overheadBytes + 2*len(r.Key)
	}
	if r.replaces(kept) {
		b.bytes -= cap(kept.value)
		kept.Head, kept.Damaged, kept.value = r.Head, r.Damaged, append(kept.value[:0], r.value...)
		b.bytes += cap(kept.value)
	}
}

func (b *batch) reset() {
	clear(b.byName)
	clear(b.records)
	b.records, b.bytes = b.records[:0], 0
}
