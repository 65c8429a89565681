package transfer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
)

// This file is the part of snapshotReader that decides when a collection is read. Each is first pinned: the
// reader takes a DS SNAPSHOT of it, and replaces that whenever the key changes, at a cost that does not
// depend on its size. The members are read after the point in time has been fixed. Once the store has
// refused a snapshot, the cheapest are read at once, and their keys are reread after a change, like strings.

const (
	// tooManySnapshots begins the error with which the store refuses a snapshot.
	tooManySnapshots = "ERR the connection has too many open snapshots"
	// reservePinned is the number of snapshots that are left for the last rounds, which then read no members
	// while writes are paused. Every store grants at least 4,096.
	reservePinned = 1536
	// memberCost is the cost of a member beside its bytes, in time and in memory.
	memberCost = 128
)

type keyName struct {
	db  int
	key string
}

// snapshot is the reply to DS SNAPSHOT TAKE.
type snapshot struct {
	dump.Record
	id       string
	cost     int64 // of reading it, in bytes
	fromScan bool
}

func (s *snapshot) name() keyName { return keyName{s.DB, string(s.Key)} }

func (r *snapshotReader) isPinned(db int, key []byte) bool {
	return r.pinned[keyName{db, string(key)}] != nil
}

// unpin drops the snapshots that are held for keys.
func (r *snapshotReader) unpin(db int, keys [][]byte) error {
	var held []*snapshot
	for _, key := range keys {
		if s := r.pinned[keyName{db, string(key)}]; s != nil {
			held = append(held, s)
		}
	}
	return r.drop(held)
}

func (r *snapshotReader) drop(snapshots []*snapshot) error {
	var commands [][]string
	for _, s := range snapshots {
		delete(r.pinned, s.name())
		commands = append(commands, []string{"DS", "SNAPSHOT", "DROP", s.id})
	}
	_, err := r.client.doAll(commands...)
	return err
}

// pin takes snapshots of collections of the selected database, and reads those that exceed the limit.
func (r *snapshotReader) pin(db int, keys [][]byte, fromScan bool) (err error) {
	for len(keys) > 0 && err == nil {
		if keys, err = r.takeSnapshots(db, keys, fromScan); err != nil {
			return err
		}
		if len(keys) > 0 {
			if r.granted = len(r.pinned); r.granted == 0 {
				return fmt.Errorf("the store refuses a snapshot of %q", keys[0])
			}
		}
		err = r.readExcessPinned()
	}
	return err
}

// takeSnapshots returns the keys whose snapshots the store has refused. A key that is no longer a collection
// has changed, and will be reread.
func (r *snapshotReader) takeSnapshots(db int, keys [][]byte, fromScan bool) (refused [][]byte, err error) {
	for _, key := range keys {
		r.client.send("DS", "SNAPSHOT", "TAKE", string(key))
		r.client.send("MEMORY", "USAGE", string(key))
	}
	if err := r.client.flush(); err != nil {
		return nil, err
	}
	for _, key := range keys {
		s := &snapshot{Record: dump.Record{DB: db, Key: key}, fromScan: fromScan}
		fields, err := r.client.readStrings(nil)
		if err != nil && !isErrorReply(err) {
			return nil, err
		}
		usage, usageErr := r.client.readHeader()
		switch {
		case usageErr != nil && !isErrorReply(usageErr):
			err = usageErr
		case hasErrorPrefix(err, tooManySnapshots):
			refused, err = append(refused, key), nil
		case hasErrorPrefix(err, "WRONGTYPE") || err == nil && len(fields) == 0:
			err = r.putDeleted(db, key)
		case err == nil:
			err = s.parse(fields)
			if s.cost = usage.n + s.Len*memberCost; usage.n <= 0 { // the size is unknown, and may be large
				s.cost += maxBufferedCost
			}
			if r.pinned[s.name()] = s; fromScan {
				r.done++
			}
		}
		if err = r.skipIfDamaged(&s.Record, err); err != nil {
			return nil, err
		}
	}
	return refused, nil
}

func (s *snapshot) parse(fields [][]byte) error {
	if len(fields) < 4 {
		return fmt.Errorf("%w: %.40q", errProtocol, fields)
	}
	name, fieldsExpire := strings.CutSuffix(string(fields[1]), "-with-expiry")
	var known bool
	if s.Type, known = dump.ParseType(name); !known {
		return fmt.Errorf("%q has the type %.40q, which is newer than this dsctl", s.Key, fields[1])
	}
	s.id, s.FieldsExpire = string(fields[0]), fieldsExpire
	s.Len, _ = strconv.ParseInt(string(fields[2]), 10, 64)
	expiry, _ := strconv.ParseInt(string(fields[3]), 10, 64)
	s.Expiry = max(0, expiry)
	return nil
}

// cheapestPinned returns the n snapshots that cost least to read, in ascending order.
func (r *snapshotReader) cheapestPinned(n int) []*snapshot {
	return slices.SortedFunc(maps.Values(r.pinned), func(a, b *snapshot) int { return cmp.Compare(a.cost, b.cost) })[:n]
}

// readExcessPinned reads snapshots, if the next batch would not fit or would use the reserve too early. It
// reads a share more than necessary, so that not every batch sorts all of them.
func (r *snapshotReader) readExcessPinned() error {
	limit := r.granted - pageKeys
	if !r.usesReserve {
		limit -= reservePinned
	}
	if limit = max(limit, 0); len(r.pinned) <= limit {
		return nil
	}
	began := time.Now()
	err := r.readSnapshots(r.cheapestPinned(len(r.pinned)-limit+limit/32), func() error { return nil })
	r.readingTime += time.Since(began)
	return err
}

// readPinned reads the collections that are still pinned.
func (r *snapshotReader) readPinned(ctx context.Context) error {
	began := time.Now()
	return r.readSnapshots(r.cheapestPinned(len(r.pinned)), func() error {
		r.reportProgress()
		err := r.throttle(ctx, began)
		began = time.Now()
		return err
	})
}
