package valuelog

import (
	"errors"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
)

// loader brings the directory back from the listing and the log.
type loader struct {
	*Store
	told    func(kv.Partition)
	at      map[uint32]*segment // by generation
	list    []entry             // of the latest frame
	state   uint64              // that the latest frame left
	synced  position            // the highest that a frame tells of
	missing int64               // memory for the keys that there is none for
}

// readListing reads the heads, and in which segment the log goes on.
func (l *loader) readListing() error {
	file, err := l.fs.Open(l.path(checkpointName))
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	r := reader{file: file, size: info.Size()}
	for l.listed == 0 {
		var f frame
		if err := r.next(&f); err != nil {
			return unreadable("the listing of its heads", err)
		}
		if f.body, err = unpack(f.body); err != nil {
			return damaged("the listing of its heads can't be unpacked: %v", err)
		}
		if !l.decode(&f) {
			return damaged("the listing of its heads has other values")
		}
		l.listed = l.carryOut(nil, &f)
	}
	l.listedSize, l.listedPart = r.at, partOf(r.at, float64(l.keydir.Size()))
	if next, err := l.fs.Stat(l.path(checkpointName + newSuffix)); err == nil {
		l.listingRoom = min(next.Size(), info.Size())
	}
	return nil
}

// decode decodes the entries of a frame. It tells whether the values in it are whole.
func (l *loader) decode(f *frame) bool {
	l.list = l.list[:0]
	values, sum, from := f.values(), uint64(0), f.entries()
	for e := (entry{}); from.next(&e); l.list = append(l.list, e) {
		if e.op != opRecord || e.head.Length == 0 {
			continue
		}
		if int(e.head.Length) > len(values) {
			return false
		}
		sum = xxh3.HashSeed(values[:e.head.Length], sum)
		values = values[e.head.Length:]
	}
	return !from.bad && len(values) == 0 && sum == f.valuesSum
}

// carryOut does to the directory what the decoded entries of a frame say, and gives the generation
// that the log goes on with, if it is told.
func (l *loader) carryOut(g *segment, f *frame) (next uint32) {
	l.touched = l.touched[:0]
	for i := range l.list {
		if e := &l.list[i]; e.op == opRecord || e.op == opHead {
			l.touched = append(l.touched, replica.Touched{DB: e.db, Hash: kv.HashKey(e.db, e.key)})
		}
	}
	if g != nil {
		l.keydir.Touch(l.touched)
	} else {
		l.reserve(l.touched)
	}
	offset := uint32(f.valuesAt())
	for i := range l.list {
		switch e := &l.list[i]; e.op {
		case opRecord:
			l.hold(e, g, offset)
			offset += e.head.Length
		case opHead:
			l.hold(e, l.segment(e.at.generation()), e.at.offset())
			l.told(kv.HashKey(e.db, e.key).Partition())
		case opRemove:
			hash := kv.HashKey(e.db, e.key)
			if held, ok := l.keydir.Get(e.db, hash, e.key); ok {
				l.drop(e.db, hash, e.key, held)
			}
		case opFlush:
			l.flush(e.db, e.version)
		case opForget:
			l.forget(e.part, e.past)
		case opIdentity:
			l.setIdentity(*e.identity)
		case opLayout:
			l.setLayout(e.key)
		case opNext:
			next = e.next
		}
	}
	l.state, l.synced = f.state, max(l.synced, f.synced)
	l.lsn.Store(max(l.lsn.Load(), f.lsn))
	return next
}

// reserve makes room for records of a listing.
func (l *loader) reserve(list []replica.Touched) {
	for len(list) > 0 {
		first, n := list[0], 1
		for n < len(list) && list[n].DB == first.DB && list[n].Hash.Partition() == first.Hash.Partition() {
			n++
		}
		l.keydir.Reserve(first.DB, first.Hash.Partition(), n)
		list = list[n:]
	}
}

// hold puts a record into the directory, as long as there is memory for it.
func (l *loader) hold(e *entry, g *segment, offset uint32) {
	if l.keydir.Size() > l.room.Most() {
		l.missing += keydir.SizeOf(e.key)
		return
	}
	var place keydir.Place
	if e.head.Length > 0 {
		place = keydir.Place{Segment: g.index, Offset: offset}
	}
	hash := kv.HashKey(e.db, e.key)
	held, _ := l.keydir.Get(e.db, hash, e.key)
	l.put(hash, e, 0, place, held)
}

