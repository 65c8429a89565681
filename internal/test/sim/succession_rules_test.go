package sim

import (
	"slices"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/planted"
)

// successionChecks are the ruleChecks for an archive that passes between two stores without a base.
var successionChecks = []ruleCheck{
	{"a promoted store continues the archive", withStandby(continueArchive), []planted.Bug{"OwnFlushesArchived", "InheritedFlushesForgotten"}},
	{"a promoted store's flush hides the former owner's keys", withStandby(flushAfterPromotion), nil},
	{"a standby whose clock is behind begins a base", withStandby(promoteBehind), []planted.Bug{"InheritedBehind"}},
	{"a standby whose clock was set begins a base", withStandby(promoteWithOffset), []planted.Bug{"InheritedWithOffset"}},
	{"a collection that has expired only at the standby is deleted", withStandby(promoteAhead), nil},
	{"a demoted store follows from its own point", withStandby(followFromOwnPoint), []planted.Bug{"RestingStoreCollects"}},
	{"a demoted store declines an earlier point", withStandby(offerEarlierPoint), []planted.Bug{"EarlierPointKept"}},
	{"a demoted store that loses records forgets its point", withStandby(loseRecordsAtRest), []planted.Bug{"LossKeepsOwnPoint"}},
	{"also if it loses its journal", withStandby(loseJournalAtRest), nil},
}

// promoteAtPoint promotes the standby, whose clock has just reached its point, and returns the feed's position.
func (x *twoSites) promoteAtPoint() (position []byte) {
	x.standby.Pass(max(0, x.reached.Time-x.standby.Router.Vitals().Expiry))
	return x.promoteNow()
}

func (x *twoSites) promoteNow() (position []byte) {
	x.standby.claim(applierConn)
	x.mustApply(step.SetRoleAt(status.RoleRow{Role: status.Primary}, 0, x.reached.Cut))
	return x.standby.claim(applierConn).Inherited
}

// readOn opens the promoted store's feed, and returns the archive once that has its next restore point.
func (x *twoSites) readOn(position []byte) *feedWorld {
	next := &feedWorld{pagedWorld: x.standby.pagedWorld, Archive: *x.reached.Reopen()}
	x.standby.Feed = next
	x.standby.Router.Step(FeedRequest(step.FeedOpen, position))
	hasPoint := func() bool { return len(next.Segments) > len(x.reached.Segments) && next.NewestPoint() != nil }
	for waited := 0; waited < 10_000 && !hasPoint(); waited += step.TickInterval {
		next.Pass(step.TickInterval)
		next.Router.Step(FeedRequest(step.FeedRead, nil))
	}
	x.expect(position != nil && next.bases == 0, "the promoted store begins a base")
	return next
}

func (x *twoSites) expectNewestPoint(next *feedWorld, want string) {
	got := next.listPoints(len(next.Segments) - 1)
	x.expect(slices.Equal(got, []string{want}), "the continued archive has %q, want %q (%s)", got, want, next.refusal)
}

// continueArchive deletes and writes keys before the archiver opens the feed, and restarts the router meanwhile.
func continueArchive(x *twoSites) {
	x.primary.run("set flushed 1")
	x.primary.call(clientConn, step.Input{Op: step.OpFlush})
	x.primary.run("mset a 1 b 1 c 1")
	x.ask(step.FeedStop) // so the standby is reloaded, with a flush that is later than those writes
	x.resume("a=1 b=1 c=1", 2)
	x.catchUp()
	position := x.promoteAtPoint()
	x.standby.run("del a")
	x.standby.run("set b 2")
	x.standby.Pass(3000)
	x.standby.restart()
	x.expectNewestPoint(x.readOn(position), "b=2 c=1")
}

func flushAfterPromotion(x *twoSites) {
	x.primary.run("set a 1")
	x.catchUp()
	position := x.promoteAtPoint()
	x.standby.call(clientConn, step.Input{Op: step.OpFlush})
	x.standby.run("set b 2")
	x.expectNewestPoint(x.readOn(position), "b=2")
}

