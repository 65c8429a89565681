package transfer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv"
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

// snapshot is a pinned collection.
type snapshot struct {
	*respclient.Snapshot
	cost     int64 // of reading it, in bytes
	fromScan bool
}

func (s *snapshot) name() keyName { return keyName{s.DB, string(s.Key)} }

// unpin drops the snapshots that are held for keys.
func (r *snapshotReader) unpin(db int, keys []string) error {
	var held []*snapshot
	for _, key := range keys {
		if s := r.pinned[keyName{db, key}]; s != nil {
			held = append(held, s)
		}
	}
	return r.drop(held)
}

func (r *snapshotReader) drop(snapshots []*snapshot) error {
	var p respclient.Pipeline
	for _, s := range snapshots {
		delete(r.pinned, s.name())
		p.Add(s.DropCommand()...)
	}
	_, err := r.client.CallAll(&p)
	return err
}

// pin takes snapshots of collections of the selected database, and reads those that exceed the limit.
func (r *snapshotReader) pin(db int, keys []string, fromScan bool) (err error) {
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
func (r *snapshotReader) takeSnapshots(db int, keys []string, fromScan bool) (refused []string, err error) {
	var p respclient.Pipeline
	for _, key := range keys {
		p.Add("DS", "SNAPSHOT", "TAKE", key).Add("MEMORY", "USAGE", key)
	}
	replies, err := r.client.Do(&p)
	for i := 0; i < len(keys) && err == nil; i++ {
		s, taken, usage := &snapshot{fromScan: fromScan}, replies[2*i], replies[2*i+1]
		name := keyName{db, keys[i]}
		switch s.Snapshot, err = respclient.ParseSnapshot(db, keys[i], taken); {
		case hasErrorPrefix(err, tooManySnapshots):
			refused, err = append(refused, keys[i]), nil
		case taken.HasCode("WRONGTYPE") && r.longStrings[name] != nil: // no change may be left to report
			err = respclient.Transientf("%q in database %d has no snapshot, and can't be read: %v", keys[i], db, r.longStrings[name])
		case taken.HasCode("WRONGTYPE") || taken.IsNull():
			delete(r.longStrings, name)
			err = r.putDeleted(db, []byte(keys[i]))
		case err != nil:
			err = r.skipIfDamaged(&dump.Record{DB: db, Key: []byte(keys[i])}, err)
		default:
			if s.cost = usage.N + s.Len*memberCost; usage.N <= 0 || s.Type == kv.TypeString { // it is read alone
				s.cost += maxBufferedCost
			}
			if r.pinned[s.name()] = s; fromScan {
				r.done++
			}
		}
	}
	return refused, err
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
