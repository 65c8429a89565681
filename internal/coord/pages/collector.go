package pages

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// The collector finds the garbage that the router has not seen arise: the trees of keys that expired, were
// flushed or were overwritten without a read, and the pages that a crash or a failed write has left. One pass
// is a mark and sweep:
//
//	list the anchors → look for each tree in the keys that its anchor lists →
//	    not found: delete the anchor;  found, and pages may have leaked: walk the tree →
//	if a tree is gone or pages may have leaked: list the pages → delete those that no tree needs
//
// A tree has its anchor before its first page. So a listed page whose anchor is absent afterwards is garbage.
//
// After a crash the collector waits until no version is suspect. A page without an intact replica would
// make it wait for ever, so then it runs anyway, and skips each tree whose anchor or key is in a suspect
// partition. That leaves the corrupt page itself if it shares a partition with its anchor or key (2 in
// 1,024), and a corrupt anchor stops every pass until DEL removes it.

// collector schedules the passes.
type collector struct {
	running bool
	endedAt int64 // of the last pass, in monotonic milliseconds
	flushed bool  // a database was flushed since the last pass began
	flushes bool  // the running pass follows a flush
	wanted  bool  // see CollectSoon
	leaked  bool  // a tree that is in use may have pages that it does not need
	corrupt bool  // see OnCorruptPage
}

// urgentDivisor is how much sooner than Config.CollectMillis a pass starts if garbage is likely.
const urgentDivisor = 60

// OnFlush is called when a database is flushed.
func (m *Manager) OnFlush() { m.collector.flushed = true }

// CollectSoon makes the next pass an urgent one, because space is short.
func (m *Manager) CollectSoon() { m.collector.wanted = true }

// OnCorruptPage is called when a page has no intact replica. Its partition stays suspect until the page is
// deleted, so the next pass does not wait for that. It skips the trees that a suspect version could affect.
func (m *Manager) OnCorruptPage() { m.collector.corrupt = true }

// CollectingFlush reports whether the collector has yet to find the trees of a flushed database.
func (m *Manager) CollectingFlush() bool {
	c := &m.collector
	return (c.flushed || c.running && c.flushes) && m.core.HasHiddenRecords() && m.mayCollect()
}

// Collecting reports whether a pass of the collector is running.
func (m *Manager) Collecting() bool { return m.collector.running }

func (m *Manager) collectorDue() bool {
	c, interval := &m.collector, m.Config.CollectMillis
	if m.mayCollect() && (c.leaked || c.flushed || c.wanted) {
		interval /= urgentDivisor
	}
	return !c.running && m.Time.MonoMillis-c.endedAt >= interval && m.core.HasHiddenRecords() &&
		(m.mayCollect() || c.corrupt && m.Serving && !m.Failed)
}

// mayCollect reports whether the records that the collector reads are final.
func (m *Manager) mayCollect() bool { return m.Serving && !m.Failed && !m.core.HasSuspectVersions() }

func (m *Manager) startCollector() {
	c := &m.collector
	p := &pass{Manager: m, thorough: c.leaked, partial: !m.mayCollect(), verdicts: map[tree.ID]verdict{}}
	*c = collector{running: true, flushes: c.flushed, flushed: c.flushed && p.partial, leaked: p.partial}
	m.tasks.spawn(func(t *task) {
		if p.t = t; p.run() {
			m.Stats.CollectorPasses++
		} else {
			c.leaked = true
		}
		c.running, c.endedAt = false, m.Time.MonoMillis
	})
}

// pass is one run of the collector. Its methods report whether all their requests succeeded.
type pass struct {
	*Manager
	t        *task
	thorough bool // it walks the trees that are in use
	partial  bool // it began while versions were suspect
	anyGone  bool
	verdicts map[tree.ID]verdict
}

// verdict defines a tree's garbage: the pages below an ID, except the needed ones.
type verdict struct {
	below  tree.ID
	needed []tree.ID // sorted
}

func (p *pass) run() bool {
	if !p.list(kv.Anchors, func(key []byte) bool { return p.judge(tree.DecodeID(key)) }) {
		return false
	}
	if !p.anyGone && !p.thorough {
		return true
	}
	p.anyGone = false
	ok := p.list(kv.Pages, p.sweep)
	// A tree that is found to be gone during the sweep may have pages in the partitions already listed.
	p.collector.leaked = p.collector.leaked || p.anyGone
	return ok
}

