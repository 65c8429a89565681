package command

import (
	"bytes"
	"iter"
	"slices"
)

// This file reads and writes the consumer groups of a stream. stream_format.go has their layout.

// maxGroupName limits the names of groups and consumers, and both parts of a pair, which are in many keys.
const maxGroupName = 64 << 10

const errGroupName = "ERR the name of a consumer group or consumer exceeds 64 KiB"

// The bytes that follow the name of a group in the keys of its other items.
const (
	pendingMark  = 1
	consumerMark = 2
)

// unknownEntriesRead is the entriesRead of a group whose position among all added entries is not known.
const unknownEntriesRead = -1

// consumerGroup is a group of an open stream.
type consumerGroup struct {
	s           stream
	name, key   []byte
	delivered   streamID // the last ID that was delivered
	entriesRead int64    // the number of added entries up to that ID
}

func (s stream) decodeGroup(name []byte, v varints) consumerGroup {
	return consumerGroup{s, name, nameKey(groupsPrefix, name), v.nextID(), v.next()}
}

// groups iterates over the groups. The caller may change the items of the current group.
func (s stream) groups() iter.Seq[consumerGroup] {
	return func(yield func(consumerGroup) bool) {
		for name, v := range s.names(groupsPrefix) {
			if !yield(s.decodeGroup(name, v)) {
				return
			}
		}
	}
}

// findGroup returns a group. If there is none, write creates it.
func (s stream) findGroup(name []byte) (g consumerGroup, found bool) {
	_, value, found := s.Find(stateTree, nameKey(groupsPrefix, name))
	return s.decodeGroup(name, value), found
}

func (g *consumerGroup) write() {
	g.s.putState(g.key, appendVarints(nil, int64(g.delivered.ms), int64(g.delivered.seq), g.entriesRead))
}

// remove deletes the group with its consumers and pending entries.
func (g *consumerGroup) remove() { g.s.removePrefix(g.key) }

func (s stream) removePrefix(prefix []byte) {
	from, to := s.prefixRanks(prefix)
	s.Remove(stateTree, from, to-from)
}

func (g *consumerGroup) pendingPrefix() []byte { return append(slices.Clip(g.key), pendingMark) }

func (g *consumerGroup) consumersPrefix() []byte { return append(slices.Clip(g.key), consumerMark) }

func (g *consumerGroup) consumerKey(name []byte) []byte { return nameKey(g.consumersPrefix(), name) }

// countIDs returns the number of pending entries under a group's pendingPrefix, or a consumer's key.
func (s stream) countIDs(prefix []byte) int64 {
	from, to := s.idRanks(stateTree, prefix, streamID{}, maxStreamID)
	return int64(to - from)
}

// firstIDs returns up to limit IDs from first on, under a group's pendingPrefix or a consumer's key.
func (s stream) firstIDs(prefix []byte, first streamID, limit int) (ids []streamID) {
	from, to := s.idRanks(stateTree, prefix, first, maxStreamID)
	for it := range s.Items(stateTree, from, from+min(limit, to-from)) {
		ids = append(ids, idOfKey(it.Key))
	}
	return ids
}

// streamConsumer is a member of a group. Its times are Unix milliseconds on the wall clock.
type streamConsumer struct {
	name   []byte
	seen   int64 // its last attempt to read or claim
	active int64 // its last successful one, or neverActive
}

const neverActive = -1

func decodeConsumer(name []byte, v varints) streamConsumer {
	return streamConsumer{name, v.next(), v.next()}
}

// findConsumer returns a consumer, or a new one that has not been written.
func (g *consumerGroup) findConsumer(name []byte) (c streamConsumer, found bool) {
	if _, value, found := g.s.Find(stateTree, g.consumerKey(name)); found {
		return decodeConsumer(name, value), true
	}
	return streamConsumer{name: name, active: neverActive}, false
}

func (g *consumerGroup) writeConsumer(c streamConsumer) {
	g.s.putState(g.consumerKey(c.name), appendVarints(nil, c.seen, c.active))
}

// touchConsumer records an attempt to read or claim, and creates the consumer if necessary. It returns the
// keyspace event, or "".
func (g *consumerGroup) touchConsumer(name []byte, now int64, active bool) (event string) {
	c, found := g.findConsumer(name)
	if c.seen = now; active {
		c.active = now
	}
	if g.writeConsumer(c); found {
		return ""
	}
	return "xgroup-createconsumer"
}

// pendingEntry is an entry that was delivered and has not been acknowledged.
type pendingEntry struct {
	id          streamID
	deliveredAt int64 // in Unix milliseconds on the wall clock
	deliveries  int64
	consumer    []byte
}

func decodePending(id streamID, v varints) pendingEntry {
	p := pendingEntry{id: id, deliveredAt: v.next(), deliveries: v.next()}
	p.consumer = bytes.Clone(v)
	return p
}

