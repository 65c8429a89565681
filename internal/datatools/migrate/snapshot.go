package migrate

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/staging"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// This file is the part of follower that copies whole keys: those of a snapshot, and at the cutover those
// that the stream could not keep up to date.

// loadSnapshot makes the store's keys of one primary equal to a snapshot. It returns the database that is
// selected in the stream after it.
func (f *follower) loadSnapshot(s *session, n *node, file io.ReaderAt) (db int, err error) {
	if err := f.expectAgain(s, n, func(int) bool { return true }); err != nil {
		return 0, err
	}
	in, err := rdb.NewReader(dump.RDBSource{Reader: bufio.NewReaderSize(io.NewSectionReader(file, 0, math.MaxInt64), 256<<10)})
	in.OnSkip = func(db int, key []byte) {
		if err == nil && n.owns(string(key)) {
			err = f.refuse(keyRef{db, string(key)}, typeReason+"module")
		}
	}
	buffer := staging.NewBuffer(kv.TypeSet)
	defer buffer.Close()
	for err == nil {
		r, readErr := in.Next()
		if err = cmp.Or(err, readErr); r == nil || err != nil {
			break
		}
		if f.scanned.Add(1); n.owns(string(r.Key)) {
			err = f.loadRecord(translator{db: r.DB, clockShift: n.clockShift}, r, buffer)
		}
		if err == nil {
			err = f.sweepIfDue()
		}
	}
	if err != nil {
		return 0, fmt.Errorf("loading the snapshot of %s: %w", n.Name, err)
	}
	return in.StreamDB(), f.removeMissing(s)
}

func (f *follower) loadRecord(t translator, r *dump.Record, buffer *staging.Buffer) error {
	k := keyRef{r.DB, string(r.Key)}
	switch {
	case r.Type != kv.TypeString && f.store.stringsOnly:
		return f.refuse(k, typeReason+r.Type.String())
	case f.store.refusalOfName(k) != "":
		return f.refuse(k, f.store.refusalOfName(k))
	case r.Type == kv.TypeString && r.Size > f.store.maxValue:
		return f.refuse(k, valueReason)
	case r.Type == kv.TypeString:
		value := make([]byte, r.Size)
		if _, err := io.ReadFull(r.Value, value); err != nil {
			return err
		}
		return f.putString(t, k.key, string(value), r.Expiry)
	}
	members, err := buffer.Sort(r)
	if err != nil {
		return err
	}
	return f.putCollection(t, k.key, r.Type, members, r.Expiry)
}

// refuse records that the source has a key that the store can't hold.
func (f *follower) refuse(k keyRef, reason string) error {
	o := translator{db: k.db}.onKey(replaces, "DEL", k.key)
	o.refusal = reason
	return f.applier.add([]operation{o}, false)
}

func (f *follower) remove(k keyRef) error {
	return f.applier.add([]operation{translator{db: k.db}.onKey(removes, "DEL", k.key)}, false)
}

func (f *follower) putString(t translator, key, value string, expiry int64) error {
	words := []string{"SET", key, value}
	if expiry != 0 {
		words = append(words, "PXAT", strconv.FormatInt(expiry, 10))
	}
	ops := t.translate(words)
	ops[0].restates = true
	return f.applier.add(ops, false)
}

// putCollection replaces a key in one transaction. A collection that needs several commands is loaded into a
// temporary key first.
func (f *follower) putCollection(t translator, key string, kind kv.Type, members dump.Members, expiry int64) error {
	var held [][]string // commands that have not been sent
	name, chunks := key, 0
	send := func(commands ...[]string) error {
		var ops []operation
		for _, words := range commands {
			ops = append(ops, t.translate(words)...)
		}
		return f.applier.add(ops, false)
	}
	err := dump.SplitIntoCommands(kind, key, members, staging.BatchLimit(f.store.maxValue), func(words []string, _ int) error {
		if held = append(held, slices.Clone(words)); words[0] != "HPEXPIREAT" {
			chunks++
		}
		if chunks == 1 {
			return nil
		} else if name == key {
			name = f.applier.newTemporaryKey()
			held = append(held, []string{"PEXPIREAT", name, strconv.FormatInt(f.store.now()+holdPeriod-t.clockShift, 10)})
		}
		for _, words := range held {
			if words[0] != "PEXPIREAT" {
				words[dump.CommandsOf(kind).KeyIndex()] = name
			}
		}
		commands := held
		held = nil
		if err := send(commands...); err != nil {
			return err
		}
		return f.sweepIfDue()
	})
	if err != nil {
		return err
	}
	if name == key {
		held = slices.Insert(held, 0, []string{"DEL", key})
	} else {
		held = [][]string{{"RENAME", name, key}, {"PERSIST", key}, {"DEL", name}}
	}
	if expiry != 0 {
		held = append(held, []string{"PEXPIREAT", key, strconv.FormatInt(expiry, 10)})
	}
	return send(held...)
}

