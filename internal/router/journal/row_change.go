package journal

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	routers "github.com/distributedstorage/ds/internal/router/raftcore"
)

// This file reads a step, which has the format of a Pebble batch, from its chunks. Pebble's own reader needs a copy of
// the step in one piece.

// rowChange is a record of a step that sets or deletes one row.
type rowChange struct {
	key []byte
	pendingRow
}

// skipHeader returns the records of a step.
func skipHeader(step routers.Chunks) routers.Span {
	records := step.Span()
	records.Cut(min(batchrepr.HeaderLen, records.Len()))
	return records
}

// cutRowChange removes the first record. ok is false if that is invalid, or does not change a single row.
func cutRowChange(records *routers.Span) (c rowChange, ok bool) {
	kind, err := records.ReadByte()
	key, hasKey := cutField(records)
	if err != nil || !hasKey {
		return c, false
	}
	c.key = key.Bytes()
	switch pebble.InternalKeyKind(kind) {
	case pebble.InternalKeyKindDelete:
		c.deletes, ok = true, true
	case pebble.InternalKeyKindSet:
		c.value, ok = cutField(records)
	}
	return c, ok
}

// cutField removes a length and the bytes that it counts, and returns those.
func cutField(records *routers.Span) (field routers.Span, ok bool) {
	length, err := binary.ReadUvarint(records)
	if err != nil || length > uint64(records.Len()) {
		return field, false
	}
	return records.Cut(int(length)), true
}
