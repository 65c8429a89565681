package migrate

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// replicator copies the keys of one primary.
type replicator struct {
	*node
	copier *copier
	target *target
	// used marks the databases in which this connection has seen a key. The others are only asked whether
	// they have a changed key, which is cheaper than reading it.
	used []bool
	// streams are read again from time to time, because Redis reports no change of a consumer group.
	streams       map[keyRef]struct{}
	streamsAreDue time.Time
}

// inspectInterval is how often a replicator looks for unreported changes.
const inspectInterval = 500 * time.Millisecond

var errFlushed = errors.New("has flushed or reloaded a database")

// expiryJitter returns by how many milliseconds two reads of the same expiry may differ.
func (n *node) expiryJitter() int64 {
	if n.absoluteExpiry && n.clockShift == 0 {
		return 0
	}
	return expiryTolerance
}

// copyKeys reads keys of one database and applies them to the store.
func (r *replicator) copyKeys(db int, keys []string) error {
	return r.read(db, keys, &r.copier.store, func(records []record) error {
		// A flush is announced before any reply that shows its effect, so its deletions never reach the
		// store.
		if err := r.checkChangeSet(); err != nil {
			return err
		}
		r.used[db] = true
		for i := range records {
			k := keyRef{db, records[i].key}
			if readers[records[i].Type].changesSilently && records[i].state.present {
				r.streams[k] = struct{}{}
			} else {
				delete(r.streams, k)
			}
		}
		r.copier.warnOfOmissions(records)
		return r.target.apply(&r.copier.ledger, records, r.expiryJitter())
	})
}

func (r *replicator) checkChangeSet() error {
	switch flushed, overflowed := r.Changes.Gaps(); {
	case flushed:
		return respclient.Transientf("%s %w", r.Name, errFlushed)
	case overflowed:
		return respclient.Transientf("%s changes keys faster than they are copied", r.Name)
	}
	return nil
}

// copyPage copies a page of a scan. Changes wait until they fill several batches, so that they neither pile
// up nor starve the scan.
func (r *replicator) copyPage(db int, keys []string) error {
	if err := r.copyKeys(db, keys); err != nil {
		return err
	}
	if changed, _ := r.Changes.Size(); changed > 10*batchKeys {
		return r.catchUp(false)
	}
	return r.inspectIfDue(false)
}

func (r *replicator) inspectIfDue(force bool) error {
	if !force && time.Since(r.inspected) < inspectInterval {
		return nil
	}
	return r.inspect()
}

// catchUp copies every change that the primary had acknowledged before the call. With inspect, it also rules
// out unreported changes up to then.
func (r *replicator) catchUp(inspect bool) error {
	// The invalidations of acknowledged writes precede the reply to a later command on this connection.
	if _, err := r.Ask("PING"); err != nil {
		return err
	}
	if err := r.checkChangeSet(); err != nil {
		return err
	}
	names := slices.DeleteFunc(r.Changes.Drain(), func(key string) bool { return !r.owns(key) })
	for keys := range slices.Chunk(names, batchKeys) {
		if err := r.discoverDatabases(keys); err != nil {
			return err
		}
		for db, used := range r.used {
			if !used {
				continue
			}
			if err := r.copyKeys(db, keys); err != nil {
				return err
			}
		}
	}
	return r.inspectIfDue(inspect)
}

// streamInterval is the shortest pause between two reads of all streams.
const streamInterval = 5 * time.Second

// copyStreams reads all streams again if that is due or forced. It takes at most a tenth of the time.
func (r *replicator) copyStreams(force bool) (err error) {
	began := time.Now()
	if !force && began.Before(r.streamsAreDue) {
		return nil
	}
	forEachDatabase(slices.SortedFunc(maps.Keys(r.streams), compareKeys), func(db int, names []string) {
		for keys := range slices.Chunk(names, batchKeys) {
			if err == nil {
				err = r.copyKeys(db, keys)
			}
		}
	})
	r.streamsAreDue = time.Now().Add(max(streamInterval, 10*time.Since(began)))
	return err
}

// discoverDatabases marks the databases that have one of the keys as used.
func (r *replicator) discoverDatabases(keys []string) error {
	for db := range r.used { // a cluster refuses EXISTS with keys of different slots
		r.used[db] = r.used[db] || len(r.used) == 1 || r.cluster != nil
	}
	return r.DiscoverDatabases(r.used, keys)
}
