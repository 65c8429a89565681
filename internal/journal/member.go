package journal

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/distributedstorage/ds/internal/format"
	routers "github.com/distributedstorage/ds/internal/group"
)

// A volume of a group of routers has more rows of its own. The position of the rows and the log come
// right behind the rows of the core, for all of that is replaced together when a member is sent all
// rows. What is the volume's own for ever comes last.
const (
	logPrefix    = endPrefix
	memberPrefix = endPrefix + 1
)

var (
	positionKey = []byte{logPrefix, 'a'}
	entriesFrom = []byte{logPrefix, 'e'}
	entriesTo   = []byte{logPrefix, 'e' + 1}

	lifeKey = []byte{memberPrefix, 'l'}
	hardKey = []byte{memberPrefix, 'h'}
	seenKey = []byte{memberPrefix, 's'}
)

func entryKey(index uint64) []byte { return binary.BigEndian.AppendUint64(entriesFrom[:2:2], index) }

const lifeSize = 3 * 8

func appendLife(dst []byte, l routers.Life) []byte {
	dst = le.AppendUint64(dst, uint64(l.ID))
	return le.AppendUint64(le.AppendUint64(dst, l.Starts), l.Random)
}

func decodeLife(b []byte) (l routers.Life) {
	if len(b) >= lifeSize {
		l = routers.Life{ID: routers.ID(le.Uint64(b)), Starts: le.Uint64(b[8:]), Random: le.Uint64(b[16:])}
	}
	return l
}

func appendPosition(dst []byte, at *routers.Position) ([]byte, error) {
	dst = le.AppendUint64(le.AppendUint64(dst, at.Index), at.Term)
	return proto.MarshalOptions{}.MarshalAppend(le.AppendUint64(dst, uint64(at.Group)), at.Conf)
}

func decodePosition(b []byte) (at routers.Position, err error) {
	if len(b) == 0 {
		return at, nil
	}
	if len(b) < 3*8 {
		return at, errors.New("it is truncated")
	}
	at = routers.Position{Index: le.Uint64(b), Term: le.Uint64(b[8:]), Group: routers.ID(le.Uint64(b[16:])), Conf: &pb.ConfState{}}
	return at, proto.Unmarshal(b[24:], at.Conf)
}

// Join begins a life of a member on the volume, and returns what it has of its group. random is
// another number each time.
func (j *Journal) Join(number int, random uint64) (s routers.Stored, err error) {
	err = j.guard(func() error {
		if s, err = j.stored(); err != nil {
			return err
		}
		if s.ID == 0 {
			s.ID = routers.NewID(random, number)
		}
		if s.ID.Number() != number {
			return fmt.Errorf("it is of router %d, and --member says %d", s.ID.Number(), number)
		}
		for n := range routers.Members {
			_ = j.fence.Remove(j.replacement(n)) // that nobody took
		}
		s.Starts++
		s.Random = random
		return j.db.Set(lifeKey, appendLife(nil, s.Life), j.sync)
	})
	if err != nil {
		err = fmt.Errorf("journal %s: joining the group: %w", j.dir, err)
	}
	return s, err
}

// stored reads what the volume has of its group.
func (j *Journal) stored() (s routers.Stored, err error) {
	it, err := j.db.NewIter(&pebble.IterOptions{LowerBound: []byte{corePrefix}})
	if err != nil {
		return s, err
	}
	defer it.Close()
	s.Epoch = j.identity.Epoch
	s.Rows = it.First() && it.Key()[0] == corePrefix
	for ok := it.SeekGE([]byte{logPrefix}); ok && err == nil; ok = it.Next() {
		err = readMember(&s, it.Key(), it.Value())
	}
	return s, errors.Join(err, it.Error())
}

func readMember(s *routers.Stored, key, value []byte) (err error) {
	switch string(key[:2]) {
	case string(positionKey):
		s.At, err = decodePosition(value)
	case string(entriesFrom):
		entry := &pb.Entry{}
		err = proto.Unmarshal(value, entry)
		s.Log = append(s.Log, entry)
	case string(lifeKey):
		s.Life = decodeLife(value)
	case string(hardKey):
		s.Hard = &pb.HardState{}
		err = proto.Unmarshal(value, s.Hard)
	case string(seenKey):
		for n := range s.Seen {
			s.Seen[n] = decodeLife(value[min(n*lifeSize, len(value)):])
		}
	}
	if err != nil {
		err = fmt.Errorf("row %x: %w", key, err)
	}
	return err
}

