package archive

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/kv"
)

// overheadBytes is the memory for a record in a batch, without its key and value.
const overheadBytes = 200

// batch holds the newest record of each key in memory.
type batch struct {
	records []*record // in the order of their keys' arrival
	byName  map[recordName]*record
	bytes   int
}

type recordName struct {
	db  kv.DB
	key string
}

func (b *batch) find(db kv.DB, key []byte) *record { return b.byName[recordName{db, string(key)}] }

// add copies a record whose value is in memory.
func (b *batch) add(r *record) {
	kept := b.find(r.DB, r.Key)
	if kept == nil {
		if kept = new(record); b.byName == nil {
			b.byName = map[recordName]*record{}
		}
		kept.DB, kept.Key = r.DB, bytes.Clone(r.Key)
		b.byName[recordName{r.DB, string(r.Key)}], b.records = kept, append(b.records, kept)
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
