package command

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// A stream has its entries in the first tree, and all other state in the second, so an empty stream exists:
//
//	entryTree  ID                       → length, field, length, value …
//	stateTree  0                        → last ID, greatest deleted ID, number of removed entries
//	           1 group                  → last delivered ID, entries read
//	           1 group 1 ID             → delivery time, delivery count, consumer
//	           1 group 2 consumer       → seen time, active time
//	           1 group 2 consumer ID    →
//
// stream_producer_format.go has the items of idempotent producers, which begin with 0 or 2.
//
// A pending entry has two items, so the ranks give its count and order both in a group and for a consumer.
// The last ID is the greater of the stored one and that of the last entry. So XADD is a single splice.
//
// A delivery is an ordinary write, and IDs rise across failovers because the last one is in the record.
// Deliveries count as draining, so a full store still takes them.
const (
	entryTree = 0
	stateTree = 1
)

var (
	streamHeaderKey = []byte{0}
	groupsPrefix    = []byte{1}
)

// stream is an open stream.
type stream struct {
	*tree.Collection
	e *Env
}

// openStream returns the record's stream. ok is false if the key has another type.
func (r *Record) openStream(e *Env) (s stream, ok bool) {
	s = stream{r.open(kv.TypeStream, e), e}
	return s, s.Collection != nil
}

// saveStream writes the stream if it has changed, and keeps the expiry.
func (r *Record) saveStream(s stream, event string) {
	if !s.Changed() {
		return
	}
	drains := s.Draining() && (r.Writes == 0 || r.Growth == kv.Drains)
	r.AddEvent(event)
	if r.PutCollection(kv.TypeStream, s.Collection); drains {
		r.Growth = kv.Drains
	}
}

// saveStreamState is saveStream for a command that changes no entry. As in Redis, WATCH ignores it.
func (r *Record) saveStreamState(s stream, event string) {
	if r.saveStream(s, event); s.Changed() {
		r.unwatchedWrites++
	}
}

// appendVarints encodes the numbers of a state item.
func appendVarints(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}

// varints decodes the result of appendVarints. Past the end it yields zeros, as for an item that is absent.
type varints []byte

func (v *varints) next() int64 {
	n, size := binary.Varint(*v)
	*v = (*v)[max(size, 0):]
	return n
}

func (v *varints) nextID() streamID { return streamID{uint64(v.next()), uint64(v.next())} }

// putState inserts or replaces an item of the state tree.
func (s stream) putState(key, value []byte) {
	if rank, _, found := s.Find(stateTree, key); found {
		s.Replace(stateTree, rank, tree.Item{Key: key, Value: value})
	} else {
		s.Insert(stateTree, rank, tree.Item{Key: key, Value: value})
	}
}

// removeState removes an item of the state tree, if it exists.
func (s stream) removeState(key []byte) {
	if rank, _, found := s.Find(stateTree, key); found {
		s.Remove(stateTree, rank, 1)
	}
}

// prefixEnd returns the rank after the last state item whose key begins with prefix.
func (s stream) prefixEnd(prefix []byte) int {
	above := bytes.Clone(prefix)
	above[len(above)-1]++ // no prefix ends with 0xff
	rank, _, _ := s.Find(stateTree, above)
	return rank
}

// prefixRanks returns the ranks [from, to) of the state items whose keys begin with prefix.
func (s stream) prefixRanks(prefix []byte) (from, to int) {
	from, _, _ = s.Find(stateTree, prefix)
	return from, max(from, s.prefixEnd(prefix))
}

// idRanks returns the ranks [from, to) of the items whose keys are prefix and an ID in [first, last].
func (s stream) idRanks(t int, prefix []byte, first, last streamID) (from, to int) {
	from, _, _ = s.Find(t, first.key(prefix))
	if t == entryTree && last == maxStreamID {
		return from, s.Len(t)
	}
	to, _, found := s.Find(t, last.key(prefix))
	return from, max(from, to+int(BoolToInt(found)))
}

// nameEnd terminates a name in a key. It sorts before all bytes of a longer name, whose zeros are escaped.
const nameEnd = "\x00\x01"

// nameKey returns a new slice with the prefix and the name, encoded so that keys sort as names do.
func nameKey(prefix, name []byte) []byte {
	key := append(make([]byte, 0, len(prefix)+len(name)+len(nameEnd)), prefix...)
	for _, c := range name {
		if key = append(key, c); c == 0 {
			key = append(key, 0xff)
		}
	}
	return append(key, nameEnd...)
}

// cutName returns a copy of the name at the start of an encoded key, and the rest of the key.
func cutName(key []byte) (name, rest []byte) {
	escaped, rest, _ := bytes.Cut(key, []byte(nameEnd))
	return bytes.ReplaceAll(escaped, []byte("\x00\xff"), []byte("\x00")), rest
}

