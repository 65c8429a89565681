package valuelog

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/server/store/quota"
	"github.com/distributedstorage/ds/internal/sys/diskformat"
)

// Apply writes each record that is newer than what is held, and that there is room for. A batch
// that changes nothing is no batch: it leaves the LSN where it is, and costs the disk nothing. System
// calls that Go's scheduler does not hear of would be no faster here.
func (s *Store) Apply(batch []replica.Write, outcomes []replica.Outcome) (replica.LSN, error) {
	bytes := sizeOf(batch)
	s.maintain(bytes)
	s.look(bytes)
	what := s.what()
	if what != wire.RoomAvailable {
		bytes = s.sizeOfTaken(what, batch)
	}
	takes := bytes > 0 && s.makeRoom(bytes)
	if err := s.err(); err != nil {
		return 0, err
	}
	if !takes {
		return s.refuse(batch, outcomes)
	}
	if err := s.begin(bytes); errors.Is(err, errNoSegment) {
		return s.refuse(batch, outcomes)
	} else if err != nil {
		return 0, s.fail(err)
	}
	lsn := s.LSN() + 1
	for from := 0; from < len(batch); from += applyAtOnce {
		for i, k := range s.touchWrites(batch[from:min(from+applyAtOnce, len(batch))]) {
			outcomes[from+i] = s.apply(what, lsn, k.Hash, &batch[from+i])
		}
	}
	if len(s.log.entries.buf) == 0 {
		return s.LSN(), s.err()
	}
	return s.finish(lsn)
}

// applyAtOnce is for how many writes memory is read ahead. Of more, the processor would forget where it is.
const applyAtOnce = 32

// touchWrites reads the memory that these writes will need, and gives their keys.
func (s *Store) touchWrites(writes []replica.Write) []replica.Touched {
	s.touched = s.touched[:0]
	for i := range writes {
		w := &writes[i]
		s.touched = append(s.touched, replica.Touched{DB: w.DB, Hash: kv.HashKey(w.DB, w.Key)})
	}
	if len(writes) == 1 {
		return s.touched // it would only do the same twice
	}
	s.keydir.Touch(s.touched)
	var before [applyAtOnce]keydir.Place
	for i, k := range s.touched {
		before[i] = s.keydir.Near(k.DB, k.Hash)
	}
	for _, at := range before[:len(writes)] {
		if block := s.log.block(at); block != nil {
			s.seen += byte(*block)
		}
	}
	return s.touched
}

// sizeOf is at least what the batch takes of the log.
func sizeOf(batch []replica.Write) (bytes int64) {
	for i := range batch {
		bytes += int64(len(batch[i].Key)+len(batch[i].Value)) + entryMost
	}
	return bytes
}

// sizeOfTaken is that of the writes that there is room for; 0 if there is none.
func (s *Store) sizeOfTaken(what wire.Room, batch []replica.Write) (bytes int64) {
	for i := range batch {
		if s.hasRoom(what, &batch[i], s.held(&batch[i]).Head) {
			bytes += sizeOf(batch[i : i+1])
		}
	}
	return bytes
}

// what is what there is room for. Of a full disk the log has a piece ahead, for what makes room, unless
// the disk is smaller than that.
func (s *Store) what() wire.Room {
	switch {
	case s.room.Disk() == quota.Critical && !s.room.Holds(s.log.files.least):
		return wire.Full
	case s.log.files.failed != nil:
		return wire.RoomLow
	}
	return s.room.What()
}

// hasRoom reports whether there is room for a write in the place of what is held.
func (s *Store) hasRoom(what wire.Room, w *replica.Write, held kv.Head) bool {
	return what.Takes(w.Head, held) && (held.Exists() || s.room.TakesKey())
}

func (s *Store) apply(what wire.Room, lsn replica.LSN, hash kv.Hash, w *replica.Write) replica.Outcome {
	held, _ := s.keydir.Get(w.DB, hash, w.Key)
	out := replica.Outcome{Code: s.judge(w, held), Prev: held.Head, Head: held.Head}
	if out.Code == wire.Applied && !s.hasRoom(what, w, held.Head) {
		out.Code = wire.NoRoom
	}
	if out.Code != wire.Applied {
		return out
	}
	out.Head = w.Head
	if held.Rotten {
		s.rotten--
	}
	e := entry{op: opRecord, db: w.DB, key: w.Key, head: w.Head}
	if len(w.Value) >= direct {
		s.Keep() // the frame lets go of what it has so far
	}
	place := s.log.value(w.Value)
	s.log.entries.add(&e)
	s.put(hash, &e, lsn, place, held)
	s.fresh.add(hash, s.log.latest(len(w.Value)))
	return out
}

