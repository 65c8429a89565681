package valuelog

import (
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/server/store/quota"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// Upkeep is listing the heads, and emptying segments of which little is needed any more. It comes
// in steps of a millisecond, and what takes longer is done beside the store. For each byte that is
// written there are four of upkeep, so that the disk is never busy with upkeep alone. Calls wait for
// it only when the log would become too large.
//
// What is not needed is tolerated only while the disk has ample room. On a disk that is short of it,
// Tidy goes on with upkeep whether anything is written or not.

// piece is about how many bytes a step reads or writes.
const piece = 256 << 10

// compaction is a segment whose values that are still needed are being written again.
type compaction struct {
	segment *segment
	reader  reader
}

// maintain is called before each write, and when the router asks for the room.
func (s *Store) maintain(written int64) {
	if s.err() != nil {
		return
	}
	s.log.files.upkeep(s.log.segmentSize(0))
	if err := s.log.files.failed; err != nil && !hostfs.IsFull(err) {
		_ = s.fail(fmt.Errorf("making a segment: %w", err))
		return
	}
	if written == 0 {
		if err := s.log.tell(); err != nil && !errors.Is(err, errNoSegment) {
			_ = s.fail(err)
			return
		}
	}
	s.debt = min(min(s.debt, piece)+4*written, segmentMost) // what calls before left to do is no reason to wait long
	cost := min(piece, s.log.files.least)
	for {
		late := s.debt > 0 && (s.log.used > s.log.allowed(19) || s.room.Disk() == quota.Critical)
		s.task.finish(late)
		due := late || s.debt >= cost || written == 0 // an idle store need not wait
		if s.task.busy || !due || !s.step() {
			return
		}
		if s.debt = max(0, s.debt-cost); !late {
			return
		}
	}
}

// Tidy does a step of what nobody waits for, and tells what is left to do: upkeep if the disk is
// short of room, and copies of values after an opening.
func (s *Store) Tidy() replica.Maintenance {
	s.look(0)
	if s.err() != nil {
		return replica.NoChores
	}
	if s.short() {
		s.maintain(0)
	}
	switch {
	case s.task.busy && s.short():
		return replica.Urgent
	case s.copyMore():
		return replica.Optional
	}
	return replica.NoChores
}

// short tells that the disk has no room for what is not needed.
func (s *Store) short() bool { return s.room.Disk() != quota.Ample || s.log.files.failed != nil }

// tooMuch tells that more is written to the segments that there are than may be.
func (s *Store) tooMuch() bool { return s.short() || s.log.used > s.log.allowed(16) }

// allowed is how much may have been written to the segments that there are, in tenths of what is
// live.
func (l *log) allowed(tenths int64) int64 { return l.live*tenths/10 + l.files.loose }

// patience is how many steps of upkeep a call waits for at most. On a slow disk that is half a second.
const patience = 200

// makeRoom reports whether so many bytes can be written to the log. If the disk has no room for
// another segment, it first does the upkeep that brings some.
func (s *Store) makeRoom(size int64) bool {
	for range patience {
		s.log.files.settle(s.log.segmentSize(0))
		if s.log.takes(size) {
			return true
		}
		s.task.finish(true)
		if s.err() != nil || !s.task.busy && !s.step() {
			break
		}
	}
	return false
}

// step does the next thing that there is to do; false if there is none.
func (s *Store) step() bool {
	turned := s.log.turned
	s.log.turned = false
	switch {
	case s.checkpoint != nil:
		s.checkpointStep()
	case turned && s.grown() > max(s.log.files.loose, min(s.log.live/2, 8*s.listedSize)):
		s.beginListing()
	case s.unreserved():
		s.reserveListing()
	case s.compaction != nil:
		s.compactStep()
	case s.listedSize > 2*(s.keydir.Size()+s.log.files.least) && s.listAnew(): // most of its keys have gone
	case turned || s.tooMuch():
		return s.pickCompaction()
	default:
		return false
	}
	return true
}

// grown is how much was written to segments that are read when the volume is opened, without the
// latest.
func (s *Store) grown() (written int64) {
	for _, g := range s.log.segments {
		if g != nil && g.generation >= s.listed && g != s.log.active {
			written += g.end
		}
	}
	return written
}

// pickCompaction begins to empty the segment of which least is needed; false if there is none. Only those
// before the listing can be: the log from there on is read when the volume is opened.
func (s *Store) pickCompaction() bool {
	var from *segment
	least, behind := s.worth(), int64(0) // behind: bytes that are not needed, and behind the listing
	for _, g := range s.log.segments {
		switch {
		case g == nil || g.unreadable && g.live > 0:
		case g == s.log.active:
		case g.generation >= s.listed:
			behind += max(0, g.end-g.live)
		case g.needed() < least:
			from, least = g, g.needed()
		}
	}
	switch {
	case from != nil && (from.live == 0 || s.tooMuch() && s.log.fits(from.live)):
		s.compaction = &compaction{segment: from, reader: reader{file: from.file, generation: from.generation, size: from.size}}
		s.compactStep()
		return true
	case s.tooMuch() && behind > s.worthListing():
		return s.listAnew()
	}
	return false
}

// worthListing is how much that is not needed must lie behind the listing for another one.
func (s *Store) worthListing() int64 {
	switch {
	case !s.log.takes(s.log.files.least / 2): // else nothing can be deleted any more
		return 0
	case s.room.Disk() >= quota.Short:
		return max(s.log.files.least/2, s.listedSize/32)
	}
	return max(s.log.files.least/2, s.listedSize/8)
}

// needed is how much of a segment is needed, in thousandths.
func (g *segment) needed() int64 { return g.live * 1000 / max(g.end-g.wrapping, 1) }

// worth is how much of a segment may be needed, in thousandths, for it to be worth emptying. The more
// room the disk is short of, the more work for a little. What is written again takes some more in a
// small segment: there are fewer values in a frame.
func (s *Store) worth() int64 {
	switch {
	case s.log.files.failed != nil:
		return 995 - 2*headerSize*1000/(s.log.files.least/frameParts)
	case s.room.Disk() >= quota.Short:
		return 985
	}
	return 900
}

// frameParts is how many frames at least a segment has after others were emptied into it.
const frameParts = 16

// listAnew begins a listing. If the disk has room, it begins a segment too, so that the latest one
// can be emptied as well. It reports whether there is room for the listing.
func (s *Store) listAnew() bool {
	if !s.short() {
		if err := s.log.turn(0); errors.Is(err, errNoSegment) {
			return false
		} else if err != nil {
			_ = s.fail(err)
			return false
		}
	}
	return s.beginListing()
}

// fits tells that so much can be written again, also on a full disk. It leaves room for entries
// without a record.
func (l *log) fits(size int64) bool {
	return l.files.failed == nil || l.left() > size+size/64+2*l.files.least/frameParts
}

// takes tells that so much can be written that is new. On a full disk a segment is left to empty
// others into.
func (l *log) takes(size int64) bool {
	return l.files.failed == nil || l.left() > size+l.segmentSize(0)*5/4
}

// left is how much can be written to the log if the disk has no room, in bytes.
func (l *log) left() int64 {
	left := l.active.size - l.active.end
	if l.files.next != nil {
		left += l.files.next.size
	}
	for _, s := range l.files.spare {
		left += s.size
	}
	return left
}

// compactStep reads a piece of the segment beside the store, and then writes again what is needed of it.
func (s *Store) compactStep() {
	e := s.compaction
	if e.segment.live == 0 {
		s.release(e.segment)
		return
	}
	s.task.start(func() func() {
		err := e.reader.fill(e.reader.at, piece)
		return func() {
			if err == nil {
				err = s.moveRead(e)
			}
			if err != nil {
				s.compaction, e.segment.unreadable = nil, true
				s.logf("volume %s: segment %d can't be read through, and is kept: %v", s.dir, e.segment.generation, err)
			}
		}
	})
}

// found is a record that was read of a segment, and may be held there. It is valid until more is
// read.
type found struct {
	entry
	hash  kv.Hash
	value []byte
	place keydir.Place
}

// moveRead moves the records of all frames that were read, at least of one. An error is of the
// segment; one of the log is final.
func (s *Store) moveRead(e *compaction) (err error) {
	s.found, s.touched = s.found[:0], s.touched[:0]
	for first := true; err == nil && (first || e.reader.hasNext()); first = false {
		var f frame
		if err = e.reader.next(&f); err == nil {
			s.find(e.segment, &f)
		}
	}
	s.keydir.Touch(s.touched)
	s.move()
	clear(s.found)
	if e.segment.live == 0 { // behind its last frame there may be anything
		return nil
	}
	return err
}

// find adds those records of a frame that may be held.
func (s *Store) find(from *segment, f *frame) {
	values, offset, list := f.values(), uint32(f.valuesAt()), f.entries()
	for e := (entry{}); list.next(&e); {
		if e.op != opRecord || e.head.Length == 0 || int(e.head.Length) > len(values) {
			continue
		}
		if from.mayHold(offset) {
			r := found{entry: e, hash: kv.HashKey(e.db, e.key), value: values[:e.head.Length]}
			r.place = keydir.Place{Segment: from.index, Offset: offset}
			s.found = append(s.found, r)
			s.touched = append(s.touched, replica.Touched{DB: e.db, Hash: r.hash})
		}
		values, offset = values[e.head.Length:], offset+e.head.Length
	}
}

// move writes those again that the directory finds where they were read.
func (s *Store) move() {
	left := int64(0) // of the frame that is being written
	s.log.entries.reset()
	for i := range s.found {
		r := &s.found[i]
		if held, _ := s.keydir.Get(r.db, r.hash, r.key); held.At != r.place {
			continue
		}
		need := int64(len(r.key)+len(r.value)) + entryMost
		if need > left {
			s.endMove()
			left = max(need, s.log.files.least/frameParts)
			if err := s.begin(left); errors.Is(err, errNoSegment) { // it goes on once there is room
				s.compaction = nil
				return
			} else if err != nil {
				_ = s.fail(err)
				return
			}
		}
		left -= need
		to := s.log.value(r.value)
		s.log.entries.add(&r.entry)
		s.keydir.Move(r.db, r.hash, r.key, to)
		s.log.hold(r.place, -weight(r.key, r.head))
		s.log.hold(to, weight(r.key, r.head))
		s.log.active.wrapping -= weight(r.key, r.head)
	}
	s.endMove()
}

func (s *Store) endMove() {
	if len(s.log.entries.buf) == 0 {
		return
	}
	if err := s.log.commit(s.lsn.Load(), s.sum()); err != nil {
		_ = s.fail(err)
	}
	s.log.active.wrapping += s.log.active.end - s.log.frame.start
	s.log.entries.reset()
}

// release gives up a segment of which nothing is needed, once that is so on the disk as well.
func (s *Store) release(g *segment) {
	s.task.start(func() func() {
		_, err := s.Sync()
		return func() {
			s.compaction = nil
			if err == nil {
				s.log.remove(g)
				s.log.files.spare = append(s.log.files.spare, g)
			}
		}
	})
}