// names iterates over the groups, the consumers of a group, or the producers: each name that follows prefix in
// a key, and the value of its first item. It reads none of their other items.
func (s stream) names(prefix []byte) iter.Seq2[[]byte, varints] {
	return func(yield func([]byte, varints) bool) {
		rank, _, _ := s.Find(stateTree, prefix)
		for {
			it, ok := s.At(stateTree, rank)
			if !ok || !bytes.HasPrefix(it.Key, prefix) {
				return
			}
			name, _ := cutName(it.Key[len(prefix):])
			if !yield(name, it.Value) {
				return
			}
			rank = max(rank+1, s.prefixEnd(nameKey(prefix, name)))
		}
	}
}

func (s stream) countNames(prefix []byte) (n int64) {
	for range s.names(prefix) {
		n++
	}
	return n
}

// streamHeader holds the counters of a stream.
type streamHeader struct {
	lastID     streamID // the greatest ID that XADD or XSETID has set
	maxDeleted streamID // the greatest ID that XDEL has removed
	added      int64    // entries ever added
}

func (s stream) readHeader() streamHeader {
	_, value, _ := s.Find(stateTree, streamHeaderKey)
	v := varints(value)
	return streamHeader{laterID(v.nextID(), s.lastEntryID()), v.nextID(), saturatingAdd(v.next(), int64(s.Len(entryTree)))}
}

// writeHeader stores h. Call it after entries were removed, and to create the stream.
func (s stream) writeHeader(h streamHeader) {
	last, deleted, removed := h.lastID, h.maxDeleted, max(0, h.added-int64(s.Len(entryTree)))
	s.putState(streamHeaderKey, appendVarints(nil, int64(last.ms), int64(last.seq), int64(deleted.ms), int64(deleted.seq), removed))
}

// create makes an empty collection a stream. It does not change an existing one.
func (s stream) create() {
	if s.Len(stateTree) == 0 {
		s.writeHeader(streamHeader{})
	}
}

// firstEntryID returns the ID of the first entry, or 0-0.
func (s stream) firstEntryID() streamID {
	it, _ := s.At(entryTree, 0)
	return idOfKey(it.Key)
}

// lastEntryID returns the ID of the last entry, or 0-0.
func (s stream) lastEntryID() streamID {
	it, _ := s.At(entryTree, s.Len(entryTree)-1)
	return idOfKey(it.Key)
}

// findEntry returns the entry with an ID.
func (s stream) findEntry(id streamID) (it tree.Item, found bool) {
	it.Key = id.key(nil)
	_, it.Value, found = s.Find(entryTree, it.Key)
	return it, found
}

// deleteEntry removes an entry, notes that in h, and reports whether the entry existed.
func (s stream) deleteEntry(id streamID, h *streamHeader) bool {
	rank, _, found := s.Find(entryTree, id.key(nil))
	if found {
		s.Remove(entryTree, rank, 1)
		h.maxDeleted = laterID(h.maxDeleted, id)
	}
	return found
}

// rankAfter returns the rank of the first entry whose ID is greater than id.
func (s stream) rankAfter(id streamID) int {
	rank, _, found := s.Find(entryTree, id.key(nil))
	return rank + int(BoolToInt(found))
}

// entrySlack is how far an entry may exceed Env.MaxValue, so that one of its values can have that size.
const entrySlack = 64 << 10

// entrySize returns an upper bound on the encoded size of an entry's fields and values.
func entrySize(fields [][]byte) (n int) {
	for _, f := range fields {
		n += 4 + len(f)
	}
	return n
}

// appendEntry adds an entry whose ID is greater than all others.
func (s stream) appendEntry(id streamID, fields [][]byte) {
	value := make([]byte, 0, entrySize(fields))
	for _, f := range fields {
		value = append(binary.AppendUvarint(value, uint64(len(f))), f...)
	}
	s.Insert(entryTree, s.Len(entryTree), tree.Item{Key: id.key(nil), Value: value})
}

// entryFields iterates over an entry's fields and values.
func entryFields(value []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(value) > 0 {
			size, i := binary.Uvarint(value)
			if !yield(value[i:][:size]) {
				return
			}
			value = value[i+int(size):]
		}
	}
}

// entryReply returns an entry as clients see it: the ID, and an array of fields and values.
func entryReply(it tree.Item) Reply {
	fields := Reply{Kind: Array, Bytes: make([]byte, 0, len(it.Value)+4*ReplyHeaderSize)}
	for f := range entryFields(it.Value) {
		fields.addBulk(f)
	}
	entry := Reply{Kind: Array, Bytes: make([]byte, 0, len(fields.Bytes)+4*ReplyHeaderSize)}
	entry.Add(idOfKey(it.Key).reply())
	entry.Add(fields)
	return entry
}

func addEntry(reply *Reply, it tree.Item) { reply.Add(entryReply(it)) }
