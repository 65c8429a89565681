package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// The loss of the journal undoes recent writes, so it cuts their histories. But it damages no tree, unless a
// server has lost a record too: with its volume, with its place in the layout, or as a collected tombstone.

// excuseJournal excuses the keys whose state depends on the journal. Call it before and after the router's
// volume is replaced.
func (pc *pageChecker) excuseJournal() {
	for _, h := range pc.workload.histories {
		for _, k := range h.usedKeys {
			if h.swapped || pc.needsJournal(&k) {
				pc.excuseKey(excusedRouterDisk, h, &k)
			}
		}
	}
	for _, r := range pc.order {
		if pc.hint(&r.Key).Head.Exists() {
			pc.excuseLoss(excusedRouterDisk, &r.Key, kv.Head{})
		}
	}
}

// needsJournal reports whether the servers alone may not know a key's newest record, flush or placement.
func (pc *pageChecker) needsJournal(k *Key) bool {
	hint, holders := pc.hint(k), pc.w.Holders(k.partition())
	first := pc.w.Servers[holders[0]].DurableHead(k.DB, k.Name)
	return hint.Head.Exists() || pc.model.resized || pc.model.shifted.Has(k.partition()) ||
		slices.ContainsFunc(holders, func(n placement.Server) bool {
			srv := pc.w.Servers[n]
			return srv.DurableHead(k.DB, k.Name) != first || srv.DurableFlush(k.DB).Less(hint.Flushed)
		})
}

// excuseAdoption records the trees that the servers alone cannot have whole, at the end of an adoption that a
// fault has forced.
func (pc *pageChecker) excuseAdoption(ev *step.Event) {
	for _, r := range pc.order {
		if pc.damaged[r.name.Tree] || r.newest.Kind != kv.Live {
			continue
		}
		has := func(n placement.Server) bool { return pc.w.Servers[n].DurableHead(r.DB, r.Name) == r.newest }
		if !slices.ContainsFunc(pc.w.Holders(r.partition()), has) && (r.lostCopy || pc.model.resized || pc.model.shifted.Has(r.partition())) {
			pc.loseTree(r.name.Tree)
		}
	}
	for _, h := range pc.workload.histories {
		held := map[tree.ID]bool{}
		for i := range h.usedKeys {
			k := &h.usedKeys[i]
			head, _ := pc.newestDurable(k, true)
			if !h.cut || head.Kind != kv.Live || head.Type == kv.TypeString {
				continue
			}
			// An older record has returned, or the source of a RENAME.
			id := tree.Of(pc.findValue(k, head))
			if id != 0 && (pc.sent[storedKey{k.DB, string(k.Name)}].Newer(head) || held[id]) {
				pc.loseTree(id)
			}
			held[id] = true
		}
	}
	for _, r := range pc.order {
		pc.markPresent(r)
		if ev.Kind == step.EventAdopted && pc.w.Config.GiveUp != 0 && r.newest.Version.Epoch() >= uint64(ev.N) {
			r.written, r.newest = false, kv.Head{} // only the destroyed volumes knew this epoch, so it recurs
		}
	}
}

// checkPagesWereSent checks, before a server gets a key's newest record, that servers were sent all its pages
// and its anchor.
func (pc *pageChecker) checkPagesWereSent(w *replica.Write) {
	key := storedKey{w.DB, string(w.Key)}
	if !w.Head.Newer(pc.sent[key]) {
		return
	}
	if pc.sent[key] = w.Head; w.Head.Kind != kv.Live || w.Head.Type == kv.TypeString || tree.Of(w.Value) == 0 {
		return
	}
	pc.sentAs[tree.Of(w.Value)] = key
	pc.coverPaged(w.Head.Type)
	pc.visitTree(w.Value, func(r *hiddenRecord) {
		if !r.newest.Exists() {
			pc.failf("NOLOSS", "", "a server gets %s of database %d, but none was sent %s", w.Key, w.DB, r)
		}
	})
}

// checkServersLetGo checks, before a server deletes a hidden record, that the newest record which servers
// were sent of its key does not need it.
func (pc *pageChecker) checkServersLetGo(r *hiddenRecord, holder treeHolder) {
	k := holder.key
	head := pc.sent[storedKey{k.DB, string(k.Name)}]
	if holder.history.cut || head.Kind != kv.Live || head.Type == kv.TypeString || head.Expiry != 0 || flushHead(pc.hint(k).Flushed).Newer(head) {
		return
	}
	if pc.marked[r.name.Tree] && pc.sentAs[r.name.Tree] != (storedKey{k.DB, string(k.Name)}) {
		return // the tree has ended in the destination of a RENAME, and an inspection would find its deletion marker
	}
	for _, other := range holder.history.usedKeys {
		// An inspection would delete the source of a RENAME whose destination is on a server.
		if h := pc.sent[storedKey{other.DB, string(other.Name)}]; h.Newer(head) && h.Type != kv.TypeString && tree.Of(pc.findValue(&other, h)) == r.name.Tree {
			return
		}
	}
	if value := pc.findValue(k, head); tree.Of(value) == r.name.Tree && pc.hint(k).Head.Newer(head) {
		pc.visitTree(value, func(named *hiddenRecord) {
			if named == r {
				pc.failf("NOLOSS", "", "%s is deleted, but only the journal has replaced %s, which needs it", r, pc.w.Head(head))
			}
		})
	}
}

// checkDamageReport checks that a healed router counts no more damaged collections than faults allow.
func (pc *pageChecker) checkDamageReport(hl *healer) {
	pc.await(hl, "the inspection of collections has not ended", func() bool { return !pc.internals().Vitals().Inspecting })
	for _, h := range pc.workload.histories {
		if h.keysLost { // an older record may have returned, whose pages are deleted
			pc.visitNamed(h, nil)
		}
	}
	if n := pc.internals().Vitals().Damaged; n > len(pc.damaged) {
		pc.failf("NOLOSS", "", "%d collections are reported damaged, but the injected faults allow %d", n, len(pc.damaged))
	}
}
