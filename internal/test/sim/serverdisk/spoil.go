package serverdisk

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// Rot flips a bit of a value where it lies.
func (s *durableStore) Rot(db kv.DB, key []byte) bool {
	if _, dark := s.power.left(); dark != nil || *s.faults != (Faults{}) || s.twin.Damaged(db, key) {
		return false
	}
	// The log goes on behind it and says that it was synced, as that of any store does which is
	// idle for a moment: without that it would end there when it is read again.
	for range 2 {
		if _, err := s.Sync(); err != nil {
			return false
		}
		if err := s.call(func() error { s.Store.Room(); return nil }); err != nil {
			return false
		}
	}
	file, at := s.Where(db, key)
	if file == "" {
		return false
	}
	flip(s.power.mem, file, at)
	s.twin.Rot(db, key)
	s.volume.reached.Rotted++
	return true
}

// flip flips a bit of a file where it lies, durably.
func flip(mem *vfs.MemFS, file string, at int64) {
	f, err := mem.OpenReadWrite(file, vfs.WriteCategoryUnspecified)
	must(err)
	b := make([]byte, 1)
	_, err = f.ReadAt(b, at)
	must(err)
	b[0] ^= 4
	_, err = f.WriteAt(b, at)
	must(errors.Join(err, f.Sync(), f.Close()))
}

// Spoil damages a file of the volume, durably.
func (v *durableVolume) Spoil(roll uint32) string {
	files, err := v.fs.List(dir)
	files = slices.DeleteFunc(files, func(name string) bool { return name == "LOCK" })
	if err != nil || len(files) == 0 { // it was never open
		return ""
	}
	slices.Sort(files)
	name := v.fs.PathJoin(dir, files[roll%uint32(len(files))])
	data := crashfs.Content(v.fs, name)
	at := 0
	if len(data) > 0 {
		at = int(roll>>8) % len(data)
	}
	v.spoiled = true
	v.id[15]++ // if nothing of it is found, it is an empty volume, with a store id of its own
	switch how := roll >> 4 % 4; {
	case how == 0:
		must(v.fs.Remove(name))
		must(hostfs.SyncDir(v.fs, dir))
		return name + " is gone"
	case how == 1 || len(data) == 0:
		must(crashfs.Replace(v.fs, dir, name, data[:at]))
		return fmt.Sprintf("%s is cut off at %d of %d", name, at, len(data))
	default:
		flip(v.fs, name, int64(at))
		return fmt.Sprintf("a bit of %s flips at %d of %d", name, at, len(data))
	}
}

// learn has the twin hold what the store brought back of a volume that was damaged: the same but
// for values that are rotten now, or else an older state of it. That it is not a state which never
// was, the judges see to, as with any older volume.
func (v *durableVolume) learn(s *valuelog.Store) {
	twin, err := v.twin.Open()
	must(err)
	was, id := twin.LSN(), twin.Identity()
	if s.LSN() > was {
		panic(fmt.Sprintf("disk: apply sequence %d on a damaged volume, which never had more than %d", s.LSN(), was))
	}
	if s.LSN() < was || s.Identity() != id && s.Identity() != v.maybe {
		must(twin.Close())
		v.twin = copied(s)
		return
	}
	for _, r := range v.rotten() {
		if !twin.Damaged(r.db, r.key) {
			twin.Rot(r.db, r.key)
		}
	}
	must(twin.Close())
}

// record is one of a volume.
type record struct {
	db  kv.DB
	key []byte
}

// rotten lists the records whose values can't be read. It looks at a copy, so that nobody has
// noticed it.
func (v *durableVolume) rotten() (list []record) {
	s, err := v.open(newPower(crashfs.Synced(v.fs), Faults{}, &Reached{}))
	must(err)
	each(s, func(e *wire.Entry) {
		if _, _, _, status := s.Read(e.DB, e.Key, nil); status != wire.StatusOK {
			list = append(list, record{e.DB, slices.Clone(e.Key)})
		}
	})
	must(s.Close())
	return list
}

// copied is a volume of the model that holds what a store does.
func copied(s *valuelog.Store) *memstore.Volume {
	v := memstore.NewVolume(s.Identity().Store)
	m, err := v.Open()
	must(err)
	must(m.SetIdentity(s.Identity()))
	_, err = m.SetLayout(s.Layout())
	must(err)
	for db := range kv.DB(16) {
		_, err := m.Flush(db, s.Flushed(db))
		must(err)
	}
	var all []replica.Write
	each(s, func(e *wire.Entry) {
		_, value, _, status := s.Read(e.DB, e.Key, nil)
		if status != wire.StatusOK {
			value = make([]byte, e.Head.Length) // another one
		}
		all = append(all, replica.Write{DB: e.DB, Head: e.Head, Key: slices.Clone(e.Key), Value: value})
	})
	_, err = m.Apply(all, make([]replica.Outcome, len(all)))
	must(err)
	_, err = m.Advance(s.LSN())
	must(err)
	_, err = m.Sync()
	must(err)
	equal("the apply sequence of what was damaged", m.LSN(), s.LSN())
	must(m.Close())
	return v
}

// each calls f with every record that a store lists.
func each(s replica.Store, f func(*wire.Entry)) {
	var e wire.Entry
	for p := range kv.Partition(kv.Partitions) {
		if s.Digest(p).Records == 0 {
			continue
		}
		page, _, _ := s.Scan(p, kv.Cursor{Hash: p.First()}, nil, 1<<20)
		for rest, ok := wire.NextEntry(page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			f(&e)
		}
	}
}
