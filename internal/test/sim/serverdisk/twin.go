package serverdisk

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// durableStore is an open store as servers have it. Every call is made of the model too, and must
// have the same answer.
type durableStore struct {
	*valuelog.Store
	twin   *memstore.Store
	volume *durableVolume
	power  *power
	faults *Faults

	outcomes []replica.Outcome
	failed   bool // a flush: nobody knows whether it is on the disk
}

// call makes a call of the store, which is an error if the power goes meanwhile.
func (s *durableStore) call(f func() error) error {
	if _, dark := s.power.left(); dark != nil {
		return ErrPower
	}
	s.power.set(*s.faults)
	err := f()
	at, dark := s.power.left()
	s.faults.PowerAt = at
	if dark != nil {
		return ErrPower
	}
	_, twinErr := s.twin.SyncTo(s.Synced()) // it syncs by itself too
	must(twinErr)
	return err
}

// write makes a call that writes to the log, which a full disk fails.
func (s *durableStore) write(f func() error) error {
	if s.faults.Full {
		return errFull
	}
	return s.call(f)
}

func (s *durableStore) SetIdentity(id replica.Identity) error {
	if id == s.Identity() {
		return nil
	}
	if err := s.write(func() error { return s.Store.SetIdentity(id) }); err != nil {
		s.volume.maybe = id
		return err
	}
	_, err := s.twin.Sync() // the log is one
	must(err)
	return s.twin.SetIdentity(id)
}

func (s *durableStore) Apply(batch []replica.Write, outcomes []replica.Outcome) (lsn replica.LSN, _ error) {
	if err := s.write(func() (err error) { lsn, err = s.Store.Apply(batch, outcomes); return err }); err != nil {
		return 0, err
	}
	s.outcomes = slices.Grow(s.outcomes[:0], len(batch))[:len(batch)]
	if _, err := s.twin.ApplyInto(s.faults.Room, batch, s.outcomes); err != nil {
		return 0, err
	}
	same("outcomes", outcomes, s.outcomes, slices.Equal)
	equal("the apply sequence", lsn, s.twin.LSN())
	return lsn, nil
}

func (s *durableStore) Room() replica.Room { return s.faults.room() }

func (s *durableStore) Flush(db kv.DB, version kv.Version) (replica.LSN, error) {
	lsn, err := s.both(func() (replica.LSN, error) { return s.Store.Flush(db, version) },
		func() (replica.LSN, error) { return s.twin.Flush(db, version) })
	if err != nil {
		s.failed = true
		_, twinErr := s.twin.Flush(db, version)
		must(twinErr)
	}
	return lsn, err
}

func (s *durableStore) SetLayout(layout []byte) (replica.LSN, error) {
	return s.both(func() (replica.LSN, error) { return s.Store.SetLayout(layout) },
		func() (replica.LSN, error) { return s.twin.SetLayout(layout) })
}

func (s *durableStore) Advance(to replica.LSN) (replica.LSN, error) {
	return s.both(func() (replica.LSN, error) { return s.Store.Advance(to) },
		func() (replica.LSN, error) { return s.twin.Advance(to) })
}

func (s *durableStore) Forget(p kv.Partition, past kv.GCHorizon) (replica.LSN, error) {
	return s.both(func() (replica.LSN, error) { return s.Store.Forget(p, past) },
		func() (replica.LSN, error) { return s.twin.Forget(p, past) })
}

// Soonest is that of the model: the engine's may be earlier after other replacements.
func (s *durableStore) Soonest(p kv.Partition) int64 { return s.twin.Soonest(p) }

func (s *durableStore) Remove(db kv.DB, key []byte) (replica.LSN, error) {
	return s.both(func() (replica.LSN, error) { return s.Store.Remove(db, key) },
		func() (replica.LSN, error) { return s.twin.Remove(db, key) })
}

// both makes a call that writes.
func (s *durableStore) both(real, twin func() (replica.LSN, error)) (lsn replica.LSN, _ error) {
	if err := s.write(func() (err error) { lsn, err = real(); return err }); err != nil {
		return 0, err
	}
	want, err := twin()
	must(err)
	equal("the apply sequence", lsn, want)
	return lsn, nil
}

func (s *durableStore) Sync() (lsn replica.LSN, _ error) {
	if err := s.call(func() (err error) { lsn, err = s.Store.Sync(); return err }); err != nil {
		return 0, err
	}
	_, err := s.twin.SyncTo(lsn)
	must(err)
	return lsn, nil
}

func (s *durableStore) Read(db kv.DB, key, dst []byte) (kv.Head, []byte, replica.LSN, wire.Status) {
	return s.ReadNow(db, key, dst, nil)
}