func (g *consumerGroup) findPending(id streamID) (p pendingEntry, found bool) {
	_, value, found := g.s.Find(stateTree, id.key(g.pendingPrefix()))
	return decodePending(id, value), found
}

// writePending adds or replaces a pending entry, and moves it from its former consumer.
func (g *consumerGroup) writePending(p pendingEntry) {
	old, found := g.findPending(p.id)
	g.s.putState(p.id.key(g.pendingPrefix()), append(appendVarints(nil, p.deliveredAt, p.deliveries), p.consumer...))
	if found && bytes.Equal(old.consumer, p.consumer) {
		return
	}
	if found {
		g.s.removeState(p.id.key(g.consumerKey(old.consumer)))
	}
	g.s.putState(p.id.key(g.consumerKey(p.consumer)), nil)
}

// removePending removes a pending entry, and reports whether it existed.
func (g *consumerGroup) removePending(id streamID) bool {
	rank, value, found := g.s.Find(stateTree, id.key(g.pendingPrefix()))
	if found {
		owned := id.key(g.consumerKey(decodePending(id, value).consumer))
		g.s.Remove(stateTree, rank, 1)
		g.s.removeState(owned)
	}
	return found
}

// pendingBetween iterates over the group's pending entries with IDs in [first, last].
func (g *consumerGroup) pendingBetween(first, last streamID) iter.Seq[pendingEntry] {
	return func(yield func(pendingEntry) bool) {
		from, to := g.s.idRanks(stateTree, g.pendingPrefix(), first, last)
		for it := range g.s.Items(stateTree, from, to) {
			if !yield(decodePending(idOfKey(it.Key), it.Value)) {
				return
			}
		}
	}
}

// ownedBetween is like pendingBetween for one consumer.
func (g *consumerGroup) ownedBetween(consumer []byte, first, last streamID) iter.Seq[pendingEntry] {
	return func(yield func(pendingEntry) bool) {
		from, to := g.s.idRanks(stateTree, g.consumerKey(consumer), first, last)
		for it := range g.s.Items(stateTree, from, to) {
			if p, _ := g.findPending(idOfKey(it.Key)); !yield(p) {
				return
			}
		}
	}
}

// streamPositions computes how many entries were added up to an ID, as far as Redis 8 can tell. Earlier
// versions miscount after entries were removed that a group had not read.
type streamPositions struct {
	streamHeader
	firstID streamID
	length  int64
}

func (s stream) positions() streamPositions {
	return streamPositions{s.readHeader(), s.firstEntryID(), int64(s.Len(entryTree))}
}

// isCompleteAfter reports whether the stream certainly has every entry that was added after id.
func (p *streamPositions) isCompleteAfter(id streamID) bool {
	return p.length > 0 && !id.before(p.firstID) && p.maxDeleted.before(id)
}

// estimate returns the number of entries that were added up to id, or unknownEntriesRead. Entries that were
// removed before the first one count as read.
func (p *streamPositions) estimate(id streamID) int64 {
	switch {
	case p.added == 0, id == p.lastID, p.length == 0 && id.before(p.lastID):
		return p.added
	case p.lastID.before(id), !p.maxDeleted.before(p.firstID), p.firstID.before(id):
		return unknownEntriesRead
	}
	return p.added - p.length + BoolToInt(id == p.firstID)
}

// advance moves the group to the next entry.
func (g *consumerGroup) advance(id streamID, p *streamPositions) {
	if g.entriesRead != unknownEntriesRead && g.entriesRead < p.added && p.isCompleteAfter(g.delivered) {
		g.entriesRead++
	} else {
		g.entriesRead = p.estimate(id)
	}
	g.delivered = id
}

// skipTo moves the group forward to any ID. Unlike XCLAIM with LASTID in Redis, it keeps the lag correct.
func (g *consumerGroup) skipTo(id streamID) {
	p := g.s.positions()
	switch g.delivered = id; {
	case p.lastID.before(id):
		g.entriesRead = unknownEntriesRead
	case p.isCompleteAfter(id):
		g.entriesRead = p.added - p.length + int64(g.s.rankAfter(id))
	default:
		g.entriesRead = p.estimate(id)
	}
}

// limitEntriesRead lowers the counter of each group that exceeds the number of added entries.
func (s stream) limitEntriesRead(added int64) {
	for g := range s.groups() {
		if g.entriesRead > added {
			g.entriesRead = added
			g.write()
		}
	}
}

// lag returns the number of entries that the group has yet to read, or Nil if that is unknown.
func (g *consumerGroup) lag(p *streamPositions) Reply {
	read := g.entriesRead
	switch {
	case p.length == 0:
		return IntReply(0)
	case read == unknownEntriesRead, !p.isCompleteAfter(g.delivered), read > p.added: // a dump may have any counter
		read = p.estimate(g.delivered)
	}
	if read == unknownEntriesRead {
		return Reply{Kind: Nil}
	}
	return IntReply(p.added - read)
}
