package coord

import (
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv/changes"
)

// A demotion ends in these steps:
//
//	the writes end and the jobs return → the background work ends → the store takes a final version →
//	the applier offers the restore point that has it → the store keeps that point (rule 6 of role.go)

// freezeMillis is how long after a demotion status.Standby.Final waits for background work.
const freezeMillis = 1000

// advanceDemotion sets status.Standby.Final once nothing can change the data. It takes a version, because a SWAPDB
// or a change of the libraries may have ended since the last one.
func (c *Core) advanceDemotion() {
	s := &c.role
	if c.base.Role != status.Demoted || s.final != 0 || s.layout != layoutStored {
		return
	}
	if c.Jobs().Bytes != 0 || !c.isDrained() {
		return
	}
	c.pages.Follow()
	s.isFrozen = !c.pages.Busy() && !c.work.Requests.AnyWrite()
	if s.isFrozen || c.base.Time.MonoMillis >= s.freezeBy {
		s.final = c.hints.Versions.NextVersion().Seq
		c.feed.CutSoon()
	}
}

// mayKeepPoint reports whether a store that is no standby may have next.PointAt (rule 6).
func (c *Core) mayKeepPoint(next *status.RoleRow, point *changes.Cut) bool {
	s := &c.role
	switch {
	case next.Role != status.Demoted || s.row.Role != status.Demoted:
		return false
	case next.PointAt == s.row.PointAt:
		return true
	}
	return point != nil && s.final != 0 && s.isFrozen && c.feed.HasAllVersions(point)
}