func promoteBehind(x *twoSites) {
	x.primary.Pass(5000)
	x.catchUp()
	x.expect(x.promoteNow() == nil, "a store whose time is before its point continues the archive")
}

func promoteWithOffset(x *twoSites) {
	x.standby.JumpWall(3600_000)
	x.catchUp()
	x.expect(x.promoteAtPoint() == nil, "a store with another offset from the wall clock continues the archive")
}

// promoteAhead lets the standby get a queue that has expired by its own clock. It collects the pages once promoted.
func promoteAhead(x *twoSites) {
	x.primary.run(fillCommand("queue", "e"))
	x.primary.run("pexpire queue 60000")
	x.standby.Pass(120_000)
	x.catchUp()
	position := x.promoteAtPoint()
	x.standby.Pass(3000)
	queue := x.readOn(position).Image[Name{Key: "queue"}]
	x.expect(queue.Head.Kind == kv.Tombstone, "a site whose clock is behind keeps the queue without its pages")
}

// demoteAtPoint demotes the primary, and offers it the restore point that the standby then has.
func (x *twoSites) demoteAtPoint() {
	x.expect(x.primary.setRole(status.Demoted) == "", "the demotion fails")
	x.catchUp()
	x.expect(x.offerPoint(x.reached), "the demoted store declines its last point")
}

// offerPoint reports whether the demoted store keeps the point.
func (x *twoSites) offerPoint(p *Point) bool {
	x.primary.claim(applierConn)
	x.primary.apply(applierConn, step.SetRoleAt(status.RoleRow{Role: status.Demoted, PointAt: p.Time}, 0, p.Cut))
	return x.primary.claim(applierConn).PointAt != 0
}

// followFromOwnPoint lets a queue expire at the demoted store, after the promoted one has renewed it.
func followFromOwnPoint(x *twoSites) {
	x.primary.run(fillCommand("queue", "e"))
	x.primary.run("pexpire queue 5000")
	want := x.primary.run("lrange queue 0 -1")
	x.demoteAtPoint()
	position := x.promoteAtPoint()
	x.standby.run("persist queue")
	x.primary.Pass(6000)
	x.primary.restart()
	x.primary.Pass(2 * x.primary.Config.CollectMillis)

	next := x.readOn(position).NewestPoint()
	state := x.primary.claim(applierConn)
	rest, err := next.PlanBatch(state, x.reached, nil)
	must(err)
	failure := x.primary.apply(applierConn, slices.Insert(slices.Concat(rest...), 0, next.BeginBatch(state, x.reached))...)
	x.expect(failure == "", "the former primary's batch fails with %s", failure)
	got := x.primary.run("lrange queue 0 -1")
	x.expect(got == want, "the former primary has %.100q", got)
}

func offerEarlierPoint(x *twoSites) {
	x.primary.run("set a 1")
	x.expect(x.primary.setRole(status.Demoted) == "", "the demotion fails")
	x.expect(!x.offerPoint(x.reached), "the demoted store keeps a point that lacks a write")
}

func loseRecordsAtRest(x *twoSites) {
	x.primary.run("set a 1")
	x.demoteAtPoint()
	for _, n := range x.Holders(kv.HashKey(0, []byte("a")).Partition()) {
		x.Servers[n].Kill()
		x.Servers[n].Wipe()
	}
	must(x.primary.heal())
	x.expect(x.primary.claim(applierConn).PointAt == 0, "the demoted store keeps its point after a loss")
}

func loseJournalAtRest(x *twoSites) {
	x.demoteAtPoint()
	x.primary.loseJournal()
	state := x.primary.claim(applierConn)
	x.expect(state.Role == status.Demoted && state.PointAt == 0, "the adopted store is %s, at %d", state.Role, state.PointAt)
}
