package pages

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// An anchor is a tree's record in kv.Anchors. It lists the keys that may hold the tree, which is how the
// collector finds out whether the tree is still in use. This is a disk format:
//
//	anchor  | unique ID (8 bytes) | key | key | …
//	key     | database (2 bytes) | length (uvarint) | name |
//
// A transaction that moves a tree writes an anchor with both keys while it holds their locks, and then
// commits. So the anchor is right whether or not the commit succeeds. The ID makes each such write visible to
// the collector, which deletes an anchor only if it is unchanged.
//
// Rejected: writing the anchor in the transaction itself, which learns the tree only after locking its keys.

func (m *Manager) writeAnchor(t *task, id tree.ID, flags command.Flag, growth kv.Growth, keys ...Key) fault.Kind {
	value := binary.BigEndian.AppendUint64(nil, uint64(m.newID()))
	for _, key := range keys {
		value = binary.AppendUvarint(binary.BigEndian.AppendUint16(value, uint16(key.DB)), uint64(len(key.Name)))
		value = append(value, key.Name...)
	}
	_, k := m.do(t, step.Input{Cmd: command.PutHidden, Args: command.Args{Flags: flags, N: int64(growth), Value: value}, DB: kv.Anchors, Key: id.Key()})
	return withoutEffect(k)
}

// AnchorKeys returns the keys that an anchor lists.
func AnchorKeys(anchor []byte) (keys []Key) {
	for b := anchor[8:]; len(b) > 0; {
		length, n := binary.Uvarint(b[2:])
		end := 2 + n + int(length)
		keys, b = append(keys, Key{kv.DB(binary.BigEndian.Uint16(b)), b[2+n : end]}), b[end:]
	}
	return keys
}
