package dump

import (
	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

func init() {
	commandsByType[kv.TypeStream] = Commands{
		Shape: Sequence, Form: Rows, Stage: StageQueues,
		Length: "XLEN", add: []string{"DS", "XLOAD"}, ChecksAdds: true, // it checks the order of the IDs
		count: countEntries, export: (*commandWriter).writeStream, Hash: hashRow,
	}
}

func countEntries(m *Member) int64 {
	if m.Row.Kind() == rdb.RowEntry {
		return 1
	}
	return 0
}

// hashRow returns a row's part of the digest and of the volatile hash. The digest covers only what Redis
// replicates and every version has: entries, the last ID, groups, and pending entries with their owners.
// Redis does not replicate a new consumer or a repeated delivery in every case.
func hashRow(m *Member) (digest, volatile uint64) {
	hash := func(words ...[]byte) (sum uint64) {
		for _, word := range words {
			sum = xxh3.HashSeed(word, sum)
		}
		return sum
	}
	row := m.Row
	switch row.Kind() {
	case rdb.RowStream:
		return hash(row[0], row[3]), 0
	case rdb.RowGroup:
		return hash(row[:3]...), 0
	case rdb.RowPending:
		return hash(row[:3]...), hash(row[1], row[2], row[5])
	case rdb.RowConsumer:
		return 0, hash(row[:3]...)
	case rdb.RowRetention:
		return 0, hash(row...)
	case rdb.RowPair, rdb.RowCounters: // a pair comes with an entry, and expires by itself
		return 0, 0
	}
	return hash(row...), 0
}