// Save writes what a member must not forget. It returns when that is on the disk.
func (j *Journal) Save(s *routers.Save) error {
	return j.guard(func() error {
		batch := j.db.NewBatch()
		defer batch.Close()
		var err error
		if s.Hard != nil {
			err = setMessage(batch, hardKey, s.Hard)
		}
		if len(s.Entries) > 0 {
			err = errors.Join(err, batch.DeleteRange(entryKey(s.Entries[0].GetIndex()), entriesTo, nil))
		}
		for _, entry := range s.Entries {
			err = errors.Join(err, setMessage(batch, entryKey(entry.GetIndex()), entry))
		}
		if s.Cut > 0 {
			err = errors.Join(err, batch.DeleteRange(entriesFrom, entryKey(s.Cut), nil))
		}
		if s.Seen != j.seen {
			var seen []byte
			for _, l := range s.Seen {
				seen = appendLife(seen, l)
			}
			err = errors.Join(err, batch.Set(seenKey, seen, nil))
		}
		if err != nil || batch.Empty() {
			return err
		}
		j.seen = s.Seen
		return j.db.Apply(batch, j.sync)
	})
}

func setMessage(batch *pebble.Batch, key []byte, m proto.Message) error {
	value, err := proto.Marshal(m)
	return errors.Join(err, batch.Set(key, value, nil))
}

// Apply writes steps to the rows. They are in the log already, so nobody waits for the disk.
func (j *Journal) Apply(list []routers.Applied) error {
	return j.guard(func() error {
		for i := range list {
			if err := errors.Join(j.enter(), j.applyStep(&list[i])); err != nil {
				return err
			}
		}
		return nil
	})
}

func (j *Journal) applyStep(a *routers.Applied) error {
	batch := j.db.NewBatch()
	defer batch.Close()
	if a.Step != nil {
		if err := batch.SetRepr(a.Step); err != nil {
			return fmt.Errorf("a step of the log: %w", err)
		}
	}
	if a.Live {
		j.noteTimes(batch)
	}
	at, err := appendPosition(nil, &a.At)
	return errors.Join(err, batch.Set(positionKey, at, nil), j.db.Apply(batch, pebble.NoSync))
}

// Copy gives all that another member needs to go on from here, in order, as it is now. The caller
// closes it.
func (j *Journal) Copy() (*pebble.Iterator, error) {
	return j.db.NewIter(&pebble.IterOptions{UpperBound: []byte{logPrefix}})
}

// replacement is the file of rows that a member has sent.
func (j *Journal) replacement(from int) string {
	return j.fs.PathJoin(j.dir, fmt.Sprint("replacement-", from))
}

// Gather keeps what Copy gave on another member, until Replace takes it. next gives the rows, and ends
// with a key that is nil.
func (j *Journal) Gather(from int, at *routers.Position, next func() (key, value []byte, err error)) error {
	return j.guard(func() error {
		if err := j.sorted(j.replacement(from), at, next); err != nil {
			return fmt.Errorf("the rows of router %d: %w", from, err)
		}
		return nil
	})
}

// Replace puts the rows that were gathered in the place of this volume's, and begins the log anew
// behind them. All of that happens, or nothing.
func (j *Journal) Replace(from int) error {
	return j.guard(func() error {
		if err := format.Router.Mark(j.fs, j.dir, grouped); err != nil {
			return err
		}
		all := pebble.KeyRange{Start: []byte{ownPrefix}, End: []byte{memberPrefix}}
		if _, err := j.db.IngestAndExcise(context.Background(), []string{j.replacement(from)}, nil, nil, all); err != nil {
			return err
		}
		id, err := loadIdentity(j.db, j.dir, j.geometry)
		if err != nil {
			return err
		}
		j.mu.Lock()
		j.identity = id
		j.mu.Unlock()
		j.readTimes()
		return nil
	})
}

// sorted writes the rows to a file that Pebble can take over.
func (j *Journal) sorted(path string, at *routers.Position, next func() (key, value []byte, err error)) error {
	file, err := j.fence.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), j.options().MakeWriterOptions(0, j.db.TableFormat()))
	for {
		key, value, err := next()
		if err == nil && key != nil {
			err = w.Set(key, value)
		}
		if err != nil {
			return errors.Join(err, w.Close())
		}
		if key == nil {
			break
		}
	}
	position, err := appendPosition(nil, at)
	first, failed := proto.Marshal(&pb.Entry{Index: &at.Index, Term: &at.Term})
	return errors.Join(err, failed, w.Set(positionKey, position), w.Set(entryKey(at.Index), first), w.Close())
}
