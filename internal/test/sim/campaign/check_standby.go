package campaign

import (
	"fmt"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// standbyChecker watches the records on the second store's servers. As a standby, that store may write only what an
// applier asks for. After its promotion, it must not reuse the ID of a page.
type standbyChecker struct {
	*site
	permits   map[sim.Name][]*versionSpan // by key or page
	passive   *versionSpan                // in which each write needs a permit; nil before the first batch
	highestID tree.ID                     // of the pages that appliers have sent
	written   writtenPartitions

	lostVolume bool                  // a fault has wiped a server
	lostIn     reqtable.PartitionSet // it has destroyed a hint's record there, which the core replaces before the reload
}

// versionSpan is the versions whose Seq is above from, up to to.
type versionSpan struct{ from, to uint64 }

func (s *versionSpan) has(v kv.Version) bool { return s != nil && s.from < v.Seq && v.Seq <= s.to }

// allPages names the permits to delete any page or anchor.
var allPages = sim.Name{DB: kv.Pages}

// rereadOf names the permits of reads to rewrite a key, in any database.
func rereadOf(key string) sim.Name { return sim.Name{DB: step.AllDatabases, Key: key} }

func newStandbyChecker(s *site) *standbyChecker {
	c := &standbyChecker{site: s, permits: map[sim.Name][]*versionSpan{}}
	s.world.Disks, s.world.Config.KnownEmpty, s.world.Config.NeverWritten = c, c.neverWritten, c.neverWritten
	return c
}

func (c *standbyChecker) neverWritten(db kv.DB, p kv.Partition) bool {
	return !c.written.has(db, p)
}

// forbidOwnWrites is called when a core has begun the first batch.
func (c *standbyChecker) forbidOwnWrites(rt *sim.Router) {
	c.passive = &versionSpan{rt.Progress().Last, math.MaxUint64}
}

// allowOwnWrites is called before a request for the promotion.
func (c *standbyChecker) allowOwnWrites() { c.passive.to = 0 }

// permit allows the writes of an applier's request, until ended is called with its reply or the epoch ends. The
// deletion of a page may wait for a snapshot, and so has no end.
func (c *standbyChecker) permit(rt *sim.Router, p *restorePoint, in *step.Input) (ended func()) {
	span := restOfEpoch(rt)
	name := sim.Name{DB: in.DB, Key: string(in.Key)}
	switch {
	case in.Apply == step.ApplyClear:
		name = allPages
	case in.Apply > step.ApplyLost:
		return func() {}
	case in.DB != kv.Pages:
		name.DB = p.findStored(in.DB)
	case in.Apply == step.ApplySet:
		c.highestID = max(c.highestID, tree.DecodePage(in.Key).ID)
	default:
		span.to = math.MaxUint64
	}
	c.permits[name] = append(c.permits[name], span)
	return func() {
		if span.to != math.MaxUint64 && !rt.Down() {
			span.to = rt.Progress().Last
		}
	}
}

// extendPermits is called before a change of the role, which raises the core's epoch above the primary's. An earlier
// applier's request without a reply may then get its version in that epoch. The next batch waits for it.
func (c *standbyChecker) extendPermits(rt *sim.Router, primaryEpoch uint64) {
	end := restOfEpoch(rt).to
	for name, spans := range c.permits { //lint:order each span is handled alone
		for _, span := range spans {
			if span.to == end && name != rereadOf(name.Key) {
				span.to = max(end, kv.First(primaryEpoch+2))
			}
		}
	}
}

// permitReread is called before a read. While versions are suspect, a read that finds an expired key or a hash with
// expiring fields writes that state under a new version, so that no suspect version can undo the expiry.
func (c *standbyChecker) permitReread(rt *sim.Router, queries []query) {
	if !rt.Vitals().Suspects {
		return
	}
	for _, q := range queries {
		name := rereadOf(q.argv[1])
		c.permits[name] = append(c.permits[name], restOfEpoch(rt))
	}
}

func restOfEpoch(rt *sim.Router) *versionSpan {
	last := kv.Version{Seq: rt.Progress().Last}
	return &versionSpan{last.Seq, kv.First(last.Epoch() + 1)}
}

func (c *standbyChecker) isPermitted(name sim.Name, v kv.Version) bool {
	return slices.ContainsFunc(c.permits[name], func(s *versionSpan) bool { return s.has(v) })
}

// Writing implements sim.DiskObserver.
func (c *standbyChecker) Writing(w *replica.Write) {
	c.Hinting(w.DB, w.Key)
	v, isLive := w.Head.Version, w.Head.Kind == kv.Live
	switch {
	case c.passive == nil || v.Seq <= c.passive.from:
	case c.isPermitted(sim.Name{DB: w.DB, Key: string(w.Key)}, v):
	case w.DB.Hidden() && !isLive && c.isPermitted(allPages, v):
	case (!isLive || w.Head.Type.HasExpiringFields()) && c.isPermitted(rereadOf(string(w.Key)), v):
	case c.passive.has(v) && c.lostIn.Has(kv.HashKey(w.DB, w.Key).Partition()):
	case c.passive.has(v):
		c.failf("STANDBY", "", "the standby writes %q of database %d as %s by itself", w.Key, w.DB, c.world.Head(w.Head))
	case w.DB == kv.Pages && isLive && tree.DecodePage(w.Key).ID <= c.highestID:
		c.failf("STANDBY", "", "the promoted store writes page %x, but has received IDs up to %x", tree.DecodePage(w.Key).ID, c.highestID)
	}
}

// Hinting implements sim.DiskObserver.
func (c *standbyChecker) Hinting(db kv.DB, key []byte) {
	c.written.add(db, key)
}

// LosingVolume implements sim.DiskObserver.
func (c *standbyChecker) LosingVolume(placement.Server, serverdisk.Volume) { c.lostVolume = true }

// LosingPower implements sim.DiskObserver.
func (*standbyChecker) LosingPower(placement.Server) {}

// listLive returns the live records of a converged store, with their values.
func (s *site) listLive() (records []*sim.Archived) {
	now := s.world.Router.Vitals().Expiry
	for p := range kv.Partition(kv.Partitions) {
		store := s.world.Servers[s.world.Holders(p)[0]].Store()
		page, _, _ := store.Scan(p, kv.Cursor{Hash: p.First()}, nil, math.MaxInt)
		var e wire.Entry
		for rest, ok := wire.NextEntry(page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			// An expired collection keeps its pages until it is deleted.
			if e.Head.LiveAt(now) || e.Head.Kind == kv.Live && e.Head.Type != kv.TypeString {
				r := &sim.Archived{}
				r.Entry = e
				_, r.Value, _, _ = store.Read(e.DB, e.Key, nil)
				records = append(records, r)
			}
		}
	}
	return records
}

// findPageProblem returns "" if a store has exactly the pages and anchors that its keys need, and otherwise one
// that is lost or leaked. It ignores the damaged trees that a key still holds.
func findPageProblem(records []*sim.Archived, damaged map[tree.ID]bool) (problem string) {
	stored := map[hiddenName][]byte{}
	for _, r := range records {
		if r.DB.Hidden() {
			stored[decodeHiddenName(r.DB, r.Key)] = r.Value
		}
	}
	named := map[hiddenName]bool{}
	for _, r := range records {
		if r.Head.Type == kv.TypeString || tree.Of(r.Value) == 0 {
			continue
		}
		anchor := hiddenName{Tree: tree.Of(r.Value)}
		named[anchor] = true
		isWhole := visitPages(r.Head, r.Value, func(page tree.Page) []byte {
			named[page] = true
			return stored[page]
		})
		lacksAnchor := stored[anchor] == nil && len(tree.Roots(r.Value)) > 0
		if (!isWhole || lacksAnchor) && !damaged[anchor.Tree] {
			return fmt.Sprintf("%q of database %d lacks a page or its anchor (has all pages: %v)", r.Key, r.DB, isWhole)
		}
	}
	for _, r := range records {
		if !r.DB.Hidden() {
			continue
		}
		name := decodeHiddenName(r.DB, r.Key)
		if !named[name] && !(damaged[name.Tree] && named[hiddenName{Tree: name.Tree}]) {
			return fmt.Sprintf("page %x of tree %x is garbage", name.ID, name.Tree)
		}
	}
	return ""
}
