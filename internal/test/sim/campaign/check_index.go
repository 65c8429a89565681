package campaign

import (
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// One in indexOneIn of the seeds with a change feed has readers of DS CHANGES, whose checks share its oracle.
const indexOneIn = 2

func hasIndex(seed uint64) bool {
	return hasFeed(seed) && rand.NewPCG(seed, 0x1dec).Uint64()%indexOneIn == 0
}

// maxIndexReaders is the most readers of one store.
const maxIndexReaders = 2

// widenLanesForIndex adds room for one listing of each reader to a lane that those would fill. Such a request carries
// a set of partitions, and a lane of production holds more of them than it may have requests.
func (p *Params) widenLanesForIndex() {
	const listingBytes = maxIndexReaders * (wire.HeaderSize + kv.Partitions/8)
	if hasIndex(p.Seed) && p.Config.LaneBytes <= listingBytes {
		p.Config.LaneBytes += listingBytes
	}
}

// addIndexReaders adds one or two readers to the store and one to its standby, if the seed has them.
func (r *run) addIndexReaders() {
	if !hasIndex(r.p.Seed) {
		return
	}
	rng := r.p.stream(0x1de0)
	for i := range uint64(pick(rng, 1, 1, maxIndexReaders)) {
		checker := &indexChecker{feedChecker: r.feed.feedChecker, collections: r.collections}
		r.indexes = append(r.indexes, newIndexReader(r.env, r.w, checker, r.p.stream(0x1de1+i)))
	}
	if sb := r.standby; sb != nil {
		sb.index = newIndexReader(r.env, sb.world, &standbyIndexChecker{standby: sb}, r.p.stream(0x1de8))
	}
}

// indexChecker compares the cuts of one reader with the oracle. It implements indexStore.
type indexChecker struct {
	*feedChecker
	collections *collectionWorkload

	requestedAt coord.Progress // of the core, before the latest cut was requested
	lossesAtCut int            // feedOracle.losses then

	// These are valid while feedOracle.losses is lossesSeen.
	lossesSeen  int
	durableTime int64                // a cut has hidden a key at this time
	shown       map[sim.Name]kv.Head // the newest record that a search could have shown

	checkedRows, checkedChanges int // see isChecked
	rowChanges                  int
}

func (ic *indexChecker) listTargets() []Key {
	histories := ic.collections.histories
	if len(histories) == 0 {
		return ic.p.Keys
	}
	return slices.Concat(ic.p.Keys, histories[len(histories)-1].usedKeys)
}

func (*indexChecker) beginRead(*indexReader, ...string) {}

func (ic *indexChecker) beginCut(ir *indexReader) {
	ic.requestedAt, ic.lossesAtCut = ir.router.Progress(), ic.losses
}

// isExcused reports whether the cut may lack records through no fault of its core: another router has replaced
// it, whose gate a real reader would not pass, or records were lost meanwhile.
func (ic *indexChecker) isExcused() bool {
	if ic.shown == nil || ic.lossesSeen != ic.losses || ic.hasStaleJournal() {
		ic.lossesSeen, ic.durableTime, ic.shown = ic.losses, 0, map[sim.Name]kv.Head{}
	}
	return ic.hasStaleJournal() || ic.requestedAt.Began < ic.latestBegan || ic.lossesAtCut != ic.losses
}

// checkBatch checks that no crash can undo the records of a cut, or the time at which it hides a key.
func (ic *indexChecker) checkBatch(ir *indexReader, b *changes.Batch) {
	if b.Broken || len(b.Entries) > 0 || ir.phase != indexCurrent {
		ic.rowChanges++
	}
	if ic.isExcused() {
		return
	}
	var e wire.Entry
	for _, rest, ok := changes.NextChange(b.Entries, &e); ok; _, rest, ok = changes.NextChange(rest, &e) {
		if e.Head.Exists() && !ic.isDurable(ic.cores[ir.incarnation], &e) {
			ic.failf("SEARCH", string(e.Key), "a cut has %q as %s, which is not durable", e.Key, ic.w.Head(e.Head))
		}
	}
	// A router on an empty volume has any time, but lists nothing. So no search uses its cuts.
	servesSearches := !b.Broken && (ir.phase == indexCompared || ir.phase == indexCurrent)
	if !servesSearches {
		return
	}
	if b.Now < ic.durableTime {
		ic.failf("SEARCH", "", "a cut has the time %d, but an earlier one has hidden a key at %d", b.Now, ic.durableTime)
	}
	if ir.cut.expiry != 0 && ir.cut.expiry <= b.Now {
		ic.cover(stateIndexExpired)
		ic.durableTime = b.Now
	}
}

// checkRows checks that the rows have all earlier final writes, and whole transactions.
func (ic *indexChecker) checkRows(ir *indexReader) {
	isChecked := ic.checkedRows == ic.rowChanges && ic.checkedChanges == ic.changes
	if isChecked || ic.isExcused() {
		return
	}
	ic.checkedRows, ic.checkedChanges = ic.rowChanges, ic.changes
	versions := map[kv.Version]bool{}
	for _, h := range ir.rows { //lint:order it fills a set
		versions[h.Version] = true
	}
	for _, k := range ic.order {
		if k.DB == ir.cut.stored && !k.foreign && ir.covers(k.Key) && !ir.failed[k.Key] {
			ic.cover(stateIndexCut)
			ic.checkRow(&ir.cut, k, ir.rows[k.Key], ic.findRequired(k, versions))
		}
	}
}

// findRequired returns the newest write of a key that was final or had been shown when the cut was requested, or
// whose transaction is among versions.
func (ic *indexChecker) findRequired(k *keyWrites, versions map[kv.Version]bool) kv.Head {
	need, at := ic.shown[k.Name], &ic.requestedAt
	for _, w := range k.list {
		wasShown := w.shown != nil && (w.shown.Began < at.Began || w.shown.Began == at.Began && w.shown.Expiry < at.Expiry)
		wasFinal := w.Version.Seq <= at.Last && w.isFinal()
		if wasShown || wasFinal || w.core != nil && versions[w.Version] {
			need = newer(need, w.Head)
		}
	}
	return need
}

func (ic *indexChecker) checkRow(cut *indexCut, k *keyWrites, have, need kv.Head) {
	var isFlushed, mayBeFlushed bool
	for _, f := range ic.flushes[k.DB].list {
		isSynced := f.core != nil && f.journalSeq <= f.core.Synced
		isFlushed = isFlushed || isSynced && have.Version.Less(f.Version) && f.Version.Seq <= cut.low
		mayBeFlushed = mayBeFlushed || need.Version.Less(f.Version)
	}
	removesNeeded := func(w *seenWrite) bool { return !need.Newer(w.Head) && w.Version.Seq <= cut.high && !w.LiveAt(cut.now) }
	var isRight bool
	if have.LiveAt(cut.now) {
		// An expired record is deleted under its own version, possibly after the cut.
		isRight = !isFlushed && (!need.Newer(have) || need == have.Deleted() && have.Expiry != 0)
	} else {
		isRight = !have.Version.Less(need.Version) || mayBeFlushed || slices.ContainsFunc(k.list, removesNeeded)
	}
	if !isRight {
		ic.failf("SEARCH", k.Key, "%q of database %d is %s (flushed: %v), but %s in a cut after %v",
			k.Key, k.DB, ic.w.Head(need), isFlushed, ic.w.Head(have), kv.Version{Seq: cut.low})
	}
	ic.shown[k.Name] = newer(ic.shown[k.Name], have)
}

// checkFinalIndexes checks that the readers of the healed store become current, and then equal its servers.
func (r *run) checkFinalIndexes() {
	isForeign := func(db kv.DB, key string) bool { return r.feed.writesOf(db, []byte(key)).foreign }
	for _, ir := range r.indexes {
		var keys []string
		ir.awaitCurrent(r.w)
		for _, k := range r.feed.order {
			if k.DB == ir.cut.stored {
				keys = append(keys, k.Key)
			}
		}
		ir.compareWithServers(r.w, keys, isForeign)
	}
}

// awaitCurrent lets time pass until the rows are those of a store at rest, and then stops the reader.
func (ir *indexReader) awaitCurrent(w *sim.World) {
	const stepsPerTick, tickMillis = 50, 100
	ir.finishing = true
	for waited := int64(0); ir.out.Failure == nil; waited += tickMillis {
		for range stepsPerTick {
			w.Router.Step()
			w.Settle()
			if ir.isAtRest(w.Router) {
				ir.stopped = true
				w.Router.Step()
				return
			}
		}
		if waited > convergeMillis {
			ir.failf("SEARCH", "", "a reader is not current %d s after healing", convergeMillis/1000)
		}
		w.Pass(tickMillis)
	}
}

func (ir *indexReader) isAtRest(rt *sim.Router) bool {
	isCurrent := ir.isWith(rt) && ir.phase == indexCurrent && ir.receive == nil && len(ir.reads) == 0 && !ir.isAhead
	return isCurrent && rt.Up() && ir.cut.low == rt.Progress().Last && rt.Idle() == nil && rt.Vitals().Converged && !rt.Vitals().Suspects
}

// compareWithServers compares the rows, and those of keys, with a store at rest.
func (ir *indexReader) compareWithServers(w *sim.World, keys []string, isForeign func(kv.DB, string) bool) {
	if ir.out.Failure != nil {
		return
	}
	db, now := ir.cut.stored, w.Router.Progress().Expiry
	for _, key := range slices.AppendSeq(keys, slices.Values(slices.Sorted(maps.Keys(ir.rows)))) {
		if !ir.covers(key) || ir.failed[key] || isForeign(db, key) {
			continue
		}
		holder := w.Holders(kv.HashKey(db, []byte(key)).Partition())[0]
		stored, _ := w.Servers[holder].Store().Head(db, []byte(key))
		if have := ir.rows[key]; have != stored && (have.LiveAt(now) || stored.LiveAt(now)) {
			ir.failf("SEARCH", key, "%q of database %d is %s, but %s in the final index", key, db, w.Head(stored), w.Head(have))
		}
	}
}