// judge tells what becomes of a write if there is room for it.
func (s *Store) judge(w *replica.Write, held keydir.Entry) wire.Outcome {
	if !w.Head.Exists() || int(w.Head.Length) != len(w.Value) {
		panic("store: a write without a kind, or whose length is not that of its value")
	}
	mend := held.Rotten && w.Head.Version == held.Head.Version
	switch {
	case !s.flushed[w.DB].Less(w.Head.Version):
		return wire.Flushed
	case mend || w.Head.Newer(held.Head):
		return wire.Applied
	case held.Head.Newer(w.Head):
		return wire.Newer
	}
	return wire.Equal
}

func (s *Store) held(w *replica.Write) keydir.Entry {
	held, _ := s.keydir.Get(w.DB, kv.HashKey(w.DB, w.Key), w.Key)
	return held
}

// refuse is for a disk that is so full that the log can't even take deletes.
func (s *Store) refuse(batch []replica.Write, outcomes []replica.Outcome) (replica.LSN, error) {
	for i := range batch {
		held := s.held(&batch[i])
		outcomes[i] = replica.Outcome{Code: s.judge(&batch[i], held), Prev: held.Head, Head: held.Head}
		if outcomes[i].Code == wire.Applied {
			outcomes[i].Code = wire.NoRoom
		}
	}
	return s.LSN(), nil
}

// put sets what is held of a key.
func (s *Store) put(hash kv.Hash, e *entry, lsn replica.LSN, place keydir.Place, held keydir.Entry) {
	s.log.hold(held.At, -weight(e.key, held.Head))
	s.keydir.Put(e.db, hash, e.key, e.head, lsn, place)
	s.log.hold(place, weight(e.key, e.head))
}

// drop takes a record out of the directory.
func (s *Store) drop(db kv.DB, hash kv.Hash, key []byte, held keydir.Entry) {
	if held.Rotten {
		s.rotten--
	}
	s.log.hold(held.At, -weight(key, held.Head))
	s.dropCopy(hash)
	s.keydir.Remove(db, hash, key)
}

// begin begins a frame, in the memory of the one before.
func (s *Store) begin(most int64) error {
	s.Keep()
	return s.log.begin(most)
}

// one writes a single entry, which was carried out.
func (s *Store) one(e *entry, lsn replica.LSN) (replica.LSN, error) {
	if err := s.begin(int64(len(e.key)) + entryMost); err != nil {
		return 0, s.fail(err)
	}
	if e.op != 0 {
		s.log.entries.add(e)
	}
	return s.finish(lsn)
}

// finish writes the frame.
func (s *Store) finish(lsn replica.LSN) (replica.LSN, error) {
	if err := s.log.commit(uint64(lsn), s.sum()); err != nil {
		return 0, s.fail(err)
	}
	s.lsn.Store(uint64(lsn))
	return lsn, nil
}

// Flush removes the database's records at or below the version. A version that is not above the
// last one changes nothing.
func (s *Store) Flush(db kv.DB, version kv.Version) (replica.LSN, error) {
	s.makeRoom(0)
	if err := s.err(); err != nil || !s.flushed[db].Less(version) {
		return s.LSN(), err
	}
	s.flush(db, version)
	return s.one(&entry{op: opFlush, db: db, version: version}, s.LSN()+1)
}

func (s *Store) flush(db kv.DB, version kv.Version) {
	s.setFlushed(db, version)
	for p := range kv.Partition(kv.Partitions) {
		s.removeWhere(p, db, func(h kv.Head) bool { return !version.Less(h.Version) })
	}
}

func (s *Store) setFlushed(db kv.DB, version kv.Version) {
	s.flushSum += flushItem(db, version) - flushItem(db, s.flushed[db])
	s.flushed[db] = version
}

// flushItem is the term of a flush in the sum of what a volume holds.
func flushItem(db kv.DB, version kv.Version) uint64 {
	if version.IsZero() {
		return 0
	}
	return digest.Item(db, 0, kv.Head{Version: version})
}

