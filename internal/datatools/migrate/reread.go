package migrate

import (
	"maps"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
)

// This file is the part of follower that reads the keys again that the stream could not keep up to date.
//
// The source is ahead of the applied stream, so such a key may already have the effect of commands that are
// still to come. It stays detached for one more round, whose offset lies after the read. If that round has no
// command for the key, the key follows the stream again; otherwise it is read again.

// largeRead is the last read of a large collection. began is zero until a read has succeeded.
type largeRead struct{ began, nextDue time.Time }

// largeReadPause is how many times as long as its read a large collection waits for the next one.
const largeReadPause = 4

// rereadStaleKeys ends a round that has applied the changes from before began. It returns the time up to
// which the store has all changes, or zero if a key has yet to be read.
func (f *follower) rereadStaleKeys(s *session, began time.Time, stopping bool) (syncedAt time.Time, err error) {
	a := f.applier
	for _, k := range f.reread {
		if _, stale := a.stale[k]; !stale && a.detached[k] == dependentReason {
			delete(a.detached, k)
		}
	}
	f.reread = nil
	due := slices.DeleteFunc(slices.Collect(maps.Keys(a.stale)), func(k keyRef) bool { return !stopping && began.Before(f.largeReads[k].nextDue) })
	batchBegan := time.Now()
	err = s.readKeys(due, func(records []record) error {
		s.warnOfOmissions(records)
		err := f.putRecords(records, slices.ContainsFunc(s.source.nodes, (*node).isReplica))
		if r := &records[0]; r.large {
			read := f.largeReads[r.ref()]
			if read.nextDue = time.Now().Add(largeReadPause * time.Since(batchBegan)); !r.unstable {
				read.began = began
			}
			f.largeReads[r.ref()] = read
		}
		batchBegan = time.Now()
		return err
	})
	syncedAt = began
	for k, read := range f.largeReads {
		if _, stale := a.stale[k]; stale && read.began.Before(syncedAt) {
			syncedAt = read.began
		} else if a.detached[k] == "" {
			delete(f.largeReads, k)
		}
	}
	return syncedAt, err
}

// putRecords gives the store the states of keys that have been read from the source.
func (f *follower) putRecords(records []record, fromReplica bool) (err error) {
	a := f.applier
	for i := 0; i < len(records) && err == nil; i++ {
		switch r, t := &records[i], (translator{db: records[i].db}); {
		case r.unstable || r.kind == unknownKind:
		case r.leftOut != "":
			err = f.refuse(r.ref(), r.leftOut)
		case !r.state.present:
			o := t.onKey(removes, "DEL", r.key)
			if o.loads = true; fromReplica { // it hides an expired key, which its primary may have renewed
				o.expiry = longAgo
			}
			err = a.add([]operation{o}, false)
		case r.Type == kv.TypeString && !r.large:
			err = f.putString(t, r.key, r.value, r.state.expiry)
		default:
			err = f.putInParts(t, r.openValue())
		}
	}
	if err == nil {
		err = a.flush()
	}
	for i := range records {
		if k := records[i].ref(); a.detached[k] == "" {
			a.detached[k], f.reread = dependentReason, append(f.reread, k)
		}
	}
	return err
}

// readKeys reads keys from the primaries that own them, and passes them to visit in batches of one database.
func (s *session) readKeys(keys []keyRef, visit func([]record) error) error {
	return s.source.forEachOwner(keys, func(n *node, db int, names []string) error { return n.read(db, names, &s.store, visit) })
}