// expectAgain marks a primary's keys in some databases as missing.
func (f *follower) expectAgain(s *session, n *node, inDatabase func(db int) bool) error {
	err := f.applier.flush()
	f.applier.expectAgain(func(slot uint16, db int) bool { return s.source.ownerOf(slot) == n.index && inDatabase(db) })
	return err
}

// removeMissing deletes the keys that are still marked as missing, unless that would be a mass deletion.
func (f *follower) removeMissing(s *session) error {
	a := f.applier
	removeIfMissing := func(keys []keyRef) error {
		for _, k := range keys {
			if e, _ := a.get(k.db, k.key); !a.isMissing(e) {
				continue
			}
			if err := f.remove(k); err != nil {
				return err
			}
		}
		return a.flush()
	}
	if err := a.flush(); err != nil {
		return err
	}
	if err := removeIfMissing(a.deadlines.dueKeys(f.store.now())); err != nil { // these are no loss
		return err
	}
	missing, err := s.countMissing()
	if err == nil && missing > 0 {
		err = a.target.scan(func(db int, keys []string) error { return removeIfMissing(translator{db: db}.refs(keys...)) })
	}
	if err == nil {
		a.dropMissing()
	}
	return err
}

// settle ends the cutover. It copies the detached keys that the store can hold by now, restores the true
// expiries, and drops the conflicts in which both sides have ended equal.
func (f *follower) settle(s *session) error {
	a := f.applier
	doubtful := slices.AppendSeq(slices.Collect(maps.Keys(a.detached)), maps.Keys(a.unconfirmed))
	err := s.readKeys(doubtful, func(records []record) error {
		for i := range records {
			if err := f.reattach(&records[i]); err != nil {
				return err
			}
		}
		return a.flush()
	})
	if err == nil {
		err = a.close()
	}
	if err != nil {
		return err
	}
	for k, reason := range a.detached {
		if !isTemporary(k.key) {
			a.recordOmission(&record{db: k.db, key: k.key, leftOut: reason})
		}
	}
	return s.readKeys(slices.Collect(maps.Keys(a.contested)), func(records []record) error {
		names := make([]string, len(records))
		for i := range records {
			names[i] = records[i].key
		}
		return a.target.retry(func(bool) error {
			found, err := a.target.readStates(records[0].db, names, false)
			for i := 0; i < len(found) && err == nil; i++ {
				a.resolveConflict(&records[i], !records[i].unstable && records[i].matches(&found[i], 0))
			}
			return err
		})
	})
}

// reattach gives the store the state of a detached key that has been read from the source.
func (f *follower) reattach(r *record) error {
	k, t := keyRef{r.db, r.key}, translator{db: r.db}
	f.applier.recordOmission(r)
	switch _, known := f.applier.get(r.db, r.key); {
	case r.unstable:
		return nil
	case !r.state.present && !known:
		delete(f.applier.detached, k)
		return nil
	case !r.state.present:
		return f.remove(k)
	case r.Type == kv.TypeString:
		return f.putString(t, r.key, r.value, r.state.expiry)
	}
	return f.putCollection(t, r.key, r.Type, r.members, r.state.expiry)
}

// readKeys reads keys from the primaries that own them, and passes them to visit in batches of one database.
func (s *session) readKeys(keys []keyRef, visit func([]record) error) (err error) {
	keys = slices.DeleteFunc(keys, func(k keyRef) bool { return isTemporary(k.key) })
	slices.SortFunc(keys, compareKeys)
	forEachDatabase(slices.Compact(keys), func(db int, names []string) {
		for i, owned := range s.source.splitByOwner(names) {
			for batch := range slices.Chunk(owned, batchKeys) {
				if err == nil {
					err = s.source.nodes[i].read(db, batch, &s.store, visit)
				}
			}
		}
	})
	return err
}