// Forget removes what is past of a partition.
func (s *Store) Forget(p kv.Partition, past kv.GCHorizon) (replica.LSN, error) {
	s.maintain(0)
	if err := s.err(); err != nil || s.keydir.Soonest(p) > past.Expired || !s.forget(p, past) {
		return s.LSN(), err
	}
	return s.one(&entry{op: opForget, part: p, past: past}, s.LSN()+1)
}

func (s *Store) forget(p kv.Partition, past kv.GCHorizon) (some bool) {
	for _, db := range s.keydir.Databases(p) {
		some = s.removeWhere(p, db, past.Has) || some
	}
	return some
}

// doomed is a record that is being removed.
type doomed struct {
	hash kv.Hash
	key  []byte
}

// removeWhere removes the records of a database in a partition of which it is true, and tells
// whether there are some.
func (s *Store) removeWhere(p kv.Partition, db kv.DB, is func(kv.Head) bool) bool {
	s.doomed = s.doomed[:0]
	for it := s.keydir.Seek(p, kv.Cursor{DB: db, Hash: p.First()}); it.Next() && it.DB() == db; {
		if is(it.Head()) {
			s.doomed = append(s.doomed, doomed{hash: kv.HashKey(db, it.Key()), key: it.Key()})
		}
	}
	for _, d := range s.doomed {
		held, _ := s.keydir.Get(db, d.hash, d.key)
		s.drop(db, d.hash, d.key, held)
	}
	if len(s.doomed) == 0 {
		return false
	}
	s.keydir.Tidy(p, db)
	return true
}

// Remove takes a record out as if it had never been written.
func (s *Store) Remove(db kv.DB, key []byte) (replica.LSN, error) {
	hash := kv.HashKey(db, key)
	held, ok := s.keydir.Get(db, hash, key)
	if err := s.err(); err != nil || !ok {
		return s.LSN(), err
	}
	s.drop(db, hash, key, held)
	return s.one(&entry{op: opRemove, db: db, key: key}, s.LSN()+1)
}

// Advance lifts the LSN.
func (s *Store) Advance(to replica.LSN) (replica.LSN, error) {
	if err := s.err(); err != nil || to <= s.LSN() {
		return s.LSN(), err
	}
	return s.one(&entry{}, to)
}

// SetIdentity replaces the identity, durably. The store id can't be changed.
func (s *Store) SetIdentity(id replica.Identity) error {
	if err := s.err(); err != nil || id == s.identity {
		return err
	}
	if id.Store != s.identity.Store {
		panic(fmt.Sprintf("store: the store id is %v for ever, not %v", s.identity.Store, id.Store))
	}
	s.setIdentity(id)
	if _, err := s.one(&entry{op: opIdentity, identity: &id}, s.LSN()); err != nil {
		return err
	}
	_, err := s.Sync()
	return err
}

func (s *Store) setIdentity(id replica.Identity) {
	s.identity, s.identitySum = id, xxh3.Hash(appendIdentity(nil, &id))
}

// Layout is what SetLayout was last given.
func (s *Store) Layout() []byte { return s.layout }

// SetLayout remembers where copies are. Earlier releases would not understand the log from then on, so the
// volume says first that it has another format.
func (s *Store) SetLayout(layout []byte) (replica.LSN, error) {
	s.makeRoom(int64(len(layout)))
	if err := s.err(); err != nil || bytes.Equal(layout, s.layout) {
		return s.LSN(), err
	}
	before := s.format()
	s.setLayout(layout)
	if after := s.format(); after != before {
		if err := diskformat.Server.Mark(s.fs, s.dir, after); err != nil {
			return 0, s.fail(err)
		}
	}
	return s.one(&entry{op: opLayout, key: layout}, s.LSN()+1)
}

func (s *Store) setLayout(layout []byte) {
	s.layout, s.layoutSum = bytes.Clone(layout), xxh3.Hash(layout)
}

// format is the earliest that has all that the volume holds.
func (s *Store) format() diskformat.Format {
	if len(s.layout) > 0 {
		return diskformat.Server.Formats[1]
	}
	return diskformat.Server.Formats[0]
}

// sum changes with every head, every flush, the identity and the layout.
func (s *Store) sum() uint64 { return s.keydir.Sum() + s.flushSum + s.identitySum + s.layoutSum }
