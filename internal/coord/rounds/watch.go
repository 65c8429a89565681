package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// Watches implements WATCH. If a watched key is written, flushed or expires, the client's next transaction
// is aborted. It does not compare the versions of this router, because a repair may give a record a new one.
type Watches struct {
	clients map[step.ConnID]*watcher
	keys    map[kv.Hash][]*watched
	peak    kv.MapPeak // of keys
	added   uint64     // keys that Add has added
}

// watcher is a client that watches keys.
type watcher struct {
	touched bool // a watched key was written or flushed
	keys    []*watched
}

// watched is a key that one client watches.
type watched struct {
	by     *watcher
	number uint64 // Watches.added when it began
	db     kv.DB
	hash   kv.Hash
	key    string
	live   bool       // the key existed at WATCH time
	read   kv.Version // of the live record that was read then, if any
	expiry int64      // of the key or its next field, in expiry time; 0 if never
}

// begin is called for each WATCH, before its keys are added.
//
// A client keeps its connection when a failed journal is reopened, but the new core does not know which keys
// it watches. Those may have changed, so a further WATCH must not let the client's transaction succeed.
func (w *Watches) begin(conn step.ConnID, a *command.Args) {
	switch {
	case a.N == step.FirstWatch:
		w.Drop(conn)
	case a.N == step.FurtherWatch && w.clients[conn] == nil:
		w.openWatcher(conn).touched = true
	}
}

// openWatcher returns a client's watcher, and creates it if necessary.
func (w *Watches) openWatcher(conn step.ConnID) *watcher {
	if w.clients == nil {
		w.clients, w.keys = map[step.ConnID]*watcher{}, map[kv.Hash][]*watched{}
	}
	by := w.clients[conn]
	if by == nil {
		by = &watcher{}
		w.clients[conn] = by
	}
	return by
}

// Add starts watching a key, whose current record is r, unless the client watches it already.
func (w *Watches) Add(conn step.ConnID, db kv.DB, hash kv.Hash, key []byte, r *command.Record) {
	by := w.openWatcher(conn)
	for _, k := range w.keys[hash] {
		if k.by == by && k.db == db && k.key == string(key) {
			return
		}
	}
	k := &watched{by: by, db: db, hash: hash, key: string(key), live: r.Live, read: r.Found.Version, expiry: r.WatchedUntil()}
	w.added++
	k.number = w.added
	by.keys = append(by.keys, k)
	w.keys[hash] = append(w.keys[hash], k)
}

// touch aborts the watches that the commands on o's key have broken. Call it once their write can't be refused.
func (w *Watches) touch(o *Op) {
	if len(w.keys) == 0 {
		return
	}
	for _, k := range w.keys[o.Hash] {
		if k.number <= o.breaksWatches && k.db == o.DB && k.key == string(o.Key) {
			k.by.touched = true
		}
	}
}

// noteRead records that a key was written, if o's read has found that it changed without a command of this
// router. A write that an earlier router sent to one server takes effect when that server is next read.
// Versions up to began are from earlier routers.
func (w *Watches) noteRead(o *Op, began uint64, now int64) {
	if len(w.keys) == 0 {
		return
	}
	live := o.Found.LiveAt(now)
	for _, k := range w.keys[o.Hash] {
		if k.db != o.DB || k.key != string(o.Key) {
			continue
		}
		appeared := o.Found.Version.Seq <= began && k.read.Less(o.Found.Version)
		vanished := !live && k.live && (k.expiry == 0 || k.expiry > now)
		k.by.touched = k.by.touched || appeared && live || vanished && (appeared || o.Lost)
	}
}

// Flush records that a database was flushed. Keys that did not exist are unaffected.
func (w *Watches) Flush(db kv.DB) {
	for _, by := range w.clients { //lint:order watchers are updated independently
		for _, k := range by.keys {
			by.touched = by.touched || k.db == db && k.live
		}
	}
}

// touched reports whether the client's transaction must be aborted, and the expiry that is the reason, or 0.
// Both times are in expiry time. An unknown client began watching under a previous core, so its keys may have
// changed.
func (w *Watches) touched(conn step.ConnID, now int64) (touched bool, expired int64) {
	by := w.clients[conn]
	if by == nil || by.touched {
		return true, 0
	}
	for _, k := range by.keys {
		if k.live && k.expiry != 0 && k.expiry <= now {
			return true, k.expiry
		}
	}
	return false, 0
}

// addWatchedKeys makes r's transaction lock the keys that its client watches. Otherwise a write to such a key
// could still be waiting for its read when the transaction sees a later write of the same pipeline.
func (c *Work) addWatchedKeys(r *Request) {
	t, by := r.Txn, c.Watches.clients[r.Conn]
	if !t.Watched || by == nil || by.touched {
		return
	}
	for _, k := range by.keys {
		t.keyIndex(k.db, []byte(k.key))
	}
	t.declared = len(t.Keys)
}

// Drop removes all watches of a client.
func (w *Watches) Drop(conn step.ConnID) {
	by := w.clients[conn]
	if by == nil {
		return
	}
	delete(w.clients, conn)
	for _, k := range by.keys {
		rest := w.keys[k.hash][:0]
		for _, other := range w.keys[k.hash] {
			if other != k {
				rest = append(rest, other)
			}
		}
		if w.keys[k.hash] = rest; len(rest) == 0 {
			kv.DeleteEntry(&w.keys, &w.peak, k.hash)
		}
	}
}