// list calls visit with every key of a hidden database, until it returns false.
func (p *pass) list(db kv.DB, visit func(key []byte) bool) bool {
	for partition := range kv.Partition(kv.Partitions) {
		if !p.listPartition(p.t, db, partition, func(e *wire.Entry) bool { return visit(e.Key) }) {
			return false
		}
	}
	return true
}

// listPartition calls visit with a partition's live records of one database. It returns false as soon as
// visit does, or a request fails.
func (m *Manager) listPartition(t *task, db kv.DB, partition kv.Partition, visit func(*wire.Entry) bool) bool {
	if empty := m.Config.KnownEmpty; empty != nil && empty(db, partition) {
		return true
	}
	for from, more := partition.First(), true; more; {
		reply, k := m.do(t, step.Input{Op: step.OpList, DB: db, Partition: partition, Hash: from, Args: command.Args{N: maxWindow}})
		if k != fault.OK {
			return false
		}
		var e wire.Entry
		for rest, ok := wire.NextEntry(reply.Bytes, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			if !visit(&e) {
				return false
			}
		}
		from, more = kv.Hash(reply.N), reply.N != 0
	}
	return true
}

// mayContinue reports whether the record that the pass has just read is final.
func (p *pass) mayContinue() bool { return p.mayCollect() || p.partial && p.Serving && !p.Failed }

// mustSkip reports whether a partial pass cannot rely on a key's record. Call it before the key is read.
func (p *pass) mustSkip(key Key) bool {
	return p.partial && p.core.IsSuspect(kv.HashKey(key.DB, key.Name).Partition())
}

// judge stores the verdict on a tree.
func (p *pass) judge(id tree.ID) bool {
	if p.mustSkip(Key{DB: kv.Anchors, Name: id.Key()}) {
		p.verdicts[id] = verdict{}
		return true
	}
	anchor, k := p.do(p.t, step.Input{Cmd: command.Get, DB: kv.Anchors, Key: id.Key()})
	if k != fault.OK || !p.mayContinue() {
		return false
	}
	if anchor.Kind != command.Bulk {
		p.verdicts[id] = verdict{below: allPages}
		return true
	}
	p.verdicts[id] = verdict{}
	keys := AnchorKeys(anchor.Bytes)
	if slices.ContainsFunc(keys, p.mustSkip) {
		return true
	}
	if found, ok := p.findTree(id, keys); found || !ok {
		return ok
	}
	erased, k := p.do(p.t, step.Input{Cmd: command.EraseAnchor, DB: kv.Anchors, Key: id.Key(), Args: command.Args{Value: anchor.Bytes}})
	if k == fault.OK && erased.N == 1 {
		p.verdicts[id], p.anyGone = verdict{below: allPages}, true
	} else if p.thorough { // the tree has moved meanwhile, so the next pass must walk it
		p.collector.leaked = true
	}
	return k == fault.OK
}

// findTree looks for a tree in the keys. A thorough pass then marks the pages that it needs.
func (p *pass) findTree(id tree.ID, keys []Key) (found, ok bool) {
	p.pin(id, allPages)
	defer p.unpin(id, allPages)
	for _, key := range keys {
		record, k := p.do(p.t, step.Input{Cmd: command.FindTree, DB: key.DB, Key: key.Name, Args: command.Args{N: int64(id)}})
		switch {
		case k != fault.OK || !p.mayContinue():
			return false, false
		case record.Kind != command.Bulk:
			continue
		case p.thorough:
			p.mark(record.Bytes, tree.ID(record.N))
		}
		return true, true
	}
	return false, true
}

// mark stores the verdict on a tree that is in use. If an inner page is unreadable, all pages stay.
func (p *pass) mark(record []byte, young tree.ID) {
	v := verdict{below: young}
	complete, k := p.walkPages(p.t, record, func(page tree.ID) { v.needed = append(v.needed, page) })
	if p.collector.leaked = p.collector.leaked || k != fault.OK; complete {
		slices.Sort(v.needed)
		p.verdicts[tree.Of(record)] = v
	}
}

// sweep deletes a page if it is garbage. A tree without a verdict is new, or has no anchor.
func (p *pass) sweep(key []byte) bool {
	page := tree.DecodePage(key)
	if _, judged := p.verdicts[page.Tree]; !judged && !p.judge(page.Tree) {
		return false
	}
	v := p.verdicts[page.Tree]
	if _, needed := slices.BinarySearch(v.needed, page.ID); page.ID < v.below && !needed {
		p.discardPageWhenDrained(p.t, page)
	}
	return true
}
