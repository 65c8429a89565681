package campaign

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/pages"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// The preconditions of the faults protect only the plan's keys. Pages lie in all partitions, so protecting
// them too would skip most faults that destroy data. Instead, pageTracker records what each fault may have
// destroyed, and the checks accept the loss of that and of nothing else.

// pageTracker follows the hidden records on the servers.
type pageTracker struct {
	*env
	model    *replicaModel
	workload *collectionWorkload

	records map[hiddenName]*hiddenRecord      // every page and anchor that a server was ever sent
	order   []*hiddenRecord                   // the same, by first write
	present [2][kv.Partitions][]*hiddenRecord // those that may be live on some disk, by database and partition
	damaged map[tree.ID]bool                  // trees of which a fault may have destroyed a page or the anchor
	sent    map[storedKey]kv.Head             // the newest record of each key that a server was ever sent
	sentAs  map[tree.ID]storedKey             // the latest key in which a server was sent the tree
	marked  map[tree.ID]bool                  // a server was sent its deletion marker
}

// storedKey names a key of the collection workload.
type storedKey struct {
	db   kv.DB
	name string
}

// hiddenName identifies a page, or with page ID 0 an anchor.
type hiddenName = tree.Page

type hiddenRecord struct {
	Key
	name     hiddenName
	newest   kv.Head // of all writes
	present  bool    // it is in pageTracker.present
	written  bool    // a server was sent its content
	lostCopy bool    // a server that had it has lost its volume
	content  []byte
	children []tree.ID   // of an inner page
	listed   []pages.Key // by any version of an anchor
}

func newPageTracker(e *env, model *replicaModel, workload *collectionWorkload) *pageTracker {
	return &pageTracker{
		env: e, model: model, workload: workload,
		records: map[hiddenName]*hiddenRecord{}, damaged: map[tree.ID]bool{}, sent: map[storedKey]kv.Head{},
		sentAs: map[tree.ID]storedKey{}, marked: map[tree.ID]bool{},
	}
}

func decodeHiddenName(db kv.DB, key []byte) hiddenName {
	if db == kv.Anchors {
		return hiddenName{Tree: tree.DecodeID(key)}
	}
	return tree.DecodePage(key)
}

func (pt *pageTracker) record(name hiddenName) *hiddenRecord {
	r := pt.records[name]
	if r == nil {
		r = &hiddenRecord{name: name, Key: Key{DB: kv.Pages, Name: name.Key()}}
		if name.ID == 0 {
			r.Key = Key{DB: kv.Anchors, Name: name.Tree.Key()}
		}
		pt.records[name], pt.order = r, append(pt.order, r)
	}
	return r
}

// Writing records a write of a hidden record, and checks that a page never changes.
func (pt *pageTracker) Writing(w *replica.Write) {
	if !w.DB.Hidden() {
		return
	}
	r := pt.record(decodeHiddenName(w.DB, w.Key))
	if r.newest = newer(r.newest, w.Head); w.Head.Kind != kv.Live {
		return
	}
	if pt.markPresent(r); w.DB == kv.Pages {
		pt.setContent(r, w.Value)
	} else {
		r.listed = append(r.listed, pages.AnchorKeys(bytes.Clone(w.Value))...)
	}
}

func (pt *pageTracker) setContent(r *hiddenRecord, content []byte) {
	switch {
	case !r.written:
		r.written, r.content = true, bytes.Clone(content)
		children, _ := tree.Children(r.content)
		for _, child := range children {
			r.children = append(r.children, child.ID)
		}
		pt.cover(statePageWritten)
	case !bytes.Equal(r.content, content):
		pt.failf("NOGHOST", "", "page %x is written with two contents", r.name)
	}
}

// Hinting records that the journal may have a hidden record.
func (pt *pageTracker) Hinting(db kv.DB, key []byte) {
	if db.Hidden() {
		pt.markPresent(pt.record(decodeHiddenName(db, key)))
	}
}

func (pt *pageTracker) markPresent(r *hiddenRecord) {
	if list := &pt.present[r.DB-kv.Anchors][r.partition()]; !r.present {
		r.present, *list = true, append(*list, r)
	}
}

// isEmpty tells the garbage collector which partitions it need not list: no disk has a live record there.
func (pt *pageTracker) isEmpty(db kv.DB, p kv.Partition) bool {
	if !db.Hidden() {
		return !pt.workload.occupied[db].Has(p)
	}
	list := &pt.present[db-kv.Anchors][p]
	if len(*list) == 0 {
		return true
	}
	*list = slices.DeleteFunc(*list, func(r *hiddenRecord) bool {
		r.present = r.newest.Kind != kv.Tombstone || pt.mayBeLive(&r.Key)
		return !r.present
	})
	return len(*list) == 0
}

func (pt *pageTracker) mayBeLive(k *Key) bool {
	for _, srv := range pt.w.Servers {
		if srv.DurableHead(k.DB, k.Name).Kind == kv.Live || srv.Unsynced() {
			return true
		}
	}
	return pt.hint(k).Head.Kind == kv.Live || pt.internals().Changing(k.DB, k.Name)
}

