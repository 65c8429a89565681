package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// In runs that publish "expired" events:
//
//   - An event is for a record that has expired, and a core publishes at most one for each record, unless a
//     fault may have destroyed the record that replaced it.
//   - No server garbage-collects a key's newest record before its event.
//   - In the healed store, a key's newest record has its event and is deleted within eventMillis of its expiry.
//
// Only a start of a core excuses a missing event, and only for the records that had expired by then: no
// subscriber is connected while no core runs. The checks do not ask for the event of a record that a client's
// write replaces before the healing, because the servers' view does not tell whether it had expired by then.

// eventMillis is the time within which a healed store must publish an expiry.
const eventMillis = 2000

// expiredChecker checks the "expired" events.
type expiredChecker struct {
	*env
	records   map[keyVersion]kv.Head // every record with an expiry that a server was sent
	published map[keyVersion]int     // the incarnation of the core that published the latest event
	early     map[keyVersion]int64   // the expiry time of each event whose record no server had yet
	newest    map[serverKey]kv.Head  // of all records that a server was sent, for the keys in expiring
	expiring  []Key                  // the keys that have had an expiry

	incarnation int   // of the newest core
	startedAt   int64 // the highest expiry time at which a core has started
	healed      bool  // the store has converged after the faults, so no earlier delete is still on its way
}

// keyVersion identifies a record. All writes of a transaction have one version.
type keyVersion struct {
	db      kv.DB
	key     string
	version kv.Version
}

func newExpiredChecker(e *env) *expiredChecker {
	return &expiredChecker{
		env: e, records: map[keyVersion]kv.Head{}, published: map[keyVersion]int{}, early: map[keyVersion]int64{},
		newest: map[serverKey]kv.Head{},
	}
}

func (xc *expiredChecker) isActive() bool { return xc.w.Notifies && xc.w.NotifiesExpired }

// onWrite records a write that a server is about to apply.
func (xc *expiredChecker) onWrite(w *replica.Write) {
	if !xc.isActive() || w.DB.Hidden() {
		return
	}
	key, id := serverKey{anyServer, w.DB, string(w.Key)}, keyVersion{w.DB, string(w.Key), w.Head.Version}
	newest, known := xc.newest[key]
	if w.Head.Expiry != 0 {
		if xc.records[id] = w.Head; !known {
			xc.expiring = append(xc.expiring, Key{DB: w.DB, Name: []byte(key.key)})
		}
	}
	if xc.healed && w.Head.Kind == kv.Tombstone && w.Head.Version.Seq > newest.Version.Seq && newest.Kind == kv.Live &&
		!newest.LiveAt(xc.w.LatestExpiry()) && xc.lacksEvent(w.DB, w.Key, newest) && xc.isStored(w.DB, w.Key, newest) {
		xc.failf("LIVE", key.key, "%s, %s, is deleted without an event for its expiry", w.Key, xc.w.Head(newest))
	}
	if known || w.Head.Expiry != 0 {
		xc.newest[key] = newer(newest, w.Head)
	}
	if at, ok := xc.early[id]; ok {
		xc.checkExpired(id, w.Head, at)
	}
}

func (xc *expiredChecker) checkExpired(id keyVersion, h kv.Head, at int64) {
	if h.LiveAt(at) {
		xc.failf("NOGHOST", id.key, "%s was published as expired, but it is %s", id.key, xc.w.Head(h))
	}
}

// onStep checks the events of a step of the world's router.
func (xc *expiredChecker) onStep(e *step.Effects) {
	if core := xc.w.Router.Incarnation(); core > xc.incarnation {
		xc.incarnation, xc.startedAt = core, max(xc.startedAt, xc.internals().Vitals().Expiry)
	}
	for i := range e.Changes {
		c := &e.Changes[i]
		if !c.Expired {
			continue
		}
		id := keyVersion{xc.storedDB(e.Changes[i:]), string(e.Bytes[c.Key.From:c.Key.To]), c.Version}
		now, core := xc.internals().Vitals().Expiry, xc.w.Router.Incarnation()
		if h, ok := xc.records[id]; ok {
			xc.checkExpired(id, h, now)
		} else {
			xc.early[id] = now
		}
		revived := func(x excuse) bool { return id.version.Less(x.lost) }
		if xc.published[id] == core && !xc.isExcused(&Key{DB: id.db, Name: []byte(id.key)}, revived) {
			xc.failf("NOGHOST", id.key, "one core has published the expiry of %s@%v twice", id.key, id.version)
		}
		xc.published[id] = core
	}
}

// storedDB returns the stored database of the first of a step's remaining changes, which may include a SWAPDB.
func (xc *expiredChecker) storedDB(changes []step.Change) kv.DB {
	db := changes[0].DB
	for i := range changes {
		if c := &changes[i]; c.Swapped && (db == c.DB || db == c.OtherDB) {
			db = c.DB + c.OtherDB - db
		}
	}
	return xc.w.Router.StoredDB(db)
}

// lacksEvent reports whether an expired record is its key's newest, and has had no event.
func (xc *expiredChecker) lacksEvent(db kv.DB, key []byte, h kv.Head) bool {
	replaced := newer(xc.newest[serverKey{anyServer, db, string(key)}], flushHead(xc.internals().Note(db, key).Flushed))
	return h.Expiry > xc.startedAt && !replaced.Newer(h) && xc.published[keyVersion{db, string(key), h.Version}] == 0
}

// isStored reports whether a replica has a record. A fault may have destroyed it before its expiry.
func (xc *expiredChecker) isStored(db kv.DB, key []byte, h kv.Head) bool {
	return slices.ContainsFunc(xc.w.Holders(kv.HashKey(db, key).Partition()), func(n placement.Server) bool {
		return xc.w.Servers[n].DurableHead(db, key) == h
	})
}

// onCollected checks a record that a server is about to garbage-collect.
func (xc *expiredChecker) onCollected(n placement.Server, e *wire.Entry) {
	expired := e.Head.Kind == kv.Live && !e.Head.LiveAt(xc.w.LatestExpiry())
	p := kv.HashKey(e.DB, e.Key).Partition()
	// A replica that joins again may still be dropping its old records. Its dirty flag reaches the disk later.
	if !xc.isActive() || !expired || !xc.w.Holds(p, n) || xc.internals().Dirty(n, p) || xc.internals().Moving(p, n) {
		return
	}
	if xc.lacksEvent(e.DB, e.Key, e.Head) && !xc.internals().Note(e.DB, e.Key).Head.Newer(e.Head) {
		xc.failf("LIVE", string(e.Key), "server %d collects %s, %s, whose expiry was not published", n, e.Key, xc.w.Head(e.Head))
	}
}

// checkAllPublished checks the records of a healed store that have expired by now.
func (xc *expiredChecker) checkAllPublished() {
	if !xc.isActive() || xc.out.Failure != nil {
		return
	}
	now := xc.internals().Vitals().Expiry
	findLeft := func() (*Key, kv.Head) {
		for i := range xc.expiring {
			k := &xc.expiring[i]
			for _, n := range xc.w.Holders(k.partition()) {
				if h, _ := xc.w.Servers[n].Store().Head(k.DB, k.Name); h.Kind == kv.Live && !h.LiveAt(now) {
					return k, h
				}
			}
		}
		return nil, kv.Head{}
	}
	for began := xc.now(); xc.out.Failure == nil; xc.w.Pass(100) {
		k, h := findLeft()
		if k == nil {
			return
		}
		if xc.now()-began > eventMillis {
			xc.failf("LIVE", string(k.Name), "the healed store has not deleted %s, %s", k.Name, xc.w.Head(h))
		}
	}
}