// segment is that of a generation. The listing may name one that was emptied since: then the log
// tells where its values are.
func (l *loader) segment(generation uint32) *segment {
	g := l.at[generation]
	if g == nil {
		g = &segment{generation: generation}
		l.log.add(g)
		l.at[generation] = g
	}
	return g
}

// readLog reads the log behind the listing, and has it go on in a new segment.
func (l *loader) readLog() error {
	listed := l.lsn.Swap(0)
	var chain []*segment
	for next := l.listed; next != 0; {
		g := l.at[next]
		if next == firstGeneration && len(l.at) == 0 {
			break // it is to be made
		}
		if g == nil || g.file == nil {
			return damaged("segment %d is missing", next)
		}
		chain = append(chain, g)
		var err error
		if next, err = l.readSegment(g); err != nil {
			return err
		}
	}
	ended := l.lsn.Load() // 0: the log is empty
	l.lsn.Store(max(ended, listed))
	switch {
	case l.missing > 0:
		size := l.keydir.Size() + l.missing
		return fmt.Errorf("%w: its keys take %d MiB, and may take %d; raise --max-memory, or the container's limit, to %d MiB",
			store.ErrMemory, size>>20, l.room.Most()>>20, 2*size>>20+1)
	case 0 < ended && ended < listed:
		return damaged("its log ends at apply sequence %d, its listing at %d", ended, listed)
	case l.state != l.sum():
		return damaged("its records are not those that it had at apply sequence %d", l.lsn.Load())
	}
	l.keydir.Settle()
	if err := l.writeAgain(chain); err != nil {
		return err
	}
	return l.goOn(chain)
}

// readSegment reads a segment to its end, or to where what is left of it ends.
func (l *loader) readSegment(g *segment) (next uint32, _ error) {
	r := reader{file: g.file, generation: g.generation, size: g.size}
	for {
		var f frame
		g.end = r.at
		err := r.next(&f)
		if err != nil && err != errNoFrame {
			return 0, unreadable(fmt.Sprintf("segment %d", g.generation), err)
		}
		if err == errNoFrame || !l.decode(&f) {
			saved, errLater := l.savedBehind(at(g.generation, g.end))
			switch {
			case errLater != nil:
				return 0, errLater
			case !saved: // what follows was not synced when the power went
				return 0, nil
			case err != nil:
				return 0, damaged("segment %d at %d", g.generation, g.end)
			} // else it is a value that is damaged, which a read will tell
		}
		if next = l.carryOut(g, &f); next != 0 {
			g.end = r.at
			return next, nil
		}
	}
}

// goOn begins a segment: behind the end of the one before there may be frames of which something is
// missing. If the disk is short of room, they are cleared instead.
func (l *loader) goOn(chain []*segment) error {
	used := map[*segment]bool{}
	for _, g := range chain {
		used[g] = true
	}
	for _, g := range l.log.segments {
		switch {
		case g == nil:
		case g.live > 0 && (g.file == nil || g.generation >= l.listed && !used[g]):
			return damaged("segment %d is missing", g.generation)
		case g.file == nil:
			l.log.remove(g)
		case g.generation >= l.listed && !used[g]:
			l.log.remove(g)
			l.log.files.spare = append(l.log.files.spare, g)
		}
	}
	if len(chain) > 0 {
		l.log.active = chain[len(chain)-1]
	}
	l.log.used = 0
	for _, g := range l.log.segments {
		if g != nil {
			l.log.used += g.end
		}
	}
	l.log.lsn, l.log.state = l.lsn.Load(), l.sum()
	l.look(0)
	g, err := l.log.active, errNoSegment
	if g == nil || !l.short() || g.size-g.end < l.log.files.least/4 {
		err = l.log.turn(0)
	}
	if g != nil && errors.Is(err, errNoSegment) {
		err = g.clear()
		l.log.wrote(g, g.end)
	}
	if err == nil {
		_, err = l.Sync()
	}
	return err
}

// clear leaves nothing behind the end of a segment.
func (s *segment) clear() error {
	for at := s.end; at < s.size; at += hugePage {
		if _, err := s.file.WriteAt(zeros[:min(s.size-at, hugePage)], at); err != nil {
			return err
		}
	}
	return s.file.SyncData()
}