// LosingVolume records the keys and trees that the rest of the store may be unable to recover.
func (pt *pageTracker) LosingVolume(n placement.Server, older serverdisk.Volume) {
	endangered := func(k *Key) bool {
		// The journal's disk may still have a record that the router has released.
		released := pt.internals().Changing(k.DB, k.Name) || pt.w.Router.DefersHintRemoval(k.DB, k.Name)
		if released && pt.w.Servers[n].DurableHead(k.DB, k.Name).Newer(pt.model.newestOnOtherServer(int(n), k)) {
			return true
		}
		return pt.model.adopting || !pt.model.keyExpendable(int(n), k) || older != nil && pt.model.backupRevives(int(n), k, older)
	}
	for _, h := range pt.workload.histories {
		for i := range h.usedKeys {
			if endangered(&h.usedKeys[i]) {
				h.keysLost = true
				pt.excuseKey(excusedServerDisk, h, &h.usedKeys[i])
			}
		}
	}
	for _, name := range []string{"a", "b"} { // the keys of sendProbe
		k, newest := &Key{DB: probeDB, Name: []byte(name)}, pt.sent[storedKey{probeDB, name}]
		if newest.Exists() && endangered(k) {
			pt.excuseLoss(excusedServerDisk, k, newest)
		}
	}
	for _, r := range pt.order {
		r.lostCopy = r.lostCopy || pt.w.Servers[n].DurableHead(r.DB, r.Name).Kind == kv.Live || pt.w.Servers[n].Unsynced()
		if pt.w.Holds(r.partition(), n) && endangered(&r.Key) {
			pt.excuseLoss(excusedServerDisk, &r.Key, r.newest)
			pt.loseTree(r.name.Tree)
		}
		if older != nil && older.Head(r.DB, r.Name).Kind == kv.Live {
			pt.markPresent(r)
		}
	}
}

// listCorrupt returns the keys, pages and anchors of the workload that are corrupt on server n.
func (pt *pageTracker) listCorrupt(n int) (keys []Key) {
	for _, r := range pt.order {
		keys = append(keys, r.Key)
	}
	for _, h := range pt.workload.histories {
		keys = append(keys, h.usedKeys...)
	}
	return slices.DeleteFunc(keys, func(k Key) bool { return !pt.w.Servers[n].IsCorrupt(k.DB, k.Name) })
}

// lastCopyIsCorrupt reports whether server n has a corrupt record of a collection that no other server has.
func (pt *pageTracker) lastCopyIsCorrupt(n int) bool {
	lost := func(k Key) bool {
		return pt.w.Servers[n].IsCorrupt(k.DB, k.Name) && !pt.model.newestOnOtherServer(n, &k).Exists()
	}
	return slices.ContainsFunc(pt.order, func(r *hiddenRecord) bool { return pt.damaged[r.name.Tree] && lost(r.Key) }) ||
		slices.ContainsFunc(pt.workload.histories, func(h *collectionHistory) bool { return h.keysLost && slices.ContainsFunc(h.usedKeys, lost) })
}

// LosingPower cuts the histories whose acknowledged writes may be lost. Their pages must survive.
func (pt *pageTracker) LosingPower(n placement.Server) {
	if !pt.relaxedDurability() {
		return
	}
	srv := pt.w.Servers[n]
	for _, h := range pt.workload.histories {
		for _, k := range h.usedKeys {
			if now, _ := srv.Store().Head(k.DB, k.Name); now != srv.DurableHead(k.DB, k.Name) {
				pt.excuseKey(excusedPowerLoss, h, &k)
			}
		}
	}
}

// excuseKey allows the loss of a key's records so far. It cuts the key's history, because commands carry the
// effect to the other keys there.
func (pt *pageTracker) excuseKey(kind excuseKind, h *collectionHistory, k *Key) {
	pt.excuseLoss(kind, k, pt.sent[storedKey{k.DB, string(k.Name)}])
	pt.workload.cutHistory(h)
}

func (pt *pageTracker) loseTree(id tree.ID) {
	pt.tracef("tree %x may be damaged", id)
	pt.countExcuse(excusedTree)
	pt.damaged[id] = true
}

// mayLackPages reports whether one of a history's keys in set may hold a damaged tree.
func (pt *pageTracker) mayLackPages(h *collectionHistory, set oracle.KeySet) bool {
	if h.swapped {
		set |= set.Swapped()
	}
	inSet := func(listed pages.Key) bool {
		i := slices.IndexFunc(h.keys, func(k Key) bool { return k.DB == listed.DB && bytes.Equal(k.Name, listed.Name) })
		return i >= 0 && set>>i&1 == 1
	}
	return h.keysLost || slices.ContainsFunc(pt.order, func(r *hiddenRecord) bool {
		if r.DB != kv.Anchors || !pt.damaged[r.name.Tree] {
			return false
		}
		buffered := pt.hint(&r.Key).Value
		return slices.ContainsFunc(r.listed, inSet) || len(buffered) > 0 && slices.ContainsFunc(pages.AnchorKeys(buffered), inSet)
	})
}
