package pages

import (
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// garbage holds what is known to be unused and is not deleted yet. It is in memory only: after a crash, the
// collector finds it again.
type garbage struct {
	pages   []tree.Page // FIFO
	trees   [][]byte    // last records of trees that no key holds; FIFO
	walkers int         // tasks that list the pages of such trees
	cuts    int         // tasks of discardReplaced
	paced   int         // pages that those tasks and the collector have added since the last pause
	drained condition   // pages has become shorter
	pins    map[tree.ID]*pins

	treeBytes int64 // size of the trees that are queued or being walked
	cutPages  int   // pages that the tasks of discardReplaced have not added yet
	keptPages int   // pages in all pins.kept
}

// pins protects the pages of a tree that snapshots may still read.
type pins struct {
	bounds []tree.ID // one for each pin, which protects the pages below it
	kept   []tree.ID // garbage that a pin protects
}

const (
	// maxWalkers limits the trees that are deleted at the same time.
	maxWalkers = 16
	// maxQueuedPages is the length of garbage.pages at which walkers and the collector wait.
	maxQueuedPages = 4096
	// pagesPerSlice is how many pages of one tree are deleted in a time slice.
	pagesPerSlice = 24
	// allPages is the bound of a pin that protects future pages too.
	allPages tree.ID = math.MaxUint64
)

// pin keeps a tree's pages below bound from being deleted until unpin.
func (m *Manager) pin(id, bound tree.ID) {
	g := &m.garbage
	if g.pins == nil {
		g.pins = map[tree.ID]*pins{}
	}
	if g.pins[id] == nil {
		g.pins[id] = &pins{}
	}
	g.pins[id].bounds = append(g.pins[id].bounds, bound)
}

func (m *Manager) unpin(id, bound tree.ID) {
	p := m.garbage.pins[id]
	i := slices.Index(p.bounds, bound)
	p.bounds = slices.Delete(p.bounds, i, i+1)
	if len(p.bounds) > 0 && slices.Max(p.bounds) >= bound {
		return // another pin protects the same pages
	}
	m.discardPages(id, p.kept) // the remaining pins take theirs again
	m.garbage.keptPages -= len(p.kept)
	if p.kept = nil; len(p.bounds) == 0 {
		delete(m.garbage.pins, id)
	}
}

func (m *Manager) discardPages(id tree.ID, pages []tree.ID) {
	for _, page := range pages {
		m.garbage.pages = append(m.garbage.pages, tree.Page{Tree: id, ID: page})
	}
}

// discardReplaced is like discardPages, but paces the deletion if a command has cut off a large part of the
// tree.
func (m *Manager) discardReplaced(id tree.ID, pages []tree.ID) {
	if len(pages) <= 2*m.Config.Trees.MaxDirtyNodes {
		m.discardPages(id, pages)
		return
	}
	g := &m.garbage
	g.cuts, g.cutPages = g.cuts+1, g.cutPages+len(pages)
	m.tasks.spawn(func(t *task) {
		for _, page := range pages {
			m.discardPageWhenDrained(t, tree.Page{Tree: id, ID: page})
			g.cutPages--
		}
		g.cuts--
	})
}

// discardPageWhenDrained is like discardPages, with backpressure. It also paces the deletion of large trees,
// which would otherwise take all of the servers' capacity from clients.
func (m *Manager) discardPageWhenDrained(t *task, page tree.Page) {
	g := &m.garbage
	g.drained.await(t, func() bool { return len(g.pages) < maxQueuedPages })
	g.pages = append(g.pages, page)
	if g.paced++; g.paced >= pagesPerSlice*max(1, g.walkers+g.cuts) {
		g.paced = 0
		m.awaitSlice(t)
	}
}

// discardTree deletes the pages and the anchor of a tree that no key holds. record is its last record.
func (m *Manager) discardTree(record []byte) {
	g := &m.garbage
	m.Cache.Evict(tree.Of(record))
	g.treeBytes += tree.Bytes(record)
	if g.trees = append(g.trees, record); g.walkers == maxWalkers {
		return
	}
	g.walkers++
	m.tasks.spawn(func(t *task) {
		for len(g.trees) > 0 {
			record := g.trees[0]
			g.trees[0], g.trees = nil, g.trees[1:]
			m.deleteTree(t, record)
			g.treeBytes -= tree.Bytes(record)
		}
		g.walkers--
	})
}

func (m *Manager) deleteTree(t *task, record []byte) {
	id := tree.Of(record)
	complete, _ := m.walkPages(t, record, func(page tree.ID) { m.discardPageWhenDrained(t, tree.Page{Tree: id, ID: page}) })
	if _, k := m.do(t, step.Input{Cmd: command.EraseHidden, DB: kv.Anchors, Key: id.Key()}); k != fault.OK || !complete {
		m.collector.leaked = true
	}
}

// GarbageBytes estimates the size of the pages that are known to be unused and are not deleted yet, from the
// average size of a page.
func (m *Manager) GarbageBytes(pageBytes int64) int64 {
	g := &m.garbage
	return g.treeBytes + int64(len(g.pages)+g.cutPages+g.keptPages+m.deletes.inFlight)*pageBytes
}

// deleteGarbage sends as many deletions as their lane allows.
func (m *Manager) deleteGarbage() {
	g := &m.garbage
	if len(g.pages) == 0 {
		return
	}
	done := func(_ *command.Reply, k fault.Kind) {
		m.Stats.PagesDeleted++
		m.collector.leaked = m.collector.leaked || k != fault.OK
	}
	for left := maxQueuedPages; left > 0 && len(g.pages) > 0 && m.deletes.inFlight < m.window(); left-- {
		page := g.pages[0]
		g.pages = g.pages[1:]
		if p := g.pins[page.Tree]; p != nil && page.ID < slices.Max(p.bounds) {
			p.kept, g.keptPages = append(p.kept, page.ID), g.keptPages+1
			continue
		}
		m.Cache.Evict(page.ID)
		m.deletes.add(step.Input{Cmd: command.EraseHidden, DB: kv.Pages, Key: page.Key()}, 0, done)
		m.deletes.send(m)
	}
	if len(g.pages) < maxQueuedPages/2 {
		g.drained.broadcast()
	}
	if len(g.pages) == 0 {
		g.pages = nil
	}
}
