package pages

import (
	"maps"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// On a standby, another store writes and deletes the pages, and the manager only reads them. It has no anchors, and
// can't tell garbage: a collection that has expired here may have been renewed there.

// mode says who manages the pages.
type mode uint8

const (
	active  mode = iota
	ending       // no background work starts, but the writes in progress still get their checkpoints
	passive      // another store manages them
)

// Follow ends all background work. The manager is passive once PrepareReload has succeeded.
func (m *Manager) Follow() {
	if m.mode == active {
		m.mode = ending
	}
}

// RestorePassive is called at the start of a standby.
func (m *Manager) RestorePassive() { m.mode = passive }

// IsPassive reports whether another store manages the pages.
func (m *Manager) IsPassive() bool { return m.mode == passive }

// PrepareReload forgets all that the manager knows of the stored pages, because the next ones may have the same IDs.
// It reports false while work is in progress. No client's request may be running.
func (m *Manager) PrepareReload() bool {
	for _, conn := range slices.Sorted(maps.Keys(m.snapshots)) {
		m.DropSnapshots(conn)
	}
	if m.Busy() {
		return false
	}
	if m.inspection.pending() {
		m.core.StoreInspection(NoCause)
	}
	m.mode, m.inspection = passive, inspection{}
	m.Reset()
	return true
}

// Resume makes the manager active. After a promotion, an inspection must be pending, which writes the anchors.
func (m *Manager) Resume() {
	if m.mode != active {
		m.mode, m.usage = active, newUsage()
		m.CollectThoroughly()
	}
}

// Clear deletes all pages and anchors of count partitions, and then calls done.
func (m *Manager) Clear(first, count int, done func(fault.Kind)) {
	failure, pending := fault.OK, 0
	var erased condition
	onErased := func(_ *command.Reply, k fault.Kind) {
		if k != fault.OK {
			failure = k
		}
		pending--
		erased.broadcast()
	}
	clear := func(t *task, db kv.DB, p kv.Partition) {
		k := m.listRecords(t, db, p, func(e *wire.Entry) bool {
			erased.await(t, func() bool { return pending < 2*m.window() })
			pending++
			m.deletes.add(step.Input{Cmd: command.EraseHidden, DB: db, Key: e.Key}, 0, onErased)
			return failure == fault.OK
		})
		if k != fault.OK {
			failure = k
		}
	}
	m.tasks.spawn(func(t *task) {
		m.shareUnits(t, first, first+count, func(t *task, p int) bool {
			clear(t, kv.Pages, kv.Partition(p))
			clear(t, kv.Anchors, kv.Partition(p))
			return failure == fault.OK
		})
		erased.await(t, func() bool { return pending == 0 })
		done(failure)
	})
}

// DeferDeletion is called before the applier deletes a page. If a snapshot may still read it, the manager deletes it
// later, and reports true.
func (m *Manager) DeferDeletion(page tree.Page) bool {
	g := &m.garbage
	p := g.pins[page.Tree]
	if p == nil || page.ID >= slices.Max(p.bounds) {
		m.Cache.Evict(page.ID)
		return false
	}
	dead := deadPage{page.Tree, tree.Extent{ID: page.ID}}
	p.kept = append(p.kept, dead)
	g.bytes += dead.size()
	return true
}

// MayAssign reports whether this store may ever assign the ID itself.
func (m *Manager) MayAssign(id tree.ID) bool { return id > m.idOf(0) }
