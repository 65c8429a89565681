package campaign

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// excuse is the harm that a fault may have done to one key, page or anchor. Only a fault injector grants one.
type excuse struct {
	Key
	since   int64      // logical time of the fault
	lost    kv.Version // the records up to this version may be lost
	corrupt bool       // a record may be corrupt instead
}

// excuseLoss allows the loss of a key's records up to newest. Later writes must survive.
func (e *env) excuseLoss(kind excuseKind, k *Key, newest kv.Head) {
	e.countExcuse(kind)
	newest = newer(newest, e.hint(k).Head)
	e.tracef("%q of database %d may be lost up to %v", k.Name, k.DB, newest.Version)
	e.excuses = append(e.excuses, excuse{Key: *k, since: e.clock, lost: newest.Version})
}

func (e *env) excuseCorruption(k *Key) {
	e.countExcuse(excusedCorruption)
	e.excuses = append(e.excuses, excuse{Key: *k, since: e.clock, corrupt: true})
}

// isExcused reports whether a key has an excuse that applies.
func (e *env) isExcused(k *Key, applies func(excuse) bool) bool {
	return slices.ContainsFunc(e.excuses, func(x excuse) bool { return x.DB == k.DB && bytes.Equal(x.Name, k.Name) && applies(x) })
}

// checkLossReport checks that a record which the store reports lost has an excuse. The event names only the
// record's partition and version.
func (e *env) checkLossReport(ev *step.Event) {
	db := e.w.StoredDB(ev.DB)
	if r := e.w.Router; r != nil && r.Up() { // during a SWAPDB, the layout is ahead of the events
		db = r.StoredDB(ev.DB)
	}
	if !slices.ContainsFunc(e.excuses, func(x excuse) bool {
		return !x.corrupt && x.DB == db && x.partition() == ev.Partition && !x.lost.Less(ev.Version)
	}) {
		e.failf("NOLOSS", "", "record %v of database %d was reported lost, but no injected fault allows that", ev.Version, ev.DB)
	}
}