func (s *durableStore) ReadNow(db kv.DB, key, dst []byte, from *replica.Fetch) (kv.Head, []byte, replica.LSN, wire.Status) {
	s.power.setReads(s.faults.ReadFails || from != nil && s.faults.ReadMillis > 0) // what fails at once comes later
	h, out, lsn, status := s.Store.ReadNow(db, key, dst, from)
	s.power.setReads(s.faults.ReadFails)
	if status == replica.StatusLater {
		return h, out, lsn, status
	}
	late := from != nil && from.Ran() // when the disk may have been worse
	if status == wire.StatusFailed && (s.faults.ReadFails || late) {
		s.volume.reached.Unread++
		return h, out, lsn, status
	}
	wantHead, want, wantLSN, wantStatus := s.twin.Read(db, key, nil)
	equal("the head", h, wantHead)
	if status == wire.StatusOK && wantStatus == wire.StatusRotten { // it was read before the damage
		equal("the checksum", kv.Checksum(h.Kind, h.Expiry, out[len(dst):]), h.Checksum)
		return h, out, lsn, status
	}
	equal("the status", status, wantStatus)
	equal("the record's apply sequence", lsn, wantLSN)
	same("the value", out[len(dst):], want, bytes.Equal)
	return h, out, lsn, status
}

// Verify does not compare its result with the model's present state, because the disk was read earlier.
// Only an intact value must never be called corrupt.
func (s *durableStore) Verify(db kv.DB, key []byte, from *replica.Fetch) wire.Status {
	s.power.setReads(s.faults.ReadFails)
	status := s.Store.Verify(db, key, from)
	if status == wire.StatusRotten {
		equal("corruption", true, s.twin.Damaged(db, key))
	}
	if status != replica.StatusLater && status != wire.StatusNone {
		s.twin.SetRotten(db, key, status != wire.StatusOK)
	}
	return status
}

func (s *durableStore) Scan(p kv.Partition, after kv.Cursor, dst []byte, maxBytes int) ([]byte, bool, replica.LSN) {
	page, more, lsn := s.Store.Scan(p, after, dst, maxBytes)
	want, wantMore, wantLSN := s.twin.Scan(p, after, nil, maxBytes)
	same("a page", page[len(dst):], want, bytes.Equal)
	equal("more", more, wantMore)
	equal("the apply sequence", lsn, wantLSN)
	return page, more, lsn
}

func (s *durableStore) Digest(p kv.Partition) digest.Digest {
	d := s.Store.Digest(p)
	equal("a digest", d, s.twin.Digest(p))
	return d
}

// compare demands that both hold the same.
func (s *durableStore) compare() {
	if maybe := s.volume.maybe; s.Identity() == maybe {
		must(s.twin.SetIdentity(maybe))
	}
	s.volume.maybe = replica.Identity{}
	equal("the identity", s.Identity(), s.twin.Identity())
	equal("the apply sequence", s.LSN(), s.twin.LSN())
	equal("the layout", crc32.ChecksumIEEE(s.Layout()), crc32.ChecksumIEEE(s.twin.Layout()))
	live, highest := s.Totals()
	wantLive, wantHighest := s.twin.Totals()
	equal("live records", live, wantLive)
	equal("their databases", fmt.Sprint(s.Keyspace(nil)), fmt.Sprint(s.twin.Keyspace(nil)))
	equal("the highest version", highest, wantHighest)
	for db := range kv.DB(16) {
		equal("a flush", s.Flushed(db), s.twin.Flushed(db))
	}
	each(s, func(e *wire.Entry) {
		if !s.twin.Damaged(e.DB, e.Key) { // else nobody has noticed it yet
			s.Read(e.DB, e.Key, nil)
		}
	})
}

// Crash leaves what was synced, so many fourths of the log behind it, or, with all four, everything
// that reached the file system.
func (s *durableStore) Crash(fourths int) {
	v := s.volume
	_, left := s.power.left()
	s.power.set(Faults{})
	cut := left != nil
	if cut {
		v.reached.CutInside++
	} else {
		left = s.crash(fourths)
	}
	_ = s.Store.Close() // nobody will see what it does
	v.fs = left
	// The twin's volume holds as much as was found.
	found := v.probe(left)
	if all := s.twin.LSN(); fourths == 4 && !cut && found != all && !(s.failed && found == all-1) {
		panic(fmt.Sprintf("disk: %d of %d batches outlived the process", found, all))
	}
	_, err := s.twin.SyncTo(found)
	must(err)
	_ = s.twin.Close() // a store of the model always closes
}

// crash: after the end of the process everything is there that was written, after a loss of power
// any part of what was not synced.
func (s *durableStore) crash(fourths int) *vfs.MemFS {
	mem := s.power.mem
	switch fourths {
	case 0:
		return crashfs.Synced(mem)
	case 4:
		return mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
	}
	s.volume.reached.Torn++
	return crashfs.Scatter(mem, dir, fourths, rand.New(rand.NewPCG(uint64(s.LSN()), 1)))
}

func equal[T comparable](what string, got, want T) {
	if got != want {
		panic(fmt.Sprintf("disk: %s is %v, the model's %v", what, got, want))
	}
}

func same[T any](what string, got, want []T, eq func(a, b []T) bool) {
	if !eq(got, want) {
		panic(fmt.Sprintf("disk: %s are %v, the model's %v", what, got, want))
	}
}

// must: a file system in memory does what it is asked.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
